// The replicas and the database that ../lab/realtime.py has started.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import WebSocket from 'ws'
import { connect, signToken, until } from './clients.mjs'

export const [ports, pids] = [process.env.PORTS, process.env.PIDS].map((list) => list.split(' ').map(Number))
export const token = (claims) => signToken(claims, process.env.SECRET)
const key = token({ role: 'anon' })

export const psql = (role) => ['-XqAt', '-h', '/tmp', '-U', role, '-d', 'supabase', '-v', 'ON_ERROR_STOP=1']
export const sql = (text, role = 'as-supabase') => execFileSync('psql', [...psql(role), '-c', text], { encoding: 'utf8' }).trim()

export const metric = async (port, name) => {
  const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
  return Number(page.match(new RegExp(`^realtime_${name} (.*)`, 'm'))[1])
}

/** Returns a client of the next replica. It removes the path's prefix, as the load balancer does. */
let clients = 0
export const client = (claims, options, port = ports[clients++ % ports.length]) => {
  const strip = (url) => String(url).replace('/realtime/v1', '')
  const transport = class extends WebSocket {
    constructor(url, protocols) { super(strip(url), protocols) }
  }
  const request = (url, init) => fetch(strip(url), init)
  return connect(`http://127.0.0.1:${port}`, key, claims && token(claims), { transport, fetch: request, timeout: 60_000, ...options })
}

/** Joins a channel with a bare socket, which never reconnects. */
export const bareSocket = async (port, topic, payload, headers) => {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/websocket?vsn=2.0.0&apikey=${key}`, { perMessageDeflate: false, headers })
  await once(socket, 'open')
  socket.send(JSON.stringify(['1', '1', `realtime:${topic}`, 'phx_join', payload]))
  const [reply] = await once(socket, 'message')
  if (JSON.parse(reply)[4].status === 'ok') return socket

  socket.terminate()
  throw new Error(String(reply))
}

/** A client of the first replica. The other may still have to deliver the rows of earlier tests. */
export const pinned = (claims) => client(claims, {}, ports[0])
export const changesOf = (table, more) => [['postgres_changes', { event: '*', schema: 'public', table, ...more }]]

sql('CREATE TABLE marks (id serial PRIMARY KEY); ALTER PUBLICATION supabase_realtime ADD TABLE marks')
/** Waits until all changes so far have reached channels that listen to `marks` too. Fails if one has ended. */
export const flush = async (...all) => {
  const id = Number(sql('INSERT INTO marks DEFAULT VALUES RETURNING id'))
  const isMark = (event) => event.table === 'marks'
  const hasMark = ({ events }) => events.some((event) => isMark(event) && event.new.id === id)
  await until('the mark arrives', () => all.every((joined) => hasMark(joined) || joined.states.length > 1))
  for (const joined of all) {
    assert.deepEqual(joined.states, ['SUBSCRIBED'])
    joined.events.splice(0, Infinity, ...joined.events.filter((event) => !isMark(event)))
  }
}

/** Runs a statement in a transaction, and returns a function that commits it. */
export const openTransaction = async (test, statement) => {
  const session = spawn('psql', psql('as-supabase'), { stdio: ['pipe', 'pipe', 'inherit'] })
  test.after(() => session.kill())
  session.stdin.write(`BEGIN; ${statement}; SELECT 'done';\n`)
  await once(session.stdout, 'readable')
  assert.ok(session.stdout.read(), 'the statement has failed')
  return () => (session.stdin.end('COMMIT;\n'), once(session, 'exit'))
}
