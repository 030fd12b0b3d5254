/** A replicated key-value store with an HTTP API. See docs/build-a-store.md. */
import { appendFileSync, mkdirSync, readFileSync, statSync, truncateSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { deserialize, serialize } from 'node:v8'
import { ReplicatedStore } from 'murmuration-cluster/store'
import type { RowStorage, StoreRow, StoreTransport } from 'murmuration-cluster/store'

const { MURMUR_API, STORE_KEYSPACE = 'shop', STORE_PORT = '9000' } = process.env
const { STORE_DIR = `store-${STORE_PORT}` } = process.env

// The storage engine: rows in memory, and a log of all changes. Replace it with your own.
interface Change {
  keyspace: string
  rows: readonly StoreRow[]
  isRemoval: boolean
}
const keyspaces = new Map<string, Map<string, StoreRow>>()
const log = `${STORE_DIR}/changes.log`

function apply({ keyspace, rows, isRemoval }: Change): void {
  const table = keyspaces.get(keyspace) ?? new Map<string, StoreRow>()
  keyspaces.set(keyspace, table)
  for (const row of rows) {
    const version = table.get(row.key)?.version ?? ''
    if (isRemoval && row.version === version) table.delete(row.key)
    if (!isRemoval && row.version > version) table.set(row.key, row)
  }
}

function commit(change: Change): void {
  appendFileSync(log, `${serialize(change).toString('base64')}\n`, { flush: true })
  apply(change)
}

mkdirSync(STORE_DIR, { recursive: true })
const text = readFileSync(log, { encoding: 'utf8', flag: 'a+' })
truncateSync(log, text.lastIndexOf('\n') + 1) // A crash may have left half a line.
for (const line of text.split('\n').slice(0, -1)) {
  // oxlint-disable-next-line typescript/no-unsafe-argument -- `commit` wrote the line
  apply(deserialize(Buffer.from(line, 'base64')))
}

const storage: RowStorage = {
  scan: (keyspace, { first, last }, limit) =>
    [...(keyspaces.get(keyspace)?.values() ?? [])]
      .filter(({ token }) => first <= token && token <= last)
      .sort((a, b) => Number(a.token - b.token))
      .slice(0, limit),
  merge: (keyspace, rows) => commit({ keyspace, rows, isRemoval: false }),
  delete: (keyspace, rows) => commit({ keyspace, rows, isRemoval: true }),
  size: () => statSync(log).size,
}

const send: StoreTransport = async (address, message, signal) => {
  const response = await fetch(address, { method: 'POST', body: message, signal })
  return response.text()
}

const store = new ReplicatedStore({
  agent: MURMUR_API,
  keyspace: STORE_KEYSPACE,
  address: `http://127.0.0.1:${STORE_PORT}/peer`,
  storage,
  send,
})

/**
 * Serves the other stores, and the clients. The clients' routes are the test interface.
 * @returns the response body; null for 404
 */
async function respond(request: IncomingMessage) {
  const [, scope, ...path] = (request.url ?? '').split('/')
  const key = decodeURIComponent(path.join('/'))
  const body = await buffer(request)
  const route = `${request.method} /${scope}`
  if (route === 'POST /peer') return store.handle(body.toString())
  if (route === 'GET /rows') return store.get(key)
  if (route === 'PUT /rows') return store.put(key, body)
  if (route === 'DELETE /rows') return store.delete(key)
  if (route === 'GET /local') return store.getLocal(key)
  return null
}

createServer((request, response) => {
  respond(request).then(
    (body) => response.writeHead(body === null ? 404 : 200).end(body),
    (error: unknown) => response.writeHead(503).end(`${String(error)}\n`),
  )
}).listen(Number(STORE_PORT), '127.0.0.1')

await store.run()
