/**
 * Tests restoring a node's persisted gossip state. Valid state round-trips, and corruption is
 * reported with the affected key, without throwing.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { at } from '../../src/base/assert.js'
import { NUMBER_LIMIT } from '../../src/gossip/wire/claim.js'
import {
  keys,
  nodeBytes,
  numberBytes,
  rememberedBytes,
  restore,
} from '../../src/gossip/table/durable.js'
import { states } from '../../src/gossip/precedence.js'
import { sample } from '../soak.js'
import { count, identity } from './arbitrary.js'
import { node } from './fixture.js'

const { hostId } = node(0)

function stored(...entries: [string, Uint8Array][]): Map<string, Uint8Array> {
  return new Map([
    [keys.node, nodeBytes('test', hostId)],
    [keys.generation, numberBytes(1_700_000_000)],
    [keys.seen, numberBytes(1_700_000_000_123)],
    ...entries,
  ])
}

const member = fc.record({
  identity,
  state: fc.constantFrom(...states),
  incarnation: count,
  since: count,
})

test('persisted members and counters are restored unchanged', () => {
  const members = fc.uniqueArray(member, { selector: (one) => one.identity.hostId, maxLength: 6 })
  fc.assert(
    fc.property(members, (list) => {
      const entries = list.map((one): [string, Uint8Array] => [
        keys.member(one.identity.hostId),
        rememberedBytes(one, one.since),
      ])
      const restored = {
        hostId,
        generation: 1_700_000_000,
        outrun: 0,
        seen: 1_700_000_000_123,
        members: list,
      }
      expect(restore(stored(...entries), 'test')).toEqual({ kind: 'restored', restored })
    }),
  )
})

test('a negative timestamp from a wrong clock is stored as 0', () => {
  const one = { identity: node(1), state: 'left', incarnation: 0 } as const
  const entry: [string, Uint8Array] = [keys.member(node(1).hostId), rememberedBytes(one, -5.5)]
  expect(restore(stored(entry), 'test')).toMatchObject({ restored: { members: [{ since: 0 }] } })
})

describe('detecting an empty store', () => {
  test('a store without keys is fresh', () => {
    expect(restore(new Map(), 'test')).toEqual({ kind: 'fresh' })
  })

  test('a store that lacks only the node key is corrupt', () => {
    const lost = stored()
    lost.delete(keys.node)
    expect(restore(lost, 'test')).toEqual({ kind: 'damaged', key: keys.node })
  })

  test('a store with only the node key is restored with zero counters', () => {
    const begun = new Map([[keys.node, nodeBytes('test', hostId)]])
    const restored = { hostId, generation: 0, outrun: 0, seen: 0, members: [] }
    expect(restore(begun, 'test')).toEqual({ kind: 'restored', restored })
  })
})

test("a store of another cluster is reported with that cluster's name", () => {
  expect(restore(stored(), 'prod')).toEqual({ kind: 'foreign', cluster: 'test' })
})

test('a store written in a newer format is reported as newer, whatever else it contains', () => {
  const newer = stored([keys.node, Uint8Array.of(2, 0xff, 0xff)])
  expect(restore(newer, 'test')).toEqual({ kind: 'newer', format: 2 })
})

describe('restoring a corrupt store', () => {
  const one = { identity: node(1), state: 'left', incarnation: 3 } as const
  const key = keys.member(node(1).hostId)
  const whole = stored([key, rememberedBytes(one, 1_700_000_000_000)])
  const anyKey = fc.constantFrom(...whole.keys())

  test('reports the key of a truncated value', () => {
    for (const [name, bytes] of whole) {
      for (let size = 0; size < bytes.length; size++) {
        const cut = new Map([...whole, [name, bytes.slice(0, size)]])
        expect(restore(cut, 'test')).toEqual({ kind: 'damaged', key: name })
      }
    }
  })

  test('reports the key of a value with trailing bytes', () => {
    for (const [name, bytes] of whole) {
      const longer = new Map([...whole, [name, Uint8Array.of(...bytes, 0)]])
      expect(restore(longer, 'test')).toEqual({ kind: 'damaged', key: name })
    }
  })

  test('never throws on random bytes or flipped bits, and never restores out-of-range numbers', () => {
    const junk = fc.uint8Array({ maxLength: 80 })
    fc.assert(
      fc.property(anyKey, junk, fc.nat(), fc.boolean(), (name, random, place, flip) => {
        const bytes = Uint8Array.from(whole.get(name) ?? [])
        const index = place % bytes.length
        bytes[index] = at(bytes, index) ^ (1 << (place % 8))
        const found = restore(new Map([...whole, [name, flip ? bytes : random]]), 'test')
        if (found.kind === 'damaged') expect(found.key).toBe(name)
        if (found.kind !== 'restored') return
        const numbers = [found.restored.generation, found.restored.seen]
        for (const { incarnation, since } of found.restored.members)
          numbers.push(incarnation, since)
        expect(numbers.every((number) => number < NUMBER_LIMIT)).toBe(true)
      }),
      { numRuns: sample(1000, 200) },
    )
  })

  test("reports a member stored under another member's key", () => {
    const other = keys.member(node(2).hostId)
    const mixed = stored([other, rememberedBytes(one, 0)])
    expect(restore(mixed, 'test')).toEqual({ kind: 'damaged', key: other })
  })

  test.each([
    [keys.generation, numberBytes(NUMBER_LIMIT)],
    [keys.seen, numberBytes(Number.MAX_SAFE_INTEGER)],
    [key, rememberedBytes({ ...one, incarnation: NUMBER_LIMIT }, 0)],
  ])('reports %s if its number is out of range', (name, bytes) => {
    const beyond = new Map([...whole, [name, bytes]])
    expect(restore(beyond, 'test')).toEqual({ kind: 'damaged', key: name })
  })
})
