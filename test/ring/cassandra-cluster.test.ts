/** Compares tokens, replicas and ownership with values measured on a real Cassandra cluster. */
import { readFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'
import * as v from 'valibot'
import { assertDefined } from '../../src/base/assert.ts'
import { getOwnership } from '../../src/ring/ownership.ts'
import { Placement } from '../../src/ring/placement.ts'
import { parseReplication } from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'
import { formatToken, tokenOf } from '../../src/ring/token.ts'
import { token } from './arbitrary.ts'

const text = v.string()
const Keyspace = v.object({
  strategy: v.picklist(['SimpleStrategy', 'NetworkTopologyStrategy']),
  rf: v.record(text, v.number()),
  owns: v.record(text, text),
  ranges: v.array(text),
})
const Measured = v.object({
  nodes: v.array(v.object({ id: text, dc: text, rack: text, tokens: v.array(text) })),
  keyspaces: v.array(Keyspace),
  keys: v.array(v.object({ type: text, key: text, hex: text, token: text, replicas: text })),
})

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8')
const { nodes, keyspaces, keys } = v.parse(
  Measured,
  JSON.parse(read('./vectors/cassandra-cluster.json')),
)
const ring = Ring.of(nodes.map((node) => ({ ...node, tokens: node.tokens.map(token) })))

function createPlacement({ strategy, rf }: v.InferOutput<typeof Keyspace>): Placement {
  const parsed = parseReplication(strategy, rf)
  if (parsed.kind === 'refused') throw new Error(JSON.stringify(parsed.problems))
  return new Placement(ring, parsed.replication)
}

test.each(keyspaces)("replicas and ownership equal Cassandra's at $rf", (keyspace) => {
  const placement = createPlacement(keyspace)
  const ranges = Array.from({ length: ring.size }, (_, i) => placement.replicasAt(i))
  const names = ranges.map((replicas) => replicas.map(({ id }) => id).sort())
  expect(names.map((each) => each.join(' '))).toEqual(keyspace.ranges)
  const { effective } = getOwnership(placement)
  const owns = ring.members.map(({ id }, i) => [id, ((effective[i] ?? 0) * 100).toFixed(1)])
  expect(Object.fromEntries(owns)).toEqual(keyspace.owns)
})

test("keys of six CQL types have Cassandra's token, and its replicas in its order", () => {
  const placement = createPlacement(assertDefined(keyspaces[0], 'the first keyspace'))
  const computed = keys.map((row) => {
    const position = tokenOf(Buffer.from(row.hex, 'hex'))
    const replicas = placement.replicasOf(position).map(({ id }) => id)
    return { ...row, token: formatToken(position), replicas: replicas.join(' ') }
  })
  expect(computed).toEqual(keys)
  expect(new Set(keys.map(({ type }) => type)).size).toBe(6)
})

/** Encodes a key by the rules in docs/coming-from.md. */
function encodeKey(type: string, key: string): string {
  const toHex = (value: string | number, bytes: number): string =>
    BigInt.asUintN(8 * bytes, BigInt(value))
      .toString(16)
      .padStart(2 * bytes, '0')
  if (type === 'text') return Buffer.from(key).toString('hex')
  if (type === 'int' || type === 'bigint') return toHex(key, type === 'int' ? 4 : 8)
  if (type === 'uuid' || type === 'blob') return key.replace(/^0x|-/g, '')
  const [first = '', second = ''] = key.replace(/[(') ]/g, '').split(/[:,]/)
  const columns = [encodeKey('text', first), encodeKey('int', second)]
  return columns.map((hex) => `${toHex(hex.length / 2, 2)}${hex}00`).join('')
}

test("the manual's examples of keys that are not text are encoded as Cassandra encodes keys", () => {
  const rows = read('../../docs/coming-from.md').matchAll(/^\| (.+?) \| (.+?) \| `([\da-f]+)` \|/gm)
  const examples = [...rows].map(([, type = '', key = '', hex]) => ({ type, key, hex }))
  expect(examples).toHaveLength(5)
  for (const { type, key, hex } of [...keys, ...examples]) expect(encodeKey(type, key)).toBe(hex)
})
