/**
 * Tests restoring a node's persisted gossip state. Valid state round-trips, and corruption is
 * reported with the affected key, without throwing.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { at } from '../../src/base/assert.ts'
import { WIRE_NUMBER_LIMIT } from '../../src/gossip/wire/member-update.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeNodeHeader,
  encodeStoredNumber,
  encodeStoredMember,
  restoreGossipState,
} from '../../src/gossip/table/persisted-state.ts'
import { MEMBER_STATES } from '../../src/gossip/precedence.ts'
import { sample } from '../harness/soak.ts'
import { count, identity } from './arbitrary.ts'
import { createTestIdentity } from './fixture.ts'

const { hostId } = createTestIdentity(0)

function createStore(...entries: [string, Uint8Array][]): Map<string, Uint8Array> {
  return new Map([
    [GOSSIP_STORAGE_KEYS.node, encodeNodeHeader('test', hostId)],
    [GOSSIP_STORAGE_KEYS.generation, encodeStoredNumber(1_700_000_000)],
    [GOSSIP_STORAGE_KEYS.lastSeenAt, encodeStoredNumber(1_700_000_000_123)],
    ...entries,
  ])
}

const member = fc.record({
  identity,
  state: fc.constantFrom(...MEMBER_STATES),
  incarnation: count,
  since: count,
})

test('persisted members and counters are restored unchanged', async () => {
  const members = fc.uniqueArray(member, {
    selector: (stored) => stored.identity.hostId,
    maxLength: 6,
  })
  await fc.assert(
    fc.property(members, (list) => {
      const entries = list.map((stored): [string, Uint8Array] => [
        GOSSIP_STORAGE_KEYS.member(stored.identity.hostId),
        encodeStoredMember(stored, stored.since),
      ])
      const restored = {
        hostId,
        generation: 1_700_000_000,
        outrun: 0,
        seen: 1_700_000_000_123,
        members: list,
      }
      expect(restoreGossipState(createStore(...entries), 'test')).toEqual({
        kind: 'restored',
        restored,
      })
    }),
  )
})

test('a negative timestamp from a wrong clock is stored as 0', () => {
  const stored = { identity: createTestIdentity(1), state: 'left', incarnation: 0 } as const
  const entry: [string, Uint8Array] = [
    GOSSIP_STORAGE_KEYS.member(createTestIdentity(1).hostId),
    encodeStoredMember(stored, -5.5),
  ]
  expect(restoreGossipState(createStore(entry), 'test')).toMatchObject({
    restored: { members: [{ since: 0 }] },
  })
})

describe('detecting an empty store', () => {
  test('a store without keys is fresh', () => {
    expect(restoreGossipState(new Map(), 'test')).toEqual({ kind: 'fresh' })
  })

  test('a store that lacks only the node key is corrupt', () => {
    const incomplete = createStore()
    incomplete.delete(GOSSIP_STORAGE_KEYS.node)
    expect(restoreGossipState(incomplete, 'test')).toEqual({
      kind: 'damaged',
      key: GOSSIP_STORAGE_KEYS.node,
    })
  })

  test('a store with only the node key is restored with zero counters', () => {
    const minimal = new Map([[GOSSIP_STORAGE_KEYS.node, encodeNodeHeader('test', hostId)]])
    const restored = { hostId, generation: 0, outrun: 0, seen: 0, members: [] }
    expect(restoreGossipState(minimal, 'test')).toEqual({ kind: 'restored', restored })
  })
})

test("a store of another cluster is reported with that cluster's name", () => {
  expect(restoreGossipState(createStore(), 'prod')).toEqual({ kind: 'foreign', cluster: 'test' })
})

test('a store written in a newer format is reported as newer, whatever else it contains', () => {
  const newer = createStore([GOSSIP_STORAGE_KEYS.node, Uint8Array.of(2, 0xff, 0xff)])
  expect(restoreGossipState(newer, 'test')).toEqual({ kind: 'newer', format: 2 })
})

describe('restoring a corrupt store', () => {
  const stored = { identity: createTestIdentity(1), state: 'left', incarnation: 3 } as const
  const key = GOSSIP_STORAGE_KEYS.member(createTestIdentity(1).hostId)
  const intact = createStore([key, encodeStoredMember(stored, 1_700_000_000_000)])
  const anyKey = fc.constantFrom(...intact.keys())

  test('reports the key of a truncated value', () => {
    for (const [name, bytes] of intact) {
      for (let size = 0; size < bytes.length; size++) {
        const truncated = new Map([...intact, [name, bytes.slice(0, size)]])
        expect(restoreGossipState(truncated, 'test')).toEqual({ kind: 'damaged', key: name })
      }
    }
  })

  test('reports the key of a value with trailing bytes', () => {
    for (const [name, bytes] of intact) {
      const longer = new Map([...intact, [name, Uint8Array.of(...bytes, 0)]])
      expect(restoreGossipState(longer, 'test')).toEqual({ kind: 'damaged', key: name })
    }
  })

  test('never throws on random bytes or flipped bits, and never restores out-of-range numbers', async () => {
    const garbage = fc.uint8Array({ maxLength: 80 })
    await fc.assert(
      fc.property(anyKey, garbage, fc.nat(), fc.boolean(), (name, random, position, flip) => {
        const bytes = Uint8Array.from(intact.get(name) ?? [])
        const index = position % bytes.length
        bytes[index] = at(bytes, index) ^ (1 << (position % 8))
        const result = restoreGossipState(
          new Map([...intact, [name, flip ? bytes : random]]),
          'test',
        )
        if (result.kind === 'damaged') expect(result.key).toBe(name)
        if (result.kind !== 'restored') return
        const numbers = [result.restored.generation, result.restored.seen]
        for (const { incarnation, since } of result.restored.members)
          numbers.push(incarnation, since)
        expect(numbers.every((number) => number < WIRE_NUMBER_LIMIT)).toBe(true)
      }),
      { numRuns: sample(1000, 200) },
    )
  })

  test("reports a member stored under another member's key", () => {
    const other = GOSSIP_STORAGE_KEYS.member(createTestIdentity(2).hostId)
    const mixed = createStore([other, encodeStoredMember(stored, 0)])
    expect(restoreGossipState(mixed, 'test')).toEqual({ kind: 'damaged', key: other })
  })

  test.each([
    [GOSSIP_STORAGE_KEYS.generation, encodeStoredNumber(WIRE_NUMBER_LIMIT)],
    [GOSSIP_STORAGE_KEYS.lastSeenAt, encodeStoredNumber(Number.MAX_SAFE_INTEGER)],
    [key, encodeStoredMember({ ...stored, incarnation: WIRE_NUMBER_LIMIT }, 0)],
  ])('reports %s if its number is out of range', (name, bytes) => {
    const outOfRange = new Map([...intact, [name, bytes]])
    expect(restoreGossipState(outOfRange, 'test')).toEqual({ kind: 'damaged', key: name })
  })
})
