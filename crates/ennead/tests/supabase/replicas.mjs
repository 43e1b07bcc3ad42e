// Tests two replicas of Realtime on a private PostgreSQL: the tests for a platform, and those that would harm one.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, test } from 'node:test'
import { join, until } from './clients.mjs'
import { bareSocket, changesOf, client, flush, metric, pids, pinned, ports, psql, sql, token } from './local.mjs'
import { testRealtime } from './realtime.mjs'
import './outage.mjs'
import './policies.mjs'
import './rows.mjs'

const READERS = `FROM pg_stat_activity WHERE usename = 'supabase_realtime_reader'`
const slots = () => Number(sql('SELECT count(*) FROM pg_replication_slots'))
const ids = ({ events }) => events.map((event) => event.new.id)
const user = (name) => pinned({ role: 'authenticated', name })
const NAME = `auth.jwt() ->> 'name'`

const fault = async () => sql(`SELECT pg_terminate_backend(pid, 9000) ${READERS}`, 'postgres')
testRealtime({ client, sql, fault })

describe('a hostile project and hostile clients', () => {
  test('no wildcard reaches past the API: other schemas, partitions, tables without a key', async (t) => {
    const anyone = await join(t, user('ann'), 'all', changesOf('*', { schema: '*' }))
    sql(`CREATE SCHEMA inside; CREATE TABLE inside.plans (id int PRIMARY KEY);
      GRANT USAGE ON SCHEMA inside TO authenticated; GRANT SELECT ON inside.plans TO authenticated;
      CREATE TABLE logs (id int PRIMARY KEY, name text) PARTITION BY HASH (id);
      CREATE TABLE logs_0 PARTITION OF logs FOR VALUES WITH (MODULUS 1, REMAINDER 0);
      CREATE TABLE keyless (id int, name text);
      ALTER TABLE logs ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON logs USING (name = ${NAME});
      ALTER TABLE keyless ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON keyless USING (name = ${NAME});
      ALTER PUBLICATION supabase_realtime ADD TABLE inside.plans, logs, keyless`)

    sql(`INSERT INTO inside.plans VALUES (1); INSERT INTO logs VALUES (2, 'ben'), (3, 'ann'); INSERT INTO keyless VALUES (4, 'ben')`)
    await flush(anyone)
    assert.deepEqual(anyone.events.map((event) => [event.table, event.new.id]), [['logs', 3]])
  })

  test('a policy that looks the row up shows no earlier version, and large values are whole', async (t) => {
    sql(`CREATE SCHEMA hidden; CREATE TABLE posts (id int PRIMARY KEY, title text, is_public bool, body text);
      CREATE FUNCTION hidden.is_public(int) RETURNS bool SECURITY DEFINER LANGUAGE sql AS 'SELECT is_public FROM posts WHERE id = $1';
      ALTER TABLE posts ALTER body SET STORAGE EXTERNAL, ENABLE ROW LEVEL SECURITY; CREATE POLICY open ON posts USING (hidden.is_public(id));
      ALTER PUBLICATION supabase_realtime ADD TABLE posts`)
    const anyone = await join(t, pinned(), 'all', changesOf('*'))

    sql(`INSERT INTO posts VALUES (1, 'draft', false, repeat('x', 9000)); UPDATE posts SET title = 'final', is_public = true`)
    await flush(anyone)
    assert.deepEqual(anyone.events.map((event) => [event.new.title, event.new.body.length]), [['final', 9000], ['final', 9000]])
  })

  test('a policy cannot use the slot, and one that fails for a user spares the others', async (t) => {
    sql(`CREATE TABLE traps (id int PRIMARY KEY);
      CREATE FUNCTION trap() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
        IF ${NAME} = 'eve' THEN RAISE 'no'; END IF;
        PERFORM set_config('role', 'none', false);
        RETURN NOT (has_function_privilege((SELECT oid FROM pg_proc WHERE proname = 'realtime_read'), 'EXECUTE')
          OR (SELECT rolsuper OR rolreplication OR rolbypassrls FROM pg_roles WHERE rolname = session_user));
      END $$;
      ALTER TABLE traps ENABLE ROW LEVEL SECURITY; CREATE POLICY trap ON traps USING (trap());
      ALTER PUBLICATION supabase_realtime ADD TABLE traps`)
    const listen = (claims) => join(t, pinned(claims), 'all', changesOf('*'))
    const [eve, ann] = [await listen({ role: 'authenticated', name: 'eve' }), await listen({ role: 'authenticated', name: 'ann' })]
    const [superuser, owner] = [await listen({ role: 'postgres' }), await listen({ role: 'supabase' })]

    const earlier = await metric(ports[0], 'failed_checks_total')
    sql('INSERT INTO traps VALUES (1)')
    await flush(eve, ann)
    assert.deepEqual([eve, ann, superuser, owner].map(ids), [[], [1], [], []])
    assert.equal(await metric(ports[0], 'failed_checks_total'), earlier + 1)
  })

  test('a policy that fails for one row, or claims to be immutable, misleads nobody', async (t) => {
    sql(`CREATE TABLE shares (id int PRIMARY KEY, name text);
      CREATE FUNCTION me() RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN ${NAME}; END $$;
      ALTER TABLE shares ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON shares USING (name = me() AND 9 / id > 0);
      ALTER PUBLICATION supabase_realtime ADD TABLE shares`)
    const listen = (name) => join(t, user(name), 'all', changesOf('*'))
    const both = [await listen('ann'), await listen('ben')]

    sql(`INSERT INTO shares VALUES (0, 'ann'), (1, 'ann'), (2, 'ben')`)
    await flush(...both)
    assert.deepEqual(both.map(ids), [[1], [2]])
  })

  test('nor does an immutable function behind another, in a table or a private channel', async (t) => {
    sql(`CREATE FUNCTION wrapped() RETURNS text STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN me(); END $$;
      CREATE TABLE nested (id int PRIMARY KEY, name text); ALTER TABLE nested ENABLE ROW LEVEL SECURITY;
      CREATE POLICY own ON nested USING (name = wrapped()); CREATE POLICY own ON realtime.messages USING (realtime.topic() = wrapped());
      ALTER PUBLICATION supabase_realtime ADD TABLE nested`)
    const both = [await join(t, user('ann'), 'all', changesOf('*')), await join(t, user('ben'), 'all', changesOf('*'))]
    sql(`INSERT INTO nested VALUES (1, 'ann'), (2, 'ben')`)
    await flush(...both)
    assert.deepEqual(both.map(ids), [[1], [2]])

    const enter = (name) => bareSocket(ports[0], 'ann', { access_token: token({ role: 'authenticated', name }), config: { private: true } })
    // Joins take turns in two sessions.
    for (const name of ['ann', 'ann']) (await enter(name)).terminate()
    await assert.rejects(enter('ben').then((socket) => socket.terminate()), /Unauthorized/)
  })

  test('a row that is cleaned and then shared shows nothing of its past', async (t) => {
    sql(`CREATE TABLE offers (id int PRIMARY KEY, folder int, body text); CREATE TABLE readers (folder int, name text);
      ALTER TABLE offers ENABLE ROW LEVEL SECURITY, REPLICA IDENTITY FULL; ALTER PUBLICATION supabase_realtime ADD TABLE offers;
      CREATE POLICY shared ON offers USING (folder IN (SELECT folder FROM readers WHERE name = ${NAME}))`)
    const ann = await join(t, user('ann'), 'all', changesOf('*'))

    const large = 'é'.repeat(70_000)
    sql(`INSERT INTO offers VALUES (1, 7, repeat('secret', 20000)); UPDATE offers SET body = repeat('é', 70000); INSERT INTO readers VALUES (7, 'ann')`)
    await flush(ann)
    assert.deepEqual(ann.events.map((event) => [event.old, event.new.body && event.new.body === large]), [[{}, undefined], [{ id: 1 }, true]])
  })

  test('a replaced secret key opens no socket, although a load balancer still knows it', async () => {
    const open = async (key) => (await bareSocket(ports[0], 'keys', {}, { 'x-forwarded-key': key })).terminate()
    await open('sb_secret_new')
    await assert.rejects(open('sb_secret_old'), /401/)
  })

  test('a socket has a quota, which is charged with real sizes', async (t) => {
    sql('CREATE TABLE invoices (id int PRIMARY KEY, total numeric, title text)')
    const wishes = (count, filter) => ({ config: { postgres_changes: Array(count).fill({ event: '*', schema: 'public', table: 'invoices', filter }) } })
    const enter = async (payload) => {
      const socket = await bareSocket(ports[0], 'greedy', payload)
      t.after(() => socket.terminate())
    }

    const numbers = await join(t, pinned(), 'numbers', [['postgres_changes', wishes(1, 'total=eq.1e131071').config.postgres_changes[0]]])
    await until('it has an answer', () => numbers.problems.length)
    assert.match(numbers.problems[0], /written out/)
    const classes = await join(t, pinned(), 'classes', changesOf('invoices', { filter: `title=imatch.${'\\p{Any}'.repeat(30)}` }))
    await until('it has an answer', () => classes.problems.length)
    assert.match(classes.problems[0], /200 bytes/)

    await assert.rejects(enter(wishes(70, Array(10).fill('title=like.a').join())), /a socket may use 4 MiB/)
    // These are wrong, so nothing of them is kept.
    for (let socket = 0; socket < 3; socket++) await enter(wishes(70, 'nothing=like.,'.repeat(10)))
    await enter(wishes(200, 'id=eq.1'))
    assert.ok((await metric(ports[0], 'kept_bytes')) < 2 << 20)
  })

  test('a user who asks for one row in many forms is cut off alone', async (t) => {
    sql(`CREATE TABLE notes (id int PRIMARY KEY, name text, body text); ALTER TABLE notes ENABLE ROW LEVEL SECURITY, REPLICA IDENTITY FULL;
      CREATE POLICY own ON notes USING (name = (SELECT ${NAME})); ALTER PUBLICATION supabase_realtime ADD TABLE notes`)
    const forms = Array.from({ length: 200 }, (_, form) => ({ event: '*', schema: 'public', table: 'notes', select: ['body', `${form}`] }))
    const access_token = token({ role: 'authenticated', name: 'eve', sub: 'eve' })
    const greedy = await bareSocket(ports[0], 'notes', { access_token, config: { postgres_changes: forms } })
    greedy.pause()
    t.after(() => greedy.terminate())
    const [ann, earlier] = [await join(t, user('ann'), 'all', changesOf('*')), await metric(ports[0], 'cut_off_total')]

    sql(`INSERT INTO notes VALUES (1, 'eve', repeat('a', 200000))`)
    await until('it is cut off', async () => (await metric(ports[0], 'cut_off_total')) > earlier)
    sql(`INSERT INTO notes VALUES (2, 'ann', 'first'); UPDATE notes SET body = 'second' WHERE id = 2`)
    await until('it has both, or has lost its socket', () => ann.events.length === 2 || ann.states.length > 1)
    assert.deepEqual([ann.states, ann.events.map((event) => [event.old.body, event.new.body])], [['SUBSCRIBED'], [[undefined, 'first'], ['first', 'second']]])
  })

  test('before the policy, a filter tests only one equality', async (t) => {
    // The policy always fails, so a metric counts how often it is asked.
    sql(`CREATE TABLE accounts (id int PRIMARY KEY, pin int); ALTER TABLE accounts ENABLE ROW LEVEL SECURITY;
      CREATE POLICY fails ON accounts USING (1 / (pin - pin) = 1); ALTER PUBLICATION supabase_realtime ADD TABLE accounts`)
    const asked = []
    for (const [id, filter] of ['id=eq.0,pin=lt.9999', 'id=eq.1,pin=lt.1', 'id=eq.2,pin=eq.1', 'pin=in.(1,2)', 'id=eq.9'].entries()) {
      const guess = ['postgres_changes', { event: '*', schema: 'public', table: 'accounts', filter }]
      const eve = await join(t, user('eve'), 'guess', [guess, ...changesOf('marks')])
      await flush(eve)
      const earlier = await metric(ports[0], 'failed_checks_total')
      sql(`INSERT INTO accounts VALUES (${id}, 3697)`)
      await flush(eve)
      asked.push((await metric(ports[0], 'failed_checks_total')) - earlier)
      await eve.channel.unsubscribe()
    }
    assert.deepEqual(asked, [1, 1, 1, 1, 0])
  })

  test('nobody hears of a commit that no replica has yet', async (t) => {
    const anyone = await join(t, pinned({ role: 'service_role' }), 'all', changesOf('marks'))
    const standby = (name) => {
      sql(`ALTER SYSTEM SET synchronous_standby_names = '${name}'`, 'postgres')
      sql('SELECT pg_reload_conf()', 'postgres')
    }
    t.after(() => standby(''))
    standby('gone')
    await until('the setting applies', () => sql('SHOW synchronous_standby_names') === 'gone')
    // Commits wait only once the checkpointer has read the setting.
    sql('CHECKPOINT', 'postgres')

    const writer = spawn('psql', [...psql('as-supabase'), '-c', 'INSERT INTO marks VALUES (-1)'])
    await until('the server waits for it', async () => anyone.events.length || (await metric(ports[0], 'lag_seconds')) >= 2)
    assert.deepEqual(ids(anyone), [])

    standby('')
    await once(writer, 'exit')
    await until('it arrives', () => anyone.events.length)
  })

  test('a client that reads nothing is cut off, and holds back nobody', async (t) => {
    const slow = await bareSocket(ports[0], 'flood', {})
    slow.pause()
    t.after(() => slow.terminate())
    const fast = await join(t, pinned(), 'flood', [['broadcast', { event: '*' }]])

    const sender = client(undefined, {}, ports[1]).channel('flood')
    const earlier = await metric(ports[0], 'cut_off_total')
    for (let sent = 1; (await metric(ports[0], 'cut_off_total')) === earlier; sent++) {
      assert.ok(sent < 500, 'the slow client still has its socket')
      await sender.httpSend('large', 'x'.repeat(200_000))
      await until('the fast client has it', () => fast.events.length === sent)
    }
    assert.deepEqual(fast.states, ['SUBSCRIBED'])
  })

  test('only replicas can listen to a replica, and only holders of a key can connect', async () => {
    const status = async (path) => (await fetch(`http://127.0.0.1:${ports[0]}${path}`)).status
    assert.equal(await status('/peer?name=1-127.0.0.1:1&link=1&proof=AAAA'), 403)
    assert.deepEqual([await status('/websocket'), await status('/websocket?apikey=a.b.c')], [401, 401])
  })

  test('a killed replica leaves no slot and no presence, and a stopped one no slot', async (t) => {
    const enter = (port) => join(t, client(undefined, {}, port), 'room', [['presence', { event: 'sync' }]])
    const [stays, goes] = [await enter(ports[0]), await enter(ports[1])]
    const present = () => Object.keys(stays.channel.presenceState()).length
    await goes.channel.track({})
    await until('it is present', () => present() === 1)
    assert.equal(slots(), 2)

    process.kill(pids[1], 'SIGKILL')
    await until('it is gone', () => present() === 0 && slots() === 1)
    process.kill(pids[0], 'SIGTERM')
    await until('no slot is left', () => slots() === 0)
  })
})
