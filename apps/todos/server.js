// Serves one page. The browser itself reads and writes the rows, through Supabase.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'

const page = readFileSync('index.html', 'utf8').replace(/SUPABASE_(URL|KEY)/g, (name) => process.env[name])
const library = readFileSync('node_modules/@supabase/supabase-js/dist/umd/supabase.js')

createServer((request, response) => {
  const isLibrary = request.url.endsWith('/supabase.js')
  response.setHeader('content-type', isLibrary ? 'text/javascript' : 'text/html; charset=utf-8')
  response.end(isLibrary ? library : page)
}).listen(process.env.PORT)
process.on('SIGTERM', () => process.exit())
