import { createServer, type IncomingMessage } from 'node:http'
import { blob } from 'node:stream/consumers'
import { createMembership } from 'murmuration-cluster/gossip'
const [address = '', bind = '', ...seeds] = process.argv.slice(2)
const { origin: url, hostname, port } = new URL(address)
const cluster = await createMembership({ cluster: 'cache', bind, seeds, metadata: { url } })
const ring = cluster.ring({ filter: ({ metadata }) => 'url' in metadata })
const ownerOf = (key: string) => ring.owner(key)?.metadata['url']
const cache = new Map<string, Blob>()
ring.on('change', () => cache.forEach((_, key) => ownerOf(key) === url || cache.delete(key)))
async function serve(request: IncomingMessage): Promise<Response> {
  if (!/^(GET|HEAD|PUT)$/.test(request.method ?? '')) return new Response(null, { status: 405 })
  const key = new URL(url + (request.url ?? '/')).pathname
  const put = request.method === 'PUT' ? { method: 'PUT', body: await blob(request) } : undefined
  if (ownerOf(key) !== url && 'hop' in request.headers) throw new Error('the rings differ')
  if (ownerOf(key) !== url) return fetch(`${ownerOf(key)}${key}`, { ...put, headers: { hop: '1' } })
  if (put) cache.set(key, put.body)
  return new Response(cache.get(key), { status: cache.has(key) ? 200 : 404 })
}
await cluster.joined
createServer((request, response) => {
  serve(request)
    .then(async (reply) => response.writeHead(reply.status).end(await reply.bytes()))
    .catch(() => (response.headersSent ? response.destroy() : response.writeHead(503).end()))
}).listen({ host: hostname, port: Number(port || 80) })
