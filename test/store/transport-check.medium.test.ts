/** The library's direct check of a transport, which `murmur contract` runs as its rule `transport`. */
import { expect, test } from '@jest/globals'
import { setImmediate as nextTick } from 'node:timers/promises'
import { ReplicatedStore } from '../../src/store/replicated-store.ts'
import { checkTransport } from '../../src/store/transport-check.ts'
import { MemoryStorage } from './memory-storage.ts'

type Send = (message: string) => Promise<string>

const MIB = 2 ** 20
const CHUNK_BYTES = 65_536
/** It is not running, like a store during the check. */
const store = new ReplicatedStore({
  ...{ keyspace: 'shop', address: 'self', storage: new MemoryStorage() },
  send: () => Promise.reject(new Error('unused')),
})
const handle: Send = (message) => store.handle(message)
const check = (send: Send): Promise<void> => checkTransport('self', (_, message) => send(message))

const rejectBeyond =
  (bytes: number): Send =>
  (message) =>
    Buffer.byteLength(message) > bytes ? Promise.reject(new Error('status 413')) : handle(message)

function decodeInChunks(message: string): string {
  const bytes = Buffer.from(message)
  return `${String(bytes.subarray(0, CHUNK_BYTES))}${String(bytes.subarray(CHUNK_BYTES))}`
}

let sharedBuffer = ''
const MISTAKES: Readonly<Record<string, Send>> = {
  'decodes each chunk of a request by itself': (message) => handle(decodeInChunks(message)),
  'decodes each chunk of a reply by itself': (message) => handle(message).then(decodeInChunks),
  'takes only 1 MiB': rejectBeyond(MIB),
  'cuts a long request': (message) => handle(message.slice(0, 2 * MIB)),
  'cuts a long reply': async (message) => (await handle(message)).slice(0, CHUNK_BYTES),
  'takes UTF-8 for Latin-1 on the receiving store': async (message) =>
    Buffer.from(await handle(Buffer.from(message).toString('latin1')), 'latin1').toString(),
  'shares a buffer between calls': async (message) => {
    sharedBuffer = message
    await nextTick()
    return handle(sharedBuffer)
  },
}

test('the check passes a transport that rejects only what exceeds the required size', async () => {
  await expect(check(rejectBeyond(1.5 * MIB))).resolves.toBeUndefined()
})

test.each(Object.entries(MISTAKES))('the check fails a transport that %s', async (_, send) => {
  await expect(check(send)).rejects.toMatchObject({ name: 'Error' })
})
