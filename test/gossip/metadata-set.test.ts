/**
 * Tests Scuttlebutt-style dissemination of node metadata. An owner makes random changes, and a
 * receiver gets deltas reordered, duplicated or not at all. The receiver never has a gap below its
 * version, and one repair brings it up to date.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import type { MetadataUpdate } from '../../src/gossip/wire/member-update.js'
import { Counters } from '../../src/gossip/counters.js'
import {
  findMetadataEntry,
  metadataUpdatesAfter,
  NO_METADATA,
  metadataSize,
  withMetadataEntry,
  type MetadataSet,
} from '../../src/gossip/wire/metadata-set.js'
import { NodeMetadata } from '../../src/gossip/dissemination/node-metadata.js'
import { NO_MEMBER, SELF, type MemberTable } from '../../src/gossip/table/members.js'
import { Outbox } from '../../src/gossip/outbox.js'
import { RumorQueue } from '../../src/gossip/dissemination/rumors.js'
import { sample } from '../soak.js'
import { drainEvents, createTestIdentity, createMemberTable } from './fixture.js'

const QUOTA_BYTES = 1024
const OWNER = 1

interface Receiver {
  readonly members: MemberTable
  readonly keeper: NodeMetadata
  readonly outbox: Outbox
  readonly counters: Counters
}

function createReceiver(quota = QUOTA_BYTES): Receiver {
  const [members, outbox, counters] = [createMemberTable(3), new Outbox(), new Counters()]
  const parts = { members, outbox, counters, rumors: new RumorQueue(4) }
  return { members, outbox, counters, keeper: new NodeMetadata(quota, quota, parts) }
}

function deliver(to: Receiver, claims: readonly MetadataUpdate[]): void {
  for (const claim of claims) to.keeper.handleEntry(claim, 2, false, 0)
}

const change = fc.record({
  key: fc.constantFrom('a', 'b', 'c', 'd'),
  value: fc.option(fc.uint8Array({ maxLength: 8 })),
})

/** Returns the owner's metadata before the first change and after each change. */
function buildHistory(
  changes: readonly { key: string; value: Uint8Array | null }[],
): MetadataSet[] {
  let facts = NO_METADATA
  return [
    NO_METADATA,
    ...changes.map(
      ({ key, value }, i) => (facts = withMetadataEntry(facts, { key, value, version: i + 1 })),
    ),
  ]
}

const about = createTestIdentity(OWNER).tag

describe('metadata deltas', () => {
  const delivery = fc.record({ at: fc.nat(), from: fc.nat(), skip: fc.nat(6), take: fc.nat(6) })

  test('leave no gap when delivered partially in any order, and one repair converges', () => {
    const run = fc.record({
      changes: fc.array(change, { minLength: 1, maxLength: 15 }),
      tellings: fc.array(delivery, { maxLength: 20 }),
    })
    fc.assert(
      fc.property(run, ({ changes, tellings: deliveries }) => {
        const history = buildHistory(changes)
        const newest = history[history.length - 1] ?? NO_METADATA
        const receiver = createReceiver()
        for (const { at, from, skip, take } of deliveries) {
          const facts = history[at % history.length] ?? NO_METADATA
          const delta = metadataUpdatesAfter(about, facts, from % history.length)
          deliver(receiver, delta.slice(skip, skip + take))
          expectNoGap(receiver, newest)
        }
        deliver(
          receiver,
          metadataUpdatesAfter(about, newest, receiver.members.metadataVersion(OWNER)),
        )
        expect(receiver.members.metadataVersion(OWNER)).toBe(changes.length)
        expect(receiver.members.metadata(OWNER)).toEqual(newest)
      }),
      { numRuns: sample(500, 100) },
    )
  })

  /** Asserts that the receiver has every current entry up to the version it claims. */
  function expectNoGap({ members }: Receiver, newest: MetadataSet): void {
    const known = members.metadataVersion(OWNER)
    for (const fact of newest) {
      if (fact.version <= known)
        expect(findMetadataEntry(members.metadata(OWNER), fact.key)).toEqual(fact)
    }
  }

  test('name their preceding version, so a receiver that lacks it pulls the missing entries', () => {
    const history = buildHistory(['a', 'b', 'a', 'c'].map((key) => ({ key, value: null })))
    expect(metadataUpdatesAfter(about, history[4] ?? NO_METADATA, 2)).toMatchObject([
      { key: 'a', previousVersion: 2, version: 3 },
      { key: 'c', previousVersion: 3, version: 4 },
    ])
    const receiver = createReceiver()
    deliver(receiver, metadataUpdatesAfter(about, history[4] ?? NO_METADATA, 3))
    expect(receiver.members.metadataVersion(OWNER)).toBe(0)
    expect(receiver.keeper.takeDueFetches(100)).toEqual(
      new Map([[2, [{ about, afterVersion: 0 }]]]),
    )
  })

  test("are accepted even if stale entries temporarily put the receiver over the owner's quota", () => {
    const big = (key: string, size: number) => ({ key, value: new Uint8Array(size) })
    const history = buildHistory([
      big('a', 500),
      big('b', 300),
      big('a', 1),
      big('c', 600),
      big('a', 2),
    ])
    const newest = history[5] ?? NO_METADATA
    expect(history.every((facts) => metadataSize(facts) <= QUOTA_BYTES)).toBe(true)
    const receiver = createReceiver()
    deliver(receiver, metadataUpdatesAfter(about, history[2] ?? NO_METADATA, 0))
    deliver(receiver, metadataUpdatesAfter(about, newest, 2))
    expect(receiver.members.metadata(OWNER)).toEqual(newest)
  })

  test('that far exceed the quota are rejected and counted', () => {
    const receiver = createReceiver()
    for (let version = 1; version <= 100; version++) {
      const claim = { about, previousVersion: version - 1, version, key: `k${version}` }
      deliver(receiver, [{ kind: 'metadata', ...claim, value: new Uint8Array(100) }])
    }
    expect(metadataSize(receiver.members.metadata(OWNER))).toBeLessThanOrEqual(4 * QUOTA_BYTES)
    expect(receiver.counters.get('facts.overquota')).toBeGreaterThan(0)
  })
})

describe('received metadata', () => {
  test('is ignored for unknown members, departed members and the local node', () => {
    const receiver = createReceiver()
    receiver.members.set(OWNER, 'left', 0, 0)
    const claim = {
      kind: 'metadata',
      previousVersion: 0,
      version: 1,
      key: 'a',
      value: null,
    } as const
    deliver(receiver, [
      { ...claim, about: 99 },
      { ...claim, about: receiver.members.instanceId(SELF) },
      { ...claim, about },
    ])
    expect([
      receiver.members.metadataVersion(SELF),
      receiver.members.metadataVersion(OWNER),
    ]).toEqual([0, 0])
  })

  test('that only announces a newer version is pulled shortly after, in one batch per sender', () => {
    const receiver = createReceiver()
    receiver.keeper.handleVersionNotice({ kind: 'version', about, version: 3 }, 2, 10)
    receiver.keeper.handleVersionNotice(
      { kind: 'version', about: createTestIdentity(2).tag, version: 1 },
      2,
      30,
    )
    receiver.keeper.handleVersionNotice(
      { kind: 'version', about: createTestIdentity(2).tag, version: 0 },
      1,
      30,
    )
    receiver.keeper.handleVersionNotice({ kind: 'version', about, version: 3 }, NO_MEMBER, 30)
    expect(receiver.keeper.wakeAt).toBe(60)
    expect(receiver.keeper.takeDueFetches(59).size).toBe(0)
    const wants = [
      { about, afterVersion: 0 },
      { about: createTestIdentity(2).tag, afterVersion: 0 },
    ]
    expect(receiver.keeper.takeDueFetches(60)).toEqual(new Map([[2, wants]]))
    expect(receiver.keeper.takeDueFetches(1000).size).toBe(0)
  })
})

describe('publishing metadata', () => {
  const bytes = Uint8Array.from([1, 2])

  test('increments the version for each change, but not for a no-op', () => {
    const { keeper, members, outbox } = createReceiver()
    keeper.publish('a', bytes)
    keeper.publish('a', Uint8Array.from(bytes))
    keeper.publish('b', bytes)
    keeper.publish('a', null)
    keeper.publish('a', null)
    keeper.publish('c', null)
    expect(members.metadataVersion(SELF)).toBe(3)
    expect(members.metadata(SELF).map(({ key, version }) => [key, version])).toEqual([
      ['b', 2],
      ['a', 3],
    ])
    expect(drainEvents(outbox).map(({ kind }) => kind)).toEqual(Array(3).fill('member.facts'))
  })

  test.each([
    ['an empty key', '', bytes, 'a metadata key must have 1 to 64 bytes, not 0'],
    ['a long key', 'ä'.repeat(33), bytes, 'a metadata key must have 1 to 64 bytes, not 66'],
    ['a large value', 'a', new Uint8Array(32769), 'at most 32768 bytes, not 32769'],
    ['more than the quota', 'a', new Uint8Array(1008), 'would take 1025 bytes; its quota is 1024'],
  ])('rejects %s with a reason', (_, key, value, reason) => {
    const { keeper, members, outbox } = createReceiver()
    keeper.publish(key, value)
    expect(drainEvents(outbox)).toMatchObject([
      { kind: 'command.refused', command: 'publish', reason: expect.stringContaining(reason) },
    ])
    expect(members.metadataVersion(SELF)).toBe(0)
  })

  test('counts an entry as its key and value plus 16 bytes', () => {
    expect(metadataSize([{ key: 'ä', version: 1, value: bytes }])).toBe(20)
    const { keeper, members } = createReceiver()
    keeper.publish('a', new Uint8Array(1007))
    expect(members.metadataVersion(SELF)).toBe(1)
  })
})
