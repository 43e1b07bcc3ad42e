// Is loaded before a function. Whichever port the function asks for, it listens on its own, and only within the replica.
const address = { hostname: '127.0.0.1', port: Number(Deno.env.get('PORT')) }

// Deno.serve and node:http follow DENO_SERVE_ADDRESS. Older functions call `serve` of Deno's standard library.
const listen = Deno.listen
Deno.listen = (options) => listen({ ...options, ...address })

// The process outlives a request anyway.
globalThis.EdgeRuntime = { waitUntil: (work) => void Promise.resolve(work).catch(console.error) }

/** Serves a function that exports its handler, instead of listening itself. */
export function serve({ default: exported }) {
  if (exported?.fetch) Deno.serve(address, (request, info) => exported.fetch(request, info))
}
