// Copies files through both sides' storage servers, which know where the bytes belong.
import { createHash } from 'node:crypto'

const PARALLEL = 4
const SILENCE_MAX_MS = 600_000

const OBJECTS = `SELECT bucket_id || '/' || name AS path, metadata ->> 'size' AS size, metadata ->> 'mimetype' AS type,
  metadata ->> 'cacheControl' AS cache, updated_at FROM storage.objects`

export const hasStorage = async (database) =>
  (await database.query("SELECT to_regclass('storage.objects') IS NOT NULL AS has")).rows[0].has

async function request(side, path, options = {}) {
  const url = `${side.url}/storage/v1/object/${path.split('/').map(encodeURIComponent).join('/')}`
  const headers = { apikey: side.key, authorization: `Bearer ${side.key}`, ...options.headers }
  const response = await fetch(url, { ...options, headers, redirect: 'error', signal: AbortSignal.timeout(SILENCE_MAX_MS) })
  if (response.ok) return response
  throw new Error(`${side.url} answers ${response.status} for ${JSON.stringify(path)}: ${(await response.text()).slice(0, 300)}`)
}

async function* hashing(stream, hash) {
  for await (const chunk of stream ?? []) {
    hash.update(chunk)
    yield chunk
  }
}

async function copy(source, target, { path, type, cache }) {
  // In a URL, such a name would mean another address, which would get the key.
  if (path.split('/').some((part) => part === '.' || part === '..')) throw new Error(`rename ${JSON.stringify(path)} at the source`)
  const [sent, stored] = [createHash('sha256'), createHash('sha256')]
  const body = hashing((await request(source, `authenticated/${path}`)).body, sent)
  const headers = { 'x-upsert': 'true', 'content-type': type ?? 'application/octet-stream', 'cache-control': cache ?? 'no-cache' }
  await (await request(target, path, { method: 'POST', headers, body, duplex: 'half' })).text()
  for await (const chunk of (await request(target, `authenticated/${path}`)).body ?? []) stored.update(chunk)
  if (sent.digest('hex') === stored.digest('hex')) return
  await request(target, path, { method: 'DELETE' })
  throw new Error(`${JSON.stringify(path)} differed from what was uploaded`)
}

/** Copies the files that the target lacks, or has in an older version. Returns their number. */
export async function copyFiles(source, target, begin) {
  const wanted = (await hasStorage(source.database)) ? (await source.database.query(OBJECTS)).rows : []
  if (wanted.length === 0) return 0
  if (!(await hasStorage(target.database))) throw new Error('the source has files: deploy supabase-storage first')
  // A bucket gets its settings with the rows. Its limits may be lower than those under which old files were uploaded.
  for (const { id, name } of (await source.database.query('SELECT id, name FROM storage.buckets')).rows) {
    const create = 'INSERT INTO storage.buckets (id, name) VALUES ($1, $2) ON CONFLICT DO NOTHING'
    await target.database.query(create, [id, name])
  }
  const here = new Map((await target.database.query(OBJECTS)).rows.map((file) => [file.path, file]))
  const isHere = (file) => here.get(file.path)?.size === file.size && here.get(file.path).updated_at >= file.updated_at
  const missing = wanted.filter((file) => !isHere(file))
  const queue = missing.entries()
  const work = async () => {
    for (const [index, file] of queue) {
      if (index % 100 === 0) begin(`copying files: ${index} of ${missing.length} are done`)
      await copy(source, target, file)
    }
  }
  await Promise.all(Array.from({ length: PARALLEL }, work))
  return missing.length
}
