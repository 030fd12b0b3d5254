/**
 * Tests that a key of the wrong type is rejected. Each call runs in a new realm, which has its own
 * `Uint8Array` and no `process` object, like a browser's frame.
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

function call(name: string, ...keys: unknown[]): unknown[] {
  const results: unknown[] = []
  script.runInNewContext({ name, keys, results })
  return results
}

test.each(NAMES)('%s throws for keys that are neither strings nor bytes', (name) => {
  for (const key of [17, { id: 17 }, ['user', '17'], new ArrayBuffer(4)])
    expect(() => call(name, key)).toThrow(expect.objectContaining({ name: 'TypeError' }))
  expect(call(name, '', 'user:17', Buffer.from('a'), new Uint8Array(3))).toHaveLength(4)
})
