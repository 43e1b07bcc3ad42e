// Copies a Supabase project to the platform: first the files, then all rows in one transaction.
import { execFileSync, spawn } from 'node:child_process'
import dns from 'node:dns'
import { createInterface } from 'node:readline'
import pg from 'pg'
import { copyFiles } from './files.mjs'
import { matchTables, replaceRows } from './rows.mjs'

const { ENNEAD, ADDRESS, SOURCE_DATABASE_URL, SOURCE_URL, SOURCE_SERVICE_ROLE_KEY } = process.env

// Both sides must write values in the same way. Without row security, a query fails instead of leaving rows out.
const SETTINGS = `SET search_path = pg_catalog; SET TimeZone = UTC; SET DateStyle = ISO; SET IntervalStyle = postgres;
  SET extra_float_digits = 3; SET bytea_output = hex; SET row_security = off;
  SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0`

let step = ''
const begin = (what) => console.error((step = what))
setInterval(() => console.error(`still ${step}`), 20_000).unref()

async function connect(url) {
  const address = new URL(url)
  // `sslmode` then means what it means to psql.
  address.searchParams.set('uselibpqcompat', 'true')
  if (!address.searchParams.has('sslmode')) address.searchParams.set('sslmode', 'require')
  const client = new pg.Client({ connectionString: address.href, keepAlive: true, connectionTimeoutMillis: 20_000 })
  // The next query reports a lost connection.
  client.on('error', () => {})
  await client.connect()
  await client.query(SETTINGS)
  return client
}

function platformApi() {
  const lines = execFileSync(ENNEAD, ['supabase', 'keys'], { encoding: 'utf8', stdio: 'pipe' })
  const keys = Object.fromEntries(lines.trim().split('\n').map((line) => line.split(/=(.*)/s)))
  // The lab's DNS names exist only in the lab.
  const { lookup } = dns
  const host = new URL(keys.SUPABASE_URL).hostname
  if (ADDRESS) dns.lookup = (name, ...rest) => lookup(name === host ? ADDRESS : name, ...rest)
  return { url: keys.SUPABASE_URL, key: keys.SUPABASE_SERVICE_ROLE_KEY }
}

async function connectThrough(tunnel) {
  let said = ''
  tunnel.stderr.on('data', (text) => (said += text))
  for await (const url of createInterface(tunnel.stdout)) return connect(url)
  throw new Error(said.trim())
}

const tunnel = spawn(ENNEAD, ['database', 'tunnel', 'supabase', '--write'], { stdio: ['ignore', 'pipe', 'pipe'] })
const closed = new Promise((resolve) => tunnel.on('close', resolve))
let status = 0
try {
  begin('connecting to the platform')
  const target = await connectThrough(tunnel)
  begin('connecting to SOURCE_DATABASE_URL')
  const source = await connect(SOURCE_DATABASE_URL)
  await source.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
  begin('comparing the tables')
  const tables = await matchTables(source, target)
  const sourceApi = { url: SOURCE_URL.replace(/\/$/, ''), key: SOURCE_SERVICE_ROLE_KEY }
  const files = await copyFiles({ database: source, ...sourceApi }, { database: target, ...platformApi() }, begin)
  const rows = await replaceRows(source, target, tables, begin)
  console.log(`Imported and compared: ${rows} rows in ${tables.length} tables, and ${files} new or changed files.`)
} catch (error) {
  console.error(`failed while ${step}: ${error.message}${error.cause ? `: ${error.cause.message}` : ''}`)
  status = 1
}
step = 'closing the tunnel'
tunnel.kill('SIGINT')
await closed
process.exit(status)
