/**
 * Checks the member table against a naive model. After any operations its digests, counts and
 * indexes equal a full recomputation, and tables with equal content have equal digests.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { scramble } from '../../src/base/random.ts'
import { computeInstanceId } from '../../src/gossip/identity.ts'
import {
  MemberTable,
  NO_MEMBER,
  SELF,
  encodeStateVersion,
  type KnownMember,
  type MemberIndex,
} from '../../src/gossip/table/members.ts'
import { isGone, isPresent, MEMBER_STATES } from '../../src/gossip/precedence.ts'
import { sample } from '../harness/soak.ts'
import { createTestIdentity, createMemberTable } from './fixture.ts'

const state = fc.constantFrom(...MEMBER_STATES)
const number = fc.nat(11)
const small = fc.nat(3)

const step = fc.oneof(
  fc.record({ kind: fc.constant('add'), number, generation: small, state, incarnation: small }),
  fc.record({ kind: fc.constant('renew'), number, generation: small, state, incarnation: small }),
  fc.record({ kind: fc.constant('set'), number, state, incarnation: small }),
  fc.record({ kind: fc.constant('metadata'), number, version: fc.nat(5) }),
  fc.record({ kind: fc.constantFrom('drop', 'retire'), number }),
)
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never

function applyStep(members: MemberTable, one: Step): void {
  const index = members.indexOfHost(createTestIdentity(one.number).hostId)
  if (one.kind === 'add') {
    const added = members.add({ ...one, identity: createInstance(one) }, 0)
    expect(added === NO_MEMBER).toBe(index !== NO_MEMBER)
    return
  }
  if (index === NO_MEMBER) return
  if (one.kind === 'renew')
    members.replaceGeneration(index, { ...one, identity: createInstance(one) }, 0)
  else if (one.kind === 'set') members.set(index, one.state, one.incarnation, 0)
  else if (one.kind === 'metadata') members.setMetadata(index, [], one.version)
  else if (!isGone(members.state(index))) return
  else if (one.kind === 'drop') members.drop(index)
  else members.retire(index)
}

function createInstance({ number, generation }: { number: number; generation: number }) {
  return createTestIdentity(number, { generation: 1000 + generation })
}

function listIndexes(members: MemberTable): MemberIndex[] {
  return Array.from({ length: members.end }, (_, index) => index).filter((index) =>
    members.has(index),
  )
}

/** Reference implementation of a member's contribution to the digest. */
function computeMemberHash(members: MemberTable, index: MemberIndex): number {
  if (members.isRetired(index)) return 0
  const { tag } = members.identity(index)
  const instanceHash = scramble(tag % 4294967296, Math.floor(tag / 4294967296))
  const version = isGone(members.state(index)) ? 0 : members.metadataVersion(index)
  return scramble(
    scramble(instanceHash, encodeStateVersion(members.state(index), members.incarnation(index))),
    version,
  )
}

function recomputeBuckets(members: MemberTable, bucketCount: number): number[] {
  const sums = Array.from({ length: bucketCount }, () => 0)
  for (const index of listIndexes(members)) {
    const bucket = (computeInstanceId(members.identity(index).hostId, 0) % 256) % bucketCount
    sums[bucket] = ((sums[bucket] ?? 0) + computeMemberHash(members, index)) >>> 0
  }
  return sums
}

const sum = (list: readonly number[]): number => list.reduce((all, one) => (all + one) >>> 0, 0)

test('after any operations, all digests, counts and indexes match a recomputation', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const members = new MemberTable()
      for (const one of steps) applyStep(members, one)
      const indexes = listIndexes(members)
      expect(members.size).toBe(indexes.length)
      expect(members.digest).toBe(sum(recomputeBuckets(members, 1)))
      expect([...members.buckets]).toEqual(recomputeBuckets(members, 256))
      for (const bucketCount of [1, 4, 64]) {
        expect(members.foldBucketHashes(bucketCount)).toEqual(
          recomputeBuckets(members, bucketCount),
        )
        expect(sum(members.foldBucketHashes(bucketCount))).toBe(members.digest)
      }
      for (const one of MEMBER_STATES) {
        expect(members.count(one)).toBe(
          indexes.filter((index) => members.state(index) === one).length,
        )
      }
      expect(members.present).toBe(
        indexes.filter((index) => isPresent(members.state(index))).length,
      )
      for (const index of indexes) {
        expect(members.indexOfInstance(members.instanceId(index))).toBe(index)
        expect(members.indexOfHost(members.identity(index).hostId)).toBe(index)
      }
    }),
    { numRuns: sample(200, 80) },
  )
})

test('tables with the same members have the same digest and buckets, in any insertion order', async () => {
  const order = fc.shuffledSubarray([0, 1, 2, 3, 4, 5, 6, 7, 8, 9], { minLength: 10 })
  await fc.assert(
    fc.property(order, (numbers) => {
      const members = new MemberTable()
      for (const number of numbers) {
        members.add(
          { identity: createTestIdentity(number), state: 'suspect', incarnation: 9 },
          number,
        )
      }
      for (const index of listIndexes(members)) members.set(index, 'alive', 0, 5)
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
    const one = createMemberTable(3)
    const other = createMemberTable(3)
    one.setMetadata(2, [], 7)
    one.set(2, 'left', 5, 0)
    other.set(2, 'left', 0, 0)
    expect(one.digest).toBe(other.digest)
  })

  test('excludes a retired tombstone, so it is equal whether or not the tombstone was dropped', () => {
    const kept = createMemberTable(3)
    const dropped = createMemberTable(3)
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
    const index = members.add(
      { identity: createTestIdentity(7), state: 'alive', incarnation: 0 },
      11,
    )
    expect(index).toBe(2)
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

test("once enabled, the change log records each member's state before and after", async () => {
  const members = createMemberTable(2)
  members.set(1, 'suspect', 0, 1)
  expect(members.takeChanges()).toEqual([])
  members.keepChanges()
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const model = new Map(
        listIndexes(members).map((index) => [index, snapshotMember(members, index)]),
      )
      for (const one of steps) applyStep(members, one)
      for (const { row: index, before, after } of members.takeChanges()) {
        expect(before).toEqual(model.get(index) ?? null)
        if (after === null) model.delete(index)
        else model.set(index, after)
      }
      const actual = listIndexes(members).map(
        (index) => [index, snapshotMember(members, index)] as const,
      )
      expect(model).toEqual(new Map(actual))
    }),
  )
})

function snapshotMember(members: MemberTable, index: MemberIndex) {
  return { ...members.member(index), version: members.metadataVersion(index) }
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
  const index = members.add({ identity: createTestIdentity(7), state: 'alive', incarnation: 0 }, 0)
  expect([index, members.incarnation(index), members.metadataVersion(index)]).toEqual([1, 0, 0])
})

test('a copied table has the same content, with its local node at index 0', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const original = createMemberTable(5)
      for (const one of steps) applyStep(original, one)
      fc.pre(original.has(SELF)) // a node never drops itself
      const localIndex = listIndexes(original).at(-1) ?? SELF
      const copy = new MemberTable()
      copy.add(original.member(localIndex), 0)
      copy.copyFrom(original)
      expect(copy.identity(SELF)).toBe(original.identity(localIndex))
      expect([copy.digest, copy.size, copy.present]).toEqual([
        original.digest,
        original.size,
        original.present,
      ])
      expect(copy.foldBucketHashes(64)).toEqual(original.foldBucketHashes(64))
      for (const index of listIndexes(original)) {
        const found = copy.indexOfInstance(original.instanceId(index))
        expect(copy.indexOfHost(original.identity(index).hostId)).toBe(found)
        expect(snapshotMember(copy, found)).toEqual(snapshotMember(original, index))
        expect(copy.since(found)).toBe(original.since(index))
        expect(copy.isRetired(found)).toBe(original.isRetired(index))
      }
    }),
  )
})

test.each([0, 1, 2])('a table that member %d copies knows the gossip-only members', (local) => {
  const identities = [0, 1, 2, 3].map((each) =>
    createTestIdentity(each, { tokenCount: 0, tokenDigest: 0 }),
  )
  const original = new MemberTable()
  for (const identity of identities) original.add({ identity, state: 'alive', incarnation: 0 }, 0)
  original.set(3, 'down', 0, 0)
  const copy = new MemberTable()
  copy.add(original.member(local), 0)
  copy.copyFrom(original)
  expect(identities.map(({ address }) => copy.indexOfGossipOnlyAt(address))).toEqual(
    identities.map(({ hostId }, each) =>
      each === local || each === 3 ? NO_MEMBER : copy.indexOfHost(hostId),
    ),
  )
  expect(copy.pastInstanceCount).toBe(1)
})

test('a copied table and its original can be modified independently', async () => {
  const steps = fc.array(step, { maxLength: 20 })
  await fc.assert(
    fc.property(steps, steps, steps, (before, copySteps, originalSteps) => {
      const original = createMemberTable(5)
      const twin = createMemberTable(5)
      for (const table of [original, twin]) for (const one of before) applyStep(table, one)
      fc.pre(original.has(SELF))
      const copy = cloneTable(original)
      const twinCopy = cloneTable(twin)
      for (const one of copySteps) applyStep(copy, one)
      for (const one of originalSteps) applyStep(original, one)
      for (const one of copySteps) applyStep(twinCopy, one)
      const fresh = createMemberTable(5)
      for (const one of [...before, ...originalSteps]) applyStep(fresh, one)
      expect(snapshotTable(copy)).toEqual(snapshotTable(twinCopy))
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
    rows: listIndexes(members).map((index) => [
      members.instanceId(index),
      snapshotMember(members, index),
      members.since(index),
      members.indexOfInstance(members.instanceId(index)),
    ]),
  }
}
