/**
 * A store for `murmur contract`, changed by the variant that its argument names. It needs less CPU
 * time than the example: it indexes its rows by token, and its log survives a kill but not a power loss.
 */
import { appendFileSync, readFileSync, truncateSync } from 'node:fs'
import { createServer, request as httpRequest, type IncomingMessage } from 'node:http'
import { deserialize, serialize } from 'node:v8'
import { assertDefined } from '../../../src/base/assert.ts'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import { Client } from '../../../src/client/client.ts'
import { ReplicatedStore } from '../../../src/store/replicated-store.ts'
import type { RowStorage, StoreRow, StoreTransport } from '../../../src/store/row-storage.ts'
import {
  OTHER_VARIANTS,
  PLANTED_MISTAKES,
  STORAGE_MISTAKES,
  type StoreVariant,
} from './variants.ts'

const { MURMUR_API, STORE_KEYSPACE = '', STORE_PORT, STORE_DIR = '', STORE_SECRET } = process.env
const name = process.argv[2] ?? ''
const variant: StoreVariant = assertDefined(
  { ...PLANTED_MISTAKES, ...STORAGE_MISTAKES, ...OTHER_VARIANTS }[name],
  name,
)
// Those checks would find most mistakes first, and leave the rules for all other stores untested.
if (!['storage', 'transport'].includes(PLANTED_MISTAKES[name]?.rule ?? ''))
  delete process.env['STORE_CHECK_FILE']

type Change = readonly ['merge' | 'delete', string, readonly StoreRow[]]
const keyspaces = new Map<string, Map<bigint, StoreRow[]>>()
const getTable = (keyspace: string) => getOrCompute(keyspaces, keyspace, () => new Map())
const log = `${STORE_DIR}/changes.log`

function apply([kind, keyspace, rows]: Change): void {
  const table = getTable(keyspace)
  for (const row of rows) {
    const stored = table.get(row.token) ?? []
    const version = stored.find(({ key }) => key === row.key)?.version ?? ''
    const others = stored.filter(({ key }) => key !== row.key)
    if (kind === 'merge' && row.version > version) table.set(row.token, [...others, row])
    if (kind === 'delete' && row.version === version) table.set(row.token, others)
  }
}

function commit(...change: Change): void {
  appendFileSync(log, `${serialize(change).toString('base64')}\n`)
  apply(change)
}

const logText = readFileSync(log, { encoding: 'latin1', flag: 'a+' })
truncateSync(log, logText.lastIndexOf('\n') + 1)
for (const line of logText.split('\n').slice(0, -1))
  apply(deserialize(Buffer.from(line, 'base64')) as Change)

const correct: RowStorage = {
  scan(keyspace, { first, last }, limit) {
    const table = getTable(keyspace)
    return (first === last ? [first] : [...table.keys()])
      .filter((token) => first <= token && token <= last)
      .sort((a, b) => (a < b ? -1 : 1))
      .flatMap((token) => table.get(token) ?? [])
      .slice(0, limit)
  },
  merge: (keyspace, rows) => commit('merge', keyspace, rows),
  delete: (keyspace, rows) => commit('delete', keyspace, rows),
}

let reportedEpoch = 0
// oxlint-disable-next-line typescript/unbound-method -- both are called with their object
const { dataPlaneTasks, reportStoreEpoch } = Client.prototype
Client.prototype.reportStoreEpoch = function (epoch, report) {
  reportedEpoch = epoch
  return reportStoreEpoch.call(this, epoch, report)
}
Client.prototype.dataPlaneTasks = async function* (options) {
  for await (const task of dataPlaneTasks.call(this, options))
    yield task.kind === 'copy' && variant.ranges
      ? { ...task, tasks: variant.ranges(task.tasks, STORE_DIR) }
      : task
}

function readBody(message: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    message.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', reject)
    message.on('end', () => resolve(Buffer.concat(chunks)))
  })
}

const parse = (message: Buffer) => JSON.parse(message.toString()) as Record<string, unknown>

const send: StoreTransport = async (address, message, signal) => {
  const headers = { authorization: `Bearer ${STORE_SECRET}` }
  const reply = await new Promise<Buffer>((resolve, reject) => {
    httpRequest(address, { method: 'POST', headers, signal }, (each) => resolve(readBody(each)))
      .on('error', reject)
      .end(message)
  })
  return variant.reply ? JSON.stringify(variant.reply(parse(reply))) : reply.toString()
}

const store = new ReplicatedStore({
  agent: MURMUR_API,
  keyspace: STORE_KEYSPACE,
  address: `http://127.0.0.1:${STORE_PORT}/peer`,
  storage: { ...correct, ...variant.storage?.(correct) },
  send,
})

async function respond(request: IncomingMessage) {
  const body = await readBody(request)
  if (request.url === '/peer') {
    const changed = variant.request?.(parse(body), reportedEpoch)
    return store.handle(changed ? JSON.stringify(changed) : body.toString())
  }
  const [, keyspace, scope, encodedKey = ''] =
    /^(?:\/keyspaces\/(\w+))?\/(\w+)\/(.*)/.exec(request.url ?? '') ?? []
  const rows = keyspace === undefined ? store : store.keyspace(keyspace)
  const key = decodeURIComponent(encodedKey)
  if (request.method === 'PUT') return rows.put(key, body)
  if (request.method === 'DELETE') return rows.delete(key)
  return scope === 'local' ? rows.getLocal(key) : rows.get(key)
}

createServer((request, response) => {
  respond(request).then(
    (body) => response.writeHead(body === null ? 404 : 200).end(body),
    (error: unknown) => response.writeHead(503).end(String(error)),
  )
}).listen(Number(STORE_PORT), '127.0.0.1')

await store.run()
