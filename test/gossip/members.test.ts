/**
 * Checks the member table against a naive model. After any operations its digests, counts and
 * indexes equal a full recomputation, and tables with equal content have equal digests.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { scramble } from '../../src/base/random.js'
import { computeInstanceId } from '../../src/gossip/identity.js'
import {
  MemberTable,
  NO_MEMBER,
  SELF,
  encodeStateVersion,
  type KnownMember,
  type MemberIndex,
} from '../../src/gossip/table/members.js'
import { isGone, isPresent, MEMBER_STATES } from '../../src/gossip/precedence.js'
import { sample } from '../soak.js'
import { createTestIdentity, createMemberTable } from './fixture.js'

const state = fc.constantFrom(...MEMBER_STATES)
const who = fc.nat(11)
const small = fc.nat(3)

const step = fc.oneof(
  fc.record({ kind: fc.constant('add'), who, generation: small, state, incarnation: small }),
  fc.record({ kind: fc.constant('renew'), who, generation: small, state, incarnation: small }),
  fc.record({ kind: fc.constant('set'), who, state, incarnation: small }),
  fc.record({ kind: fc.constant('facts'), who, version: fc.nat(5) }),
  fc.record({ kind: fc.constantFrom('drop', 'retire'), who }),
)
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never

function applyStep(members: MemberTable, one: Step): void {
  const row = members.indexOfHost(createTestIdentity(one.who).hostId)
  if (one.kind === 'add') {
    const added = members.add({ ...one, identity: createInstance(one) }, 0)
    expect(added === NO_MEMBER).toBe(row !== NO_MEMBER)
    return
  }
  if (row === NO_MEMBER) return
  if (one.kind === 'renew')
    members.replaceGeneration(row, { ...one, identity: createInstance(one) }, 0)
  else if (one.kind === 'set') members.set(row, one.state, one.incarnation, 0)
  else if (one.kind === 'facts') members.setMetadata(row, [], one.version)
  else if (!isGone(members.state(row))) return
  else if (one.kind === 'drop') members.drop(row)
  else members.retire(row)
}

function createInstance({ who: number, generation }: { who: number; generation: number }) {
  return createTestIdentity(number, { generation: 1000 + generation })
}

function listIndexes(members: MemberTable): MemberIndex[] {
  return Array.from({ length: members.end }, (_, row) => row).filter((row) => members.has(row))
}

/** Reference implementation of a member's contribution to the digest. */
function computeMemberHash(members: MemberTable, row: MemberIndex): number {
  if (members.isRetired(row)) return 0
  const { tag } = members.identity(row)
  const place = scramble(tag % 4294967296, Math.floor(tag / 4294967296))
  const version = isGone(members.state(row)) ? 0 : members.metadataVersion(row)
  return scramble(
    scramble(place, encodeStateVersion(members.state(row), members.incarnation(row))),
    version,
  )
}

function recomputeBuckets(members: MemberTable, fold: number): number[] {
  const sums = Array.from({ length: fold }, () => 0)
  for (const row of listIndexes(members)) {
    const bucket = (computeInstanceId(members.identity(row).hostId, 0) % 256) % fold
    sums[bucket] = ((sums[bucket] ?? 0) + computeMemberHash(members, row)) >>> 0
  }
  return sums
}

const sum = (list: readonly number[]): number => list.reduce((all, one) => (all + one) >>> 0, 0)

test('after any operations, all digests, counts and indexes match a recomputation', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const members = new MemberTable()
      for (const one of steps) applyStep(members, one)
      const rows = listIndexes(members)
      expect(members.size).toBe(rows.length)
      expect(members.digest).toBe(sum(recomputeBuckets(members, 1)))
      expect([...members.buckets]).toEqual(recomputeBuckets(members, 256))
      for (const fold of [1, 4, 64]) {
        expect(members.foldBucketHashes(fold)).toEqual(recomputeBuckets(members, fold))
        expect(sum(members.foldBucketHashes(fold))).toBe(members.digest)
      }
      for (const one of MEMBER_STATES) {
        expect(members.count(one)).toBe(rows.filter((row) => members.state(row) === one).length)
      }
      expect(members.present).toBe(rows.filter((row) => isPresent(members.state(row))).length)
      for (const row of rows) {
        expect(members.indexOfInstance(members.instanceId(row))).toBe(row)
        expect(members.indexOfHost(members.identity(row).hostId)).toBe(row)
      }
    }),
    { numRuns: sample(200, 80) },
  )
})

test('tables with the same members have the same digest and buckets, in any insertion order', () => {
  const order = fc.shuffledSubarray([0, 1, 2, 3, 4, 5, 6, 7, 8, 9], { minLength: 10 })
  fc.assert(
    fc.property(order, (numbers) => {
      const members = new MemberTable()
      for (const number of numbers) {
        members.add(
          { identity: createTestIdentity(number), state: 'suspect', incarnation: 9 },
          number,
        )
      }
      for (const row of listIndexes(members)) members.set(row, 'alive', 0, 5)
      expect(members.digest).toBe(createMemberTable(10).digest)
      expect(members.foldBucketHashes(8)).toEqual(createMemberTable(10).foldBucketHashes(8))
    }),
  )
})

describe('the table digest', () => {
  test('treats suspect as alive, and reflects every other difference', () => {
    const digests = new Set<number>()
    const digestAfter = (change: (members: MemberTable) => void): number => {
      const members = createMemberTable(3)
      change(members)
      digests.add(members.digest)
      return members.digest
    }
    const plain = digestAfter(() => undefined)
    expect(digestAfter((members) => members.set(1, 'suspect', 0, 0))).toBe(plain)
    digestAfter((members) => members.set(1, 'alive', 1, 0))
    digestAfter((members) => members.set(1, 'down', 0, 0))
    digestAfter((members) => members.set(1, 'down', 1, 0))
    digestAfter((members) => members.set(1, 'left', 0, 0))
    digestAfter((members) => members.set(1, 'removed', 0, 0))
    digestAfter((members) => members.set(1, 'replaced', 0, 0))
    digestAfter((members) => members.setMetadata(1, [], 1))
    digestAfter((members) =>
      members.replaceGeneration(
        1,
        { identity: createTestIdentity(1, { generation: 2 }), state: 'alive', incarnation: 0 },
        0,
      ),
    )
    expect(digests.size).toBe(9)
  })

  test('ignores the incarnation and metadata of departed members', () => {
    const [one, other] = [createMemberTable(3), createMemberTable(3)]
    one.setMetadata(2, [], 7)
    one.set(2, 'left', 5, 0)
    other.set(2, 'left', 0, 0)
    expect(one.digest).toBe(other.digest)
  })

  test('excludes a retired tombstone, so it is equal whether or not the tombstone was dropped', () => {
    const [kept, dropped] = [createMemberTable(3), createMemberTable(3)]
    for (const members of [kept, dropped]) members.set(2, 'left', 0, 0)
    kept.retire(2)
    dropped.drop(2)
    expect(kept.digest).toBe(createMemberTable(2).digest)
    expect(dropped.digest).toBe(kept.digest)
    expect([kept.isRetired(1), kept.isRetired(2)]).toEqual([false, true])
  })
})

describe('a member slot', () => {
  test('is reused after a drop, with no state from the previous member', () => {
    const members = createMemberTable(4)
    members.set(2, 'left', 3, 9)
    members.setMetadata(2, [{ key: 'a', version: 1, value: null }], 1)
    members.recordAgreement(2)
    members.drop(2)
    expect([members.has(2), members.size, members.end]).toEqual([false, 3, 4])
    const row = members.add({ identity: createTestIdentity(7), state: 'alive', incarnation: 0 }, 11)
    expect(row).toBe(2)
    expect([
      members.metadataVersion(2),
      members.metadata(2),
      members.lastAgreedRevision(2),
    ]).toEqual([0, [], -1])
    expect([members.since(2), members.indexOfHost(createTestIdentity(2).hostId)]).toEqual([
      11,
      NO_MEMBER,
    ])
  })

  test('can be dropped only if it is a tombstone', () => {
    const members = createMemberTable(2)
    expect(() => members.drop(1)).toThrow('only tombstones')
    members.set(1, 'down', 0, 0)
    expect(() => members.drop(1)).toThrow('only tombstones')
  })

  test('accepts a new generation only for the same host ID, and clears its metadata', () => {
    const members = createMemberTable(2)
    members.setMetadata(1, [{ key: 'a', version: 4, value: null }], 4)
    const identity = createTestIdentity(1, { generation: 1001 })
    const next: KnownMember = { identity, state: 'alive', incarnation: 0 }
    members.replaceGeneration(1, next, 5)
    expect([members.metadataVersion(1), members.metadata(1)]).toEqual([0, []])
    expect(members.indexOfInstance(createTestIdentity(1).tag)).toBe(NO_MEMBER)
    expect(() => members.replaceGeneration(SELF, next, 5)).toThrow('same host ID')
  })

  test('records the time of its last state change, which can be backdated', () => {
    const members = createMemberTable(2)
    members.set(1, 'alive', 3, 10)
    expect(members.since(1)).toBe(0)
    members.set(1, 'down', 3, 20)
    expect(members.since(1)).toBe(20)
    members.backdate(1, 15)
    expect(members.since(1)).toBe(15)
  })
})

test("a peer's acknowledged revision falls behind after any change to the digest", () => {
  const members = createMemberTable(4)
  members.recordAgreement(1)
  expect(members.lastAgreedRevision(1)).toBe(-1) // not tracked without tombstones
  members.set(3, 'left', 0, 0)
  members.recordAgreement(1)
  expect(members.lastAgreedRevision(1)).toBe(members.revision)
  members.set(2, 'suspect', 0, 0)
  expect(members.lastAgreedRevision(1)).toBe(members.revision)
  members.set(2, 'down', 0, 0)
  expect(members.lastAgreedRevision(1)).toBeLessThan(members.revision)
})

test("once enabled, the change log records each member's state before and after", () => {
  const members = createMemberTable(2)
  members.set(1, 'suspect', 0, 1)
  expect(members.takeChanges()).toEqual([])
  members.keepChanges()
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const rows = new Map(listIndexes(members).map((row) => [row, snapshotMember(members, row)]))
      for (const one of steps) applyStep(members, one)
      for (const { row, before, after } of members.takeChanges()) {
        expect(before).toEqual(rows.get(row) ?? null)
        if (after === null) rows.delete(row)
        else rows.set(row, after)
      }
      const now = listIndexes(members).map((row) => [row, snapshotMember(members, row)] as const)
      expect(rows).toEqual(new Map(now))
    }),
  )
})

function snapshotMember(members: MemberTable, row: MemberIndex) {
  return { ...members.member(row), version: members.metadataVersion(row) }
}

test('incarnations and versions above 32 bits are exact, and are cleared when the slot is reused', () => {
  const members = createMemberTable(3)
  for (const large of [2 ** 32 - 2, 2 ** 32 - 1, 2 ** 32, 2 ** 48 - 1]) {
    members.set(1, 'alive', large, 0)
    members.setMetadata(1, [], large)
    expect([members.incarnation(1), members.metadataVersion(1)]).toEqual([large, large])
    expect([members.incarnation(2), members.metadataVersion(2)]).toEqual([0, 0])
  }
  members.set(1, 'left', 0, 0)
  members.drop(1)
  const row = members.add({ identity: createTestIdentity(7), state: 'alive', incarnation: 0 }, 0)
  expect([row, members.incarnation(row), members.metadataVersion(row)]).toEqual([1, 0, 0])
})

test('a copied table has the same content, with its local node at index 0', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const original = createMemberTable(5)
      for (const one of steps) applyStep(original, one)
      fc.pre(original.has(SELF)) // a node never drops itself
      const own = listIndexes(original).at(-1) ?? SELF
      const copy = new MemberTable()
      copy.add(original.member(own), 0)
      copy.copyFrom(original)
      expect(copy.identity(SELF)).toBe(original.identity(own))
      expect([copy.digest, copy.size, copy.present]).toEqual([
        original.digest,
        original.size,
        original.present,
      ])
      expect(copy.foldBucketHashes(64)).toEqual(original.foldBucketHashes(64))
      for (const row of listIndexes(original)) {
        const found = copy.indexOfInstance(original.instanceId(row))
        expect(copy.indexOfHost(original.identity(row).hostId)).toBe(found)
        expect(snapshotMember(copy, found)).toEqual(snapshotMember(original, row))
        expect(copy.since(found)).toBe(original.since(row))
        expect(copy.isRetired(found)).toBe(original.isRetired(row))
      }
    }),
  )
})

test('a copied table and its original can be modified independently', () => {
  const some = fc.array(step, { maxLength: 20 })
  fc.assert(
    fc.property(some, some, some, (before, inOne, inOther) => {
      const [original, alone] = [createMemberTable(5), createMemberTable(5)]
      for (const table of [original, alone]) for (const one of before) applyStep(table, one)
      fc.pre(original.has(SELF))
      const [copy, apart] = [cloneTable(original), cloneTable(alone)]
      for (const one of inOne) applyStep(copy, one)
      for (const one of inOther) applyStep(original, one)
      for (const one of inOne) applyStep(apart, one)
      const fresh = createMemberTable(5)
      for (const one of [...before, ...inOther]) applyStep(fresh, one)
      expect(snapshotTable(copy)).toEqual(snapshotTable(apart))
      expect(snapshotTable(original)).toEqual(snapshotTable(fresh))
    }),
  )
})

/** Copies a table for the same local node. */
function cloneTable(original: MemberTable): MemberTable {
  const copy = new MemberTable()
  copy.add(original.member(SELF), 0)
  copy.copyFrom(original)
  return copy
}

function snapshotTable(members: MemberTable): unknown {
  return {
    digest: members.digest,
    rows: listIndexes(members).map((row) => [
      members.instanceId(row),
      snapshotMember(members, row),
      members.since(row),
      members.indexOfInstance(members.instanceId(row)),
    ]),
  }
}
