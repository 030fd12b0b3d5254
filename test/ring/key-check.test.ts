/**
 * Tests the warning about a key of the wrong type. It is emitted once per process, so each call
 * runs in a new realm, which has no `process` object, like a browser.
 */
import { beforeAll, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { Script } from 'node:vm'

const SOURCE = `
  import { hashRing, Placement, simpleStrategy, tokenOf } from './src/entry/ring.ts'
  import { computeKeyToken } from './src/store/token-intervals.ts'
  import { computeShard } from './src/features/sharding/agent/shard-assignment.ts'
  const ring = hashRing(['a'])
  const functions = {
    tokenOf,
    findKey: (key) => ring.findKey(key),
    ownerOfKey: (key) => ring.ownerOfKey(key),
    replicasOfKey: (key) => new Placement(ring, simpleStrategy(1)).replicasOfKey(key),
    computeKeyToken,
    computeShard: (key) => computeShard(key, 64),
  }
  results.push(...keys.map(functions[name]))`
const NAMES = [
  ...['tokenOf', 'findKey', 'ownerOfKey', 'replicasOfKey'],
  ...['computeKeyToken', 'computeShard'],
]

let script: Script
beforeAll(async () => {
  const stdin = { contents: SOURCE, resolveDir: '.' }
  const { outputFiles } = await build({ stdin, bundle: true, write: false })
  script = new Script(outputFiles[0]?.text ?? '')
})

function call(name: string, ...keys: unknown[]) {
  const results: unknown[] = []
  const warnings: string[] = []
  const console = { warn: (text: string) => warnings.push(text) }
  script.runInNewContext({ name, keys, results, console })
  return { results, warnings }
}

test.each(NAMES)('%s warns once about keys that are neither strings nor bytes', (name) => {
  for (const key of [17, { id: 17 }, ['user', '17'], new ArrayBuffer(4)])
    expect(call(name, key, key).warnings).toHaveLength(1)
  expect(call(name, '', 'user:17', Buffer.from('a'), new Uint8Array(3)).warnings).toEqual([])
})

test('a numeric key keeps the token 0 that released versions gave it', () => {
  expect(call('tokenOf', 17).results).toEqual([{ hi: 0, lo: 0 }])
})
