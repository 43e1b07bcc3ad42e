// Replaces the rows of all tables. The tables themselves come from the project's migrations, and from the services.
import { pipeline } from 'node:stream/promises'
import pg from 'pg'
import streams from 'pg-copy-streams'
import { hasStorage } from './files.mjs'

const quote = pg.escapeIdentifier
const nameOf = (relation) => `${quote(relation.schema)}.${quote(relation.name)}`

// The services' schemas differ between their versions.
const SERVICES = ['auth', 'storage']
// Tables, sequences and materialized views, except for those of extensions, of Supabase's own parts, and lists of migrations.
const RELATIONS = `
  SELECT nspname AS schema, relname AS name, relkind AS kind, relforcerowsecurity AS is_forced,
    ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '') AS columns
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'S', 'm')
    AND nspname !~ '^(pg_.*|information_schema|_?realtime|_analytics|_supavisor|cron|extensions|graphql(_public)?|net|pgbouncer|pgsodium.*|supabase_(functions|migrations)|vault)$'
    AND (nspname, relname) NOT IN (('auth', 'schema_migrations'), ('storage', 'migrations'))
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
  ORDER BY c.oid`

const relations = async (database, kind) => (await database.query(RELATIONS)).rows.filter((relation) => relation.kind === kind)

/** Returns the tables that both sides have, with their common columns. Fails if data of the project has no place here. */
export async function matchTables(source, target) {
  const here = new Map((await relations(target, 'r')).map((table) => [nameOf(table), table]))
  const [tables, lacking] = [[], []]
  for (const table of await relations(source, 'r')) {
    const own = here.get(nameOf(table))
    const columns = table.columns.filter((column) => own?.columns.includes(column))
    if (own) tables.push({ ...own, columns })
    const others = table.columns.filter((column) => !columns.includes(column))
    const parts = own ? others.map((column) => [`.${quote(column)}`, `${quote(column)} IS NOT NULL`]) : [['', 'true']]
    for (const [column, hasData] of parts) {
      if ((await source.query(`SELECT FROM ONLY ${nameOf(table)} WHERE ${hasData} LIMIT 1`)).rowCount === 0) continue
      if (SERVICES.includes(table.schema)) console.error(`left out, because the service here lacks it: ${nameOf(table)}${column}`)
      else lacking.push(nameOf(table) + column)
    }
  }
  if (!here.has('"auth"."users"')) throw new Error('there is no table for users: deploy supabase-auth first')
  if (lacking.length > 0) throw new Error(`the platform lacks ${lacking.join(', ')}: deploy the migrations that create them`)
  return tables
}

/** Returns the number of a table's rows, and a digest that ignores their order. */
async function describe(database, table) {
  const row = `ROW(${table.columns.map(quote)})::text`
  const digest = `sum(('x' || left(md5(${row}), 15))::bit(60)::bigint)`
  return (await database.query(`SELECT count(*), ${digest} AS digest FROM ONLY ${nameOf(table)}`)).rows[0]
}

async function copyTable(source, target, table) {
  const [name, columns] = [nameOf(table), table.columns.map(quote)]
  if (table.is_forced) await target.query(`ALTER TABLE ${name} NO FORCE ROW LEVEL SECURITY`)
  await target.query(`DELETE FROM ONLY ${name}`)
  const rows = source.query(streams.to(`COPY (SELECT ${columns} FROM ONLY ${name}) TO STDOUT`))
  await pipeline(rows, target.query(streams.from(`COPY ${name} (${columns}) FROM STDIN`)))
  const [there, here] = await Promise.all([describe(source, table), describe(target, table)])
  if (there.count !== here.count || there.digest !== here.digest) {
    throw new Error(`its ${here.count} rows differ from the source's ${there.count}; do its columns have the same types?`)
  }
  if (table.is_forced) await target.query(`ALTER TABLE ${name} FORCE ROW LEVEL SECURITY`)
  return Number(here.count)
}

async function copySequences(source, target) {
  const here = new Set((await relations(target, 'S')).map(nameOf))
  for (const name of (await relations(source, 'S')).map(nameOf).filter((name) => here.has(name))) {
    const [{ last_value, is_called }] = (await source.query(`SELECT last_value, is_called FROM ${name}`)).rows
    await target.query('SELECT setval($1, $2, $3)', [name, last_value, is_called])
  }
}

/** Replaces the rows of these tables in one transaction, without triggers. Returns the number of rows. */
export async function replaceRows(source, target, tables, begin) {
  await target.query('BEGIN; SET LOCAL session_replication_role = replica')
  // A file's version is part of its address in the bucket, so it must stay what the upload made it.
  const hasFiles = await hasStorage(target)
  if (hasFiles) await target.query('CREATE TEMPORARY TABLE uploaded ON COMMIT DROP AS SELECT bucket_id, name, version FROM storage.objects')
  let count = 0
  for (const table of tables) {
    begin(`copying ${nameOf(table)}`)
    count += await copyTable(source, target, table)
  }
  if (hasFiles) {
    await target.query(`UPDATE storage.objects own SET version = uploaded.version FROM pg_temp.uploaded
      WHERE (own.bucket_id, own.name) = (uploaded.bucket_id, uploaded.name)`)
  }
  for (const view of await relations(target, 'm')) {
    begin(`refreshing ${nameOf(view)}`)
    await target.query(`REFRESH MATERIALIZED VIEW ${nameOf(view)}`)
  }
  // Last, because a rollback does not undo it.
  begin('copying sequences')
  await copySequences(source, target)
  begin('committing')
  await target.query('COMMIT')
  return count
}
