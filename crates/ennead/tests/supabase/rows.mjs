// Tests unusual rows, filters and migrations.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { join, until } from './clients.mjs'
import { bareSocket, changesOf, flush, openTransaction, pinned, ports, sql, token } from './local.mjs'

const publish = (name, columns, policy) => sql(`CREATE TABLE ${name} (id int PRIMARY KEY, ${columns});
  ALTER TABLE ${name} REPLICA IDENTITY FULL, ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON ${name} USING (${policy});
  ALTER PUBLICATION supabase_realtime ADD TABLE ${name}`)
const OWN = `org = (auth.jwt() ->> 'org')::int`
const listen = (t, table, wish, org = 1) =>
  join(t, pinned({ role: 'authenticated', org }), table, [...changesOf(table, wish), ...changesOf('marks')])
const ids = ({ events }) => events.map((event) => event.new.id ?? event.old.id)

test('a row that is too large arrives with its small values and an error, and only for those who may see it', async (t) => {
  publish('scans', 'org int, body text, title text', OWN)
  const [own, short] = [await listen(t, 'scans', { select: [] }), await listen(t, 'scans', { select: ['title'] })]
  const others = [await listen(t, 'scans', { filter: 'id=eq.9' }), await listen(t, 'scans', { filter: 'body=eq.x' }), await listen(t, 'scans', {}, 2)]

  // The second grows sixfold as JSON.
  sql(`INSERT INTO scans VALUES (1, 1, repeat('x', 5000000), 'a'), (2, 1, repeat(chr(1), 2000000), NULL), (3, 1, 'y', 'c');
    UPDATE scans SET title = 'b' WHERE id = 1`)
  await flush(own, short, ...others)

  const error = ['Error 413: Payload Too Large']
  assert.deepEqual(own.events.map((event) => [event.new, event.errors]), [
    [{ id: 1, org: 1, title: 'a' }, error], [{ id: 2, org: 1, title: null }, error],
    [{ id: 3, org: 1, body: 'y', title: 'c' }, null], [{ id: 1, org: 1, title: 'b' }, error],
  ])
  assert.deepEqual([short.events.map((event) => event.errors), others.flatMap(ids)], [[null, null, null, null], []])
})

test('a filter chooses deletes by their owner, and tells nothing else about them', async (t) => {
  publish('leads', 'org int, parent int REFERENCES leads, pin int, is_hot bool', `${OWN} AND is_hot`)
  sql('INSERT INTO leads VALUES (1, 1, NULL, 11, true), (2, 2, 1, 22, false)')
  const filters = {
    'org=eq.1': [1], 'org=in.(2,3)': [2], 'parent=eq.1': [2], 'id=gt.1': [2],
    'org=gt.1': [1, 2], 'org=neq.1': [1, 2], 'pin=eq.11': [1, 2], 'is_hot=eq.true': [1, 2], 'org=eq.2,pin=eq.0': [2],
  }
  const all = await Promise.all(Object.keys(filters).map((filter) => listen(t, 'leads', { event: 'DELETE', filter })))

  sql('DELETE FROM leads')
  await flush(...all)
  assert.deepEqual(all.map(({ events }) => events.map((event) => event.old)), Object.values(filters).map((all) => all.map((id) => ({ id }))))

  // Now the policy names two integers, and either could be a secret.
  sql(`ALTER POLICY own ON leads USING (${OWN} AND pin > 0); INSERT INTO leads VALUES (3, 2, NULL, 33); DELETE FROM leads`)
  await flush(...all)
  assert.deepEqual(ids(all[Object.keys(filters).indexOf('pin=eq.11')]), [1, 2, 3])
})

test('filters compare values as PostgreSQL does', async (t) => {
  const values = {
    'char(4)': ['a', 'a b', 'ab'], stage: ['new', 'won', 'lost'], float8: ['0', '-0', '1e30', 'NaN'], money: ['-2', '999', '1000.5'], bool: ['false', 'true'],
    numeric: ['12345678901234567890.12', '12345678901234567891.12', '-1.10', '-1.1', '-1.09', '0', '0.05', '-Infinity', 'NaN'],
  }
  sql(`CREATE TYPE stage AS ENUM ('new', 'won', 'lost')`)
  for (const [number, [type, texts]] of Object.entries(values).entries()) {
    const table = `typed_${number}`
    publish(table, `value ${type}`, 'true')
    const tests = texts.flatMap((text) => [[`eq.${text}`, `= '${text}'`], [`gt.${text}`, `> '${text}'`]])
    const all = await Promise.all(tests.map(([test]) => listen(t, table, { filter: `value=${test}` })))

    sql(`INSERT INTO ${table} VALUES ${texts.map((text, id) => `(${id}, '${text}')`)}`)
    await flush(...all)
    const expected = sql(tests.map(([test, inSql]) => `SELECT concat('${test}:', string_agg(id::text, ',')) FROM ${table} WHERE value ${inSql};`).join(''))
    assert.deepEqual(all.map((joined, index) => `${tests[index][0]}:${ids(joined)}`), expected.split('\n'))
  }
})

test('a row with the same key in an inheriting table opens nothing', async (t) => {
  publish('parents', 'org int', OWN)
  sql('CREATE TABLE heirs () INHERITS (parents); INSERT INTO heirs VALUES (1, 2)')
  const both = [await listen(t, 'parents'), await listen(t, 'parents', {}, 2)]

  sql('INSERT INTO parents VALUES (1, 1)')
  await flush(...both)
  assert.deepEqual(both.map(ids), [[1], []])
})

test('a large audience gets an import, with one check for each user and tenant', async (t) => {
  // The planner calls a stable function too, so the count also shows if plans are made again for each user.
  sql(`CREATE FUNCTION own_org() RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN RAISE LOG 'counted'; RETURN auth.jwt() ->> 'org'; END $$`)
  publish('imported', 'org int', 'org = own_org()')
  const got = Array.from({ length: 1200 }, () => [])
  await Promise.all(got.map(async (own, user) => {
    const access_token = token({ role: 'authenticated', sub: user, org: user % 10 })
    const socket = await bareSocket(ports[0], 'imported', { access_token, config: { postgres_changes: [changesOf('imported')[0][1]] } })
    t.after(() => socket.terminate())
    socket.on('message', (text) => text.includes('INSERT') && own.push(JSON.parse(text)[4].data.record.id))
  }))

  sql('INSERT INTO imported SELECT id, 0 FROM generate_series(1, 5) id')
  await until('all have arrived', () => got.flat().length >= 5 * 120)
  assert.deepEqual(got, got.map((_, user) => (user % 10 ? [] : [1, 2, 3, 4, 5])))
  const calls = Number(sql(`SELECT regexp_count(pg_read_file('/tmp/log'), 'LOG:  counted')`, 'postgres'))
  assert.ok(calls >= 1200 && calls < 1500, `${calls} calls`)
})

const MIGRATIONS = {
  'rewrites a table': 'ALTER TABLE banned ADD id serial',
  'replaces a table': 'CREATE TABLE copied AS TABLE banned; DROP TABLE banned; ALTER TABLE copied RENAME TO banned',
  'fills a new column': `ALTER TABLE banned ADD is_final bool; UPDATE banned SET is_final = true;
    ALTER TABLE banned ENABLE ROW LEVEL SECURITY; CREATE POLICY final ON banned USING (is_final)`,
}
for (const [name, migration] of Object.entries(MIGRATIONS)) {
  test(`a migration that ${name} during a check lets nobody in`, async (t) => {
    sql(`CREATE TABLE banned AS SELECT 2 AS org;
      CREATE FUNCTION is_banned() RETURNS bool STABLE LANGUAGE sql AS $$ SELECT EXISTS (SELECT FROM banned WHERE ${OWN}) $$`)
    publish('news', 'title text', 'NOT is_banned()')
    const both = [await listen(t, 'news'), await listen(t, 'news', {}, 2)]
    const commit = await openTransaction(t, migration)
    t.after(() => sql('DROP TABLE news, banned; DROP FUNCTION is_banned'))

    sql('INSERT INTO news VALUES (1)')
    await until('the check waits', () => sql('SELECT count(*) FROM pg_locks WHERE NOT granted') !== '0')
    await commit()
    await flush(...both)
    assert.deepEqual(both.map(ids), [[1], []])
  })
}

test('a key of a composite type works, and one that cannot be compared is refused', async (t) => {
  sql('CREATE SCHEMA far; GRANT USAGE ON SCHEMA far TO PUBLIC; CREATE EXTENSION ltree SCHEMA far', 'postgres')
  sql('CREATE TYPE couple AS (a int, b text)')
  for (const [name, type] of [['couples', 'couple'], ['paths', 'far.ltree']]) {
    publish(name, 'org int', OWN)
    sql(`ALTER TABLE ${name} DROP id, ADD id ${type} PRIMARY KEY`)
  }
  const all = [await listen(t, 'couples'), await listen(t, 'couples', {}, 2), await listen(t, 'paths')]

  sql(`INSERT INTO couples (org, id) VALUES (1, '(1,x)'), (2, '(2,y)')`)
  await flush(...all)

  assert.deepEqual(all.map(ids), [[{ a: 1, b: 'x' }], [{ a: 2, b: 'y' }], []])
  assert.match(all[2].problems[0], /public or extensions/)
})
