// Tests a platform's Supabase with the official client, like an application.
// `ennead supabase test` runs it.
//
// It creates tables named `judge_*` and removes them at the end. It skips the tests of services that are not deployed.
import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { createPublicKey, generateKeyPairSync, randomUUID, sign, verify } from 'node:crypto'
import dns from 'node:dns'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { connect, join, part, signToken } from './clients.mjs'
import { testRealtime } from './realtime.mjs'

const ennead = (...args) => execFileSync(process.env.ENNEAD ?? 'ennead', args, { encoding: 'utf8' })
const sql = (text) => ennead('psql', '-d', 'supabase', '--', '-qAtX', '-v', 'ON_ERROR_STOP=1', '-c', text)
const env = Object.fromEntries(ennead('supabase', 'keys').trim().split('\n').map((line) => line.split(/=(.*)/s)))
const { SUPABASE_URL: url, SUPABASE_ANON_KEY: anonKey, SUPABASE_SERVICE_ROLE_KEY: serviceKey } = env
const { SUPABASE_PUBLISHABLE_KEY: publishableKey, SUPABASE_SECRET_KEY: secretKey } = env
const show = ['/ennead/busybox', 'sh', '-c', 'echo "$PGRST_JWT_SECRET"']
const { keys: accepted } = JSON.parse(ennead('app', 'exec', 'supabase-rest', '--', ...show))
const secret = Buffer.from(accepted.find((key) => key.kty === 'oct').k, 'base64url')

// The lab's DNS names exist only in the lab.
if (process.env.ADDRESS) {
  dns.lookup = (name, options, done) =>
    options.all ? done(null, [{ address: process.env.ADDRESS, family: 4 }]) : done(null, process.env.ADDRESS, 4)
}

const client = (key, token, options) => connect(url, key, token, options)
const token = (claims, signedWith = secret) => signToken(claims, signedWith)
const good = ({ data, error, count }) => {
  assert.equal(error, null)
  return count ?? data
}
const ask = (path, headers = {}) => fetch(url + path, { headers })
const user = (id) => client(anonKey, token({ sub: id, role: 'authenticated' }))

const [ann, ben] = [randomUUID(), randomUUID()]
const [anon, service] = [client(anonKey), client(serviceKey)]
const remove = 'DROP TABLE IF EXISTS judge_notes, judge_authors, judge_late CASCADE; DROP FUNCTION IF EXISTS judge_add;'

before(async () => {
  sql(`SET client_min_messages = warning; ${remove}
    CREATE TABLE judge_authors (id int PRIMARY KEY, name text UNIQUE);
    CREATE TABLE judge_notes (
      id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, author int REFERENCES judge_authors,
      owner uuid DEFAULT auth.uid(), text text);
    ALTER TABLE judge_authors ENABLE ROW LEVEL SECURITY;
    ALTER TABLE judge_notes ENABLE ROW LEVEL SECURITY;
    CREATE POLICY anyone ON judge_authors FOR SELECT USING (true);
    CREATE POLICY own ON judge_notes TO authenticated USING (owner = auth.uid()) WITH CHECK (owner = auth.uid());
    CREATE FUNCTION judge_add(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT a + b';
    GRANT ALL ON judge_authors, judge_notes TO anon, authenticated, service_role;
    GRANT ALL ON FUNCTION judge_add TO anon;`)
  // Replicas notice changed tables slightly later.
  const end = Date.now() + 60_000
  for (let known = 0; known < 10 && Date.now() < end; ) {
    known = (await anon.rpc('judge_add', { a: 2, b: 3 })).error ? 0 : known + 1
  }
})
after(() => sql(remove))

test('the service key writes, and anyone reads what a policy allows', async () => {
  good(await service.from('judge_authors').insert([{ id: 1, name: 'Emma' }, { id: 2, name: 'Noor' }]))
  good(await service.from('judge_authors').upsert({ id: 2, name: 'Nora' }))
  good(await service.from('judge_authors').insert({ id: 3, name: 'Paul' }))
  good(await service.from('judge_authors').update({ name: 'Pia' }).eq('id', 3))
  good(await service.from('judge_authors').delete().eq('id', 1))
  assert.deepEqual(good(await anon.from('judge_authors').select('name').order('id')), [{ name: 'Nora' }, { name: 'Pia' }])
  assert.deepEqual(good(await anon.from('judge_authors').select('id').ilike('name', 'n%')), [{ id: 2 }])
  assert.equal(good(await anon.from('judge_authors').select('*', { count: 'exact', head: true })), 2)
  assert.equal((await anon.from('judge_authors').insert({ id: 9 })).error.code, '42501')
})

test('users see their own rows only, with what these refer to', async () => {
  good(await user(ann).from('judge_notes').insert({ author: 2, text: 'of Ann' }))
  good(await user(ben).from('judge_notes').insert({ author: 3, text: 'of Ben' }))
  const query = 'text, judge_authors(name)'
  assert.deepEqual(good(await user(ann).from('judge_notes').select(query)), [{ text: 'of Ann', judge_authors: { name: 'Nora' } }])
  assert.equal((await user(ann).from('judge_notes').insert({ owner: ben, text: 'forged' })).error.code, '42501')
  assert.deepEqual(good(await anon.from('judge_notes').select()), [])
  assert.equal(good(await service.from('judge_notes').select()).length, 2)
})

test('functions are called', async () => {
  assert.equal(good(await anon.rpc('judge_add', { a: 2, b: 3 })), 5)
})

test('a new table is available at once', async () => {
  sql('CREATE TABLE judge_late (id int); ALTER TABLE judge_late ENABLE ROW LEVEL SECURITY; GRANT SELECT ON judge_late TO service_role')
  const end = Date.now() + 10_000
  let seen
  do seen = await service.from('judge_late').select()
  while (seen.error && Date.now() < end)
  assert.deepEqual(good(seen), [])
})

test('wrong keys and tokens are refused', async () => {
  const rows = '/rest/v1/judge_authors'
  const status = async (path, key, bearer) =>
    (await ask(path, { ...(key && { apikey: key }), ...(bearer && { authorization: `Bearer ${bearer}` }) })).status
  const claims = { sub: ann, role: 'authenticated' }
  assert.equal(await status(rows), 401)
  assert.equal(await status(rows, 'wrong'), 401)
  assert.equal(await status(rows, token({ role: 'anon' })), 401)
  assert.equal(await status(rows, anonKey), 200)
  assert.equal(await status(rows, anonKey, token(claims)), 200)
  assert.equal(await status(rows, anonKey, token({ ...claims, exp: 1 })), 401)
  assert.equal(await status(rows, anonKey, token(claims, 'x'.repeat(32))), 401)
  assert.equal(await status(rows, anonKey, token({ role: 'postgres' })), 403)
  assert.equal(await status(rows, anonKey, token({ role: 'supabase' })), 403)
  for (const list of ['/rest/v1', '/rest/v1/', '/rest/v1//']) assert.equal(await status(list, anonKey), 401)
  assert.equal(await status('/rest/v1/', serviceKey), 200)
  const forged = `${anonKey.split('.')[0]}.${part({ role: 'service_role' })}.x`
  for (const both of [`${anonKey},${forged}`, `${forged},${anonKey}`]) assert.equal(await status('/rest/v1/', both), 401)
})

test('the publishable key and the secret key have their roles, and users keep theirs', async () => {
  const notes = async (client) => good(await client.from('judge_notes').select('text').order('text')).map((note) => note.text)
  assert.deepEqual(await notes(client(publishableKey)), [])
  assert.deepEqual(await notes(client(publishableKey, token({ sub: ann, role: 'authenticated' }))), ['of Ann'])
  assert.deepEqual(await notes(client(secretKey)), ['of Ann', 'of Ben'])
  assert.equal((await client('sb_secret_wrong').from('judge_notes').select()).status, 401)
})

test('browsers may ask from any site', async () => {
  const asks = { origin: 'https://app.test', 'access-control-request-method': 'GET', 'access-control-request-headers': 'apikey' }
  const first = await fetch(`${url}/rest/v1/judge_authors`, { method: 'OPTIONS', headers: asks })
  assert.equal(first.status, 204)
  assert.match(first.headers.get('access-control-allow-headers'), /apikey/i)
  for (const apikey of [anonKey, 'wrong']) {
    const answer = await ask('/rest/v1/judge_authors', { origin: asks.origin, apikey })
    assert.equal(answer.headers.get('access-control-allow-origin'), '*')
  }
})

// Another application may answer on all other paths, so this asks the platform.
const runs = (name) => ennead('kubectl', 'get', 'deployments', '-o', 'name').includes(`/${name}\n`)
const auth = !runs('supabase-auth') && 'supabase-auth is not deployed'
const storage = !runs('supabase-storage') && 'supabase-storage is not deployed'
const realtime = !runs('supabase-realtime') && 'supabase-realtime is not deployed'

// A project's triggers would treat the user as a real one: give it rows that outlive the test, or make it the first administrator.
const createUser = (id) => {
  const login = { email: `${id}@example.com`, password: randomUUID() }
  const hash = `extensions.crypt('${login.password}', extensions.gen_salt('bf', 10))`
  sql(`SET lock_timeout = '3s';
    DO $$ DECLARE
      names name[] := ARRAY(SELECT tgname FROM pg_trigger WHERE tgrelid = 'auth.users'::regclass AND tgenabled = 'O' AND NOT tgisinternal);
      name name;
    BEGIN
      FOREACH name IN ARRAY names LOOP EXECUTE format('ALTER TABLE auth.users DISABLE TRIGGER %I', name); END LOOP;
      INSERT INTO auth.users (instance_id, id, aud, role, email, encrypted_password, email_confirmed_at, created_at, updated_at,
                              confirmation_token, recovery_token, email_change, email_change_token_new)
      VALUES (extensions.uuid_nil(), '${id}', 'authenticated', 'authenticated', '${login.email}', ${hash}, now(), now(), now(), '', '', '', '');
      FOREACH name IN ARRAY names LOOP EXECUTE format('ALTER TABLE auth.users ENABLE TRIGGER %I', name); END LOOP;
    END $$`)
  return login
}

test('users sign in, use their rows, and sign out', { skip: auth }, async () => {
  const id = randomUUID()
  const login = createUser(id)
  try {
    const browser = client(publishableKey)
    good(await browser.auth.signInWithPassword(login))
    assert.equal(good(await browser.auth.getUser()).user.id, id)
    good(await browser.from('judge_notes').insert({ text: 'signed in' }))
    assert.deepEqual(good(await browser.from('judge_notes').select('text')), [{ text: 'signed in' }])
    good(await browser.auth.refreshSession())
    assert.equal((await browser.auth.signOut()).error, null)
    assert.deepEqual(good(await browser.from('judge_notes').select('text')), [])
  } finally {
    good(await service.auth.admin.deleteUser(id))
  }
})

test('tokens are signed with ES256, and anyone can verify them', { skip: auth }, async () => {
  const { keys } = await (await ask('/auth/v1/.well-known/jwks.json')).json()
  // The next key is published before it signs, and the API accepts all that are published.
  const ids = (list) => list.filter((key) => key.kty === 'EC').map((key) => key.kid).sort()
  assert.deepEqual(ids(keys), ids(accepted))
  assert.ok(keys.length >= 2 && keys.every((key) => !key.d && !key.k))
  const id = randomUUID()
  const login = createUser(id)
  try {
    const signed = good(await client(anonKey).auth.signInWithPassword(login)).session.access_token
    const [header, claims, signature] = signed.split('.')
    const { alg, kid } = JSON.parse(Buffer.from(header, 'base64url'))
    assert.equal(alg, 'ES256')
    const text = Buffer.from(`${header}.${claims}`)
    const asJwt = (key) => ({ key, dsaEncoding: 'ieee-p1363' })
    const key = createPublicKey({ key: keys.find((key) => key.kid === kid), format: 'jwk' })
    assert.ok(verify('sha256', text, asJwt(key), Buffer.from(signature, 'base64url')))
    const other = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
    const forged = `${text}.${sign('sha256', text, asJwt(other)).toString('base64url')}`
    for (const path of ['/rest/v1/judge_notes', '/auth/v1/user', ...(storage ? [] : ['/storage/v1/bucket'])]) {
      const works = async (bearer) => (await ask(path, { apikey: anonKey, authorization: `Bearer ${bearer}` })).ok
      assert.deepEqual([await works(signed), await works(forged)], [true, false], path)
    }
  } finally {
    good(await service.auth.admin.deleteUser(id))
  }
})

test('files are stored, shared and removed', { skip: storage }, async () => {
  const name = `judge-${ann}`
  good(await service.storage.createBucket(name))
  const bucket = client(secretKey).storage.from(name)
  good(await bucket.upload('a/note.txt', 'hello', { contentType: 'text/plain' }))
  assert.equal(await good(await bucket.download('a/note.txt')).text(), 'hello')
  assert.equal(good(await bucket.list('a')).length, 1)
  const { signedUrl } = good(await bucket.createSignedUrl('a/note.txt', 60))
  assert.equal(await (await fetch(signedUrl)).text(), 'hello')
  assert.notEqual((await anon.storage.from(name).download('a/note.txt')).error, null)
  good(await bucket.remove(['a/note.txt']))
  good(await service.storage.deleteBucket(name))
})

test('the publishable key joins a public channel, and the secret key a private one', { skip: realtime }, async (t) => {
  for (const [key, config] of [[publishableKey, {}], [secretKey, { private: true }]]) {
    const { states, problems } = await join(t, client(key), 'judge-keys', [], config)
    assert.deepEqual({ states, problems }, { states: ['SUBSCRIBED'], problems: [] })
  }
  assert.equal((await ask('/realtime/v1/websocket?apikey=sb_secret_wrong')).status, 401)
})

// With ENNEAD_TEST_DRILL, such as `power-loss`, clients must outlast that drill.
const drill = process.env.ENNEAD_TEST_DRILL?.split(' ')
testRealtime({
  client: (claims, options) => client(anonKey, claims && token(claims), options),
  sql,
  skip: realtime,
  fault: drill && (() => promisify(execFile)(process.env.ENNEAD, ['drill', ...drill])),
})
