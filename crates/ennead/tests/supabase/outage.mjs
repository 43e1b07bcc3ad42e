// Tests what goes on while the replicas cannot read changes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { join, until } from './clients.mjs'
import { bareSocket, changesOf, client, openTransaction, ports, sql } from './local.mjs'

const allow = (right) => sql(`ALTER ROLE supabase_realtime_reader ${right}; ALTER ROLE supabase_realtime_checker ${right}`, 'postgres')
/** Each begins an outage, and returns a function that ends it. */
const OUTAGES = {
  'without the database': (t) => {
    t.after(() => allow('LOGIN'))
    allow('NOLOGIN')
    return () => allow('LOGIN')
  },
  'while an open transaction holds up the slots': (t) => openTransaction(t, 'CREATE TABLE unrelated ()'),
}
const ROOM = [['broadcast', { event: '*' }], ['presence', { event: 'sync' }]]

for (const [name, begin] of Object.entries(OUTAGES)) {
  test(`${name}, public channels go on, and the others fail and return`, async (t) => {
    const [early, late] = ports.map((port) => client({ role: 'service_role' }, {}, port))
    const room = await join(t, early, 'room', ROOM)
    const needy = [await join(t, early, 'marks', changesOf('marks')), await join(t, early, 'secret', [ROOM[0]], { private: true })]
    const witness = await join(t, client(undefined, {}, ports[1]), 'marks', changesOf('marks'))

    const end = await begin(t)
    sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename LIKE 'supabase_realtime%'`, 'postgres')
    await until('they are told', () => [...needy, witness].every(({ states }) => states.includes('CHANNEL_ERROR')))
    for (const port of ports) assert.equal((await fetch(`http://127.0.0.1:${port}/health`)).status, 200)

    const visitor = await join(t, late, 'room', ROOM)
    needy.push(await join(t, late, 'marks', changesOf('marks')))
    await visitor.channel.track({})
    await visitor.channel.send({ type: 'broadcast', event: 'hello', payload: {} })
    await until('the other replica has both', () => room.events.some((it) => it?.event === 'hello') && Object.keys(room.channel.presenceState()).length)
    for (const { problems } of needy) assert.match(problems[0], /database/)

    await end()
    await until('all are back', () => needy.every(({ states }) => states.at(-1) === 'SUBSCRIBED'))
    sql(`INSERT INTO marks DEFAULT VALUES; SELECT realtime.send('{}', 'back', 'secret')`)
    await until('each gets its event', () => needy.every(({ events }) => events.length))
    assert.deepEqual([room.states, visitor.states], [['SUBSCRIBED'], ['SUBSCRIBED']])
  })
}

test('a socket is closed if only the other replica has changes, or if its client never joins again', async (t) => {
  const health = async () => (await fetch(`http://127.0.0.1:${ports[0]}/health`)).status
  const enter = async () => {
    const socket = await bareSocket(ports[0], 'marks', { config: { postgres_changes: [changesOf('marks')[0][1]] } })
    t.after(() => socket.terminate())
    return socket
  }
  const untilClosed = (socket) => until('it is closed', () => {
    socket.send(JSON.stringify([null, '2', 'phoenix', 'heartbeat', {}]))
    return socket.readyState === socket.CLOSED
  })
  await until('both have a slot', async () => sql('SELECT count(confirmed_flush_lsn) FROM pg_replication_slots') === '2')
  const [moved, deaf] = [await enter(), await enter()]

  const commit = await openTransaction(t, 'CREATE TABLE unfinished ()')
  sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE '%:${ports[0]}'`, 'postgres')
  await untilClosed(moved)
  assert.equal(await health(), 503)

  await commit()
  await until('it is ready', async () => (await health()) === 200)
  await untilClosed(deaf)
})

test('a socket is closed if only the last of its failed channels joins again', async (t) => {
  const socket = await bareSocket(ports[0], 'a', {})
  t.after(() => socket.terminate())
  const send = (topic, event, payload = {}) => socket.send(JSON.stringify(['1', '2', topic, event, payload]))

  send('realtime:b', 'phx_join')
  for (const name of 'ab') send(`realtime:${name}`, 'access_token', { access_token: 'wrong' })
  send('realtime:b', 'phx_join')

  await until('it is closed', () => (send('phoenix', 'heartbeat'), socket.readyState === socket.CLOSED))
})
