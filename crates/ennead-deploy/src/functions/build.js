// Downloads what the functions of the project in the given folder import, and writes their list for server.js.
// The variable FUNCTIONS has each function's name, with its keys from config.toml.
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const [project] = Deno.args

function fail(message) {
  console.error(message)
  Deno.exit(1)
}

/** Returns a file that config.toml names. */
function fileOf(name, path) {
  const file = resolve(project, path)
  if (!existsSync(file)) fail(`the function ${name} needs ${path}, which is not in functions/`)
  return file
}

/** Returns the file that maps a function's imports: its own, or else the one for all functions. */
function importsOf(name, folder, named) {
  const inFolder = (folder) => ['deno.json', 'deno.jsonc', 'import_map.json'].map((file) => resolve(folder, file))
  return named ? fileOf(name, named) : [folder, resolve(project, 'functions')].flatMap(inFolder).find(existsSync)
}

/** Downloads a function's imports, and returns how to run it. */
async function prepare(name, keys) {
  const entrypoint = fileOf(name, keys.entrypoint ?? `functions/${name}/index.ts`)
  const folder = dirname(entrypoint)
  const [main, lock] = ['js', 'lock'].map((ending) => resolve(folder, `.start-${name}.${ending}`))
  const [start, own] = [import.meta.resolve('./start.js'), pathToFileURL(entrypoint)].map((url) => JSON.stringify(url))
  await Deno.writeTextFile(main, `import { serve } from ${start}\nimport * as exported from ${own}\nserve(exported)\n`)
  const imports = importsOf(name, folder, keys.import_map)
  // With a lock of its own, a function gets the versions that were downloaded for it, not those of another one.
  const given = resolve(imports ? dirname(imports) : folder, 'deno.lock')
  if (existsSync(given)) await Deno.copyFile(given, lock)
  const options = [`--lock=${lock}`]
  if (/\/deno\.jsonc?$/.test(imports)) options.push(`--config=${imports}`)
  else if (imports) options.push('--no-config', `--import-map=${imports}`)
  const args = ['install', '--allow-import', ...options, '--entrypoint', main]
  const { success } = await new Deno.Command(Deno.execPath(), { args, cwd: folder }).spawn().status
  if (!success) fail(`the imports of the function ${name} cannot be loaded`)
  return { name, folder, args: [...options, main], verifiesToken: keys.verify_jwt !== false }
}

const functions = []
for (const [name, keys] of Object.entries(JSON.parse(Deno.env.get('FUNCTIONS')))) {
  console.log(`function ${name}`)
  functions.push(await prepare(name, keys))
}
await Deno.writeTextFile(new URL('functions.json', import.meta.url), JSON.stringify(functions))
