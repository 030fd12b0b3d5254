/** Tests that the client sends what a JavaScript caller has passed, or nothing. */
import { expect, test } from '@jest/globals'
import { runInNewContext } from 'node:vm'
import { Client } from '../../src/client/index.ts'

const WRITTEN = { keyspace: 'k', key: 'x', level: 'ONE', stamp: '1.0@a', seen: '1.0', missed: [] }

/** Returns a client, and the path and body of each write that it sends. */
function connect() {
  const sent: string[] = []
  const fetch: typeof globalThis.fetch = async (input, init) => {
    const request = new Request(input, init)
    const { pathname } = new URL(request.url)
    if (pathname !== '/v1/gossip') sent.push(`${pathname} ${await request.text()}`)
    return Response.json(WRITTEN)
  }
  return { client: new Client({ agents: '127.0.0.1:1', fetch }), sent }
}

test.each<[string, unknown]>([
  ['17', 17],
  ['17', 17n],
  ['false', false],
  ['', new Blob([])],
  ['[object Object]', new Blob(['[object Object]'])],
  ['a', Uint8Array.of(97).buffer],
  ['b', new DataView(Uint8Array.of(97, 98).buffer, 1)],
  ['a', runInNewContext('Uint8Array.of(97)')],
  ['a', runInNewContext('Uint8Array.of(97).buffer')],
])('a value is sent as %j (%#)', async (text, value) => {
  const { client, sent } = connect()
  await client.put('k', 7 as never, value as never)
  expect(sent).toEqual([`/v1/kv/k/7 ${text}`])
})

test.each<[unknown]>([
  [undefined],
  [null],
  [{ price: 1 }],
  [[1, 2]],
  [new Date(0)],
  [Promise.resolve('x')],
  [Date],
])('%p is neither a value nor a key', async (given) => {
  const { client, sent } = connect()
  const bad = given as never
  const calls = [
    () => client.put('k', 'x', bad),
    () => client.publish('x', bad),
    () => client.set('x', bad),
    () => client.put('k', bad, 'v'),
    () => client.get('k', bad),
    () => client.delete('k', bad),
    () => client.endpoints('k', bad),
  ]
  for (const call of calls) await expect(call()).rejects.toThrow(TypeError)
  expect(sent).toEqual([])
})

test('a key with a lone surrogate is never sent', async () => {
  const { client, sent } = connect()
  const key = 'caf\ud83d'
  const put: [string, string][] = [
    ['whole\ud83d\ude00', 'v'],
    [key, 'v'],
  ]
  for (const rows of [{ put }, { get: [key] }, { delete: [key] }])
    await expect(client.batch('k', rows)).rejects.toThrow(TypeError)
  await expect(client.endpoints('k', key)).rejects.toThrow(TypeError)
  await expect(client.put('k', key, 'v')).rejects.toMatchObject({ code: 'request.unknown' })
  expect(sent).toEqual([])
})

test.each([['10.0.0.1:7980'], [['10.0.0.1:7980']], [{ agent: '10.0.0.1:7980' }]])(
  'the options %j do not select the agent on this host',
  (options) => expect(() => new Client(options as object)).toThrow(TypeError),
)
