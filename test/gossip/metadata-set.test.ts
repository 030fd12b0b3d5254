/**
 * Tests Scuttlebutt-style dissemination of node metadata. An owner makes random changes, and a
 * receiver gets deltas reordered, duplicated or not at all. The receiver never has a gap below its
 * version, and one repair brings it up to date.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import type { MetadataUpdate } from '../../src/gossip/wire/member-update.ts'
import { Counters } from '../../src/gossip/counters.ts'
import {
  findMetadataEntry,
  metadataUpdatesAfter,
  NO_METADATA,
  metadataSize,
  withMetadataEntry,
  type MetadataSet,
} from '../../src/gossip/wire/metadata-set.ts'
import { InformingBudget } from '../../src/gossip/dissemination/informing-budget.ts'
import { MetadataFetches } from '../../src/gossip/dissemination/metadata-fetches.ts'
import { NodeMetadata } from '../../src/gossip/dissemination/node-metadata.ts'
import { NO_MEMBER, SELF, type MemberTable } from '../../src/gossip/table/members.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import { RumorQueue } from '../../src/gossip/dissemination/rumors.ts'
import { sample } from '../harness/soak.ts'
import { drainEvents, createTestIdentity, createMemberTable } from './fixture.ts'

const QUOTA_BYTES = 1024
const OWNER = 1

interface Receiver {
  readonly members: MemberTable
  readonly nodeMetadata: NodeMetadata
  readonly fetches: MetadataFetches
  readonly outbox: Outbox
  readonly counters: Counters
}

function createReceiver(quota = QUOTA_BYTES): Receiver {
  const members = createMemberTable(3)
  const outbox = new Outbox()
  const counters = new Counters()
  const deps = {
    members,
    outbox,
    counters,
    fetches: new MetadataFetches(members),
    rumors: new RumorQueue(4),
    informingBudget: new InformingBudget({ members, clocks: { timeAt: (now) => now } }),
  }
  return { ...deps, nodeMetadata: new NodeMetadata(quota, quota, deps) }
}

function deliver(to: Receiver, updates: readonly MetadataUpdate[]): void {
  for (const update of updates) to.nodeMetadata.handleEntry(update, 2, false, 0)
}

const change = fc.record({
  key: fc.constantFrom('a', 'b', 'c', 'd'),
  value: fc.option(fc.uint8Array({ maxLength: 8 })),
})

/** Returns the owner's metadata before the first change and after each change. */
function buildHistory(
  changes: readonly { key: string; value: Uint8Array | null }[],
): MetadataSet[] {
  let metadata = NO_METADATA
  return [
    NO_METADATA,
    ...changes.map(
      ({ key, value }, i) =>
        (metadata = withMetadataEntry(metadata, { key, value, version: i + 1 })),
    ),
  ]
}

const ownerId = createTestIdentity(OWNER).tag

describe('metadata deltas', () => {
  const delivery = fc.record({ at: fc.nat(), from: fc.nat(), skip: fc.nat(6), take: fc.nat(6) })

  test('leave no gap when delivered partially in any order, and one repair converges', async () => {
    const run = fc.record({
      changes: fc.array(change, { minLength: 1, maxLength: 15 }),
      deliveries: fc.array(delivery, { maxLength: 20 }),
    })
    await fc.assert(
      fc.property(run, ({ changes, deliveries }) => {
        const history = buildHistory(changes)
        const newest = history[history.length - 1] ?? NO_METADATA
        const receiver = createReceiver()
        for (const { at, from, skip, take } of deliveries) {
          const metadata = history[at % history.length] ?? NO_METADATA
          const delta = metadataUpdatesAfter(ownerId, metadata, from % history.length)
          deliver(receiver, delta.slice(skip, skip + take))
          expectNoGap(receiver, newest)
        }
        deliver(
          receiver,
          metadataUpdatesAfter(ownerId, newest, receiver.members.metadataVersion(OWNER)),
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
    for (const entry of newest) {
      if (entry.version <= known)
        expect(findMetadataEntry(members.metadata(OWNER), entry.key)).toEqual(entry)
    }
  }

  test('name their preceding version, so a receiver that lacks it pulls the missing entries', () => {
    const history = buildHistory(['a', 'b', 'a', 'c'].map((key) => ({ key, value: null })))
    expect(metadataUpdatesAfter(ownerId, history[4] ?? NO_METADATA, 2)).toMatchObject([
      { key: 'a', previousVersion: 2, version: 3 },
      { key: 'c', previousVersion: 3, version: 4 },
    ])
    const receiver = createReceiver()
    deliver(receiver, metadataUpdatesAfter(ownerId, history[4] ?? NO_METADATA, 3))
    expect(receiver.members.metadataVersion(OWNER)).toBe(0)
    expect(receiver.fetches.takeDue(100, () => 0)).toEqual({
      from: 2,
      requests: [{ about: ownerId, afterVersion: 0 }],
    })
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
    expect(history.every((metadata) => metadataSize(metadata) <= QUOTA_BYTES)).toBe(true)
    const receiver = createReceiver()
    deliver(receiver, metadataUpdatesAfter(ownerId, history[2] ?? NO_METADATA, 0))
    deliver(receiver, metadataUpdatesAfter(ownerId, newest, 2))
    expect(receiver.members.metadata(OWNER)).toEqual(newest)
  })

  test('that far exceed the quota are rejected and counted', () => {
    const receiver = createReceiver()
    for (let version = 1; version <= 100; version++) {
      const update = { about: ownerId, previousVersion: version - 1, version, key: `k${version}` }
      deliver(receiver, [{ kind: 'metadata', ...update, value: new Uint8Array(100) }])
    }
    expect(metadataSize(receiver.members.metadata(OWNER))).toBeLessThanOrEqual(4 * QUOTA_BYTES)
    expect(receiver.counters.get('facts.overquota')).toBeGreaterThan(0)
  })
})

describe('received metadata', () => {
  test('is ignored for unknown members, departed members and the local node', () => {
    const receiver = createReceiver()
    receiver.members.set(OWNER, 'left', 0, 0)
    const update = {
      kind: 'metadata',
      previousVersion: 0,
      version: 1,
      key: 'a',
      value: null,
    } as const
    deliver(receiver, [
      { ...update, about: 99 },
      { ...update, about: receiver.members.instanceId(SELF) },
      { ...update, about: ownerId },
    ])
    expect([
      receiver.members.metadataVersion(SELF),
      receiver.members.metadataVersion(OWNER),
    ]).toEqual([0, 0])
  })

  test('that only announces a newer version is pulled shortly after, in one batch', () => {
    const receiver = createReceiver()
    receiver.nodeMetadata.handleVersionNotice(
      { kind: 'version', about: ownerId, version: 3 },
      2,
      10,
    )
    receiver.nodeMetadata.handleVersionNotice(
      { kind: 'version', about: createTestIdentity(2).tag, version: 1 },
      2,
      30,
    )
    receiver.nodeMetadata.handleVersionNotice(
      { kind: 'version', about: createTestIdentity(2).tag, version: 0 },
      1,
      30,
    )
    receiver.nodeMetadata.handleVersionNotice(
      { kind: 'version', about: ownerId, version: 3 },
      NO_MEMBER,
      30,
    )
    expect(receiver.fetches.wakeAt).toBe(60)
    expect(receiver.fetches.takeDue(59, () => 0)).toBeUndefined()
    const requests = [
      { about: ownerId, afterVersion: 0 },
      { about: createTestIdentity(2).tag, afterVersion: 0 },
    ]
    expect(receiver.fetches.takeDue(60, () => 0)).toEqual({ from: 2, requests })
    expect(receiver.fetches.takeDue(1000, () => 0)).toBeUndefined()
  })

  test('is fetched from one member at a time, and from a second only if the first lacked it', () => {
    const members = createMemberTable(4)
    const fetches = new MetadataFetches(members)
    const request = (owner: number) => ({ about: members.instanceId(owner), afterVersion: 0 })
    for (const owner of [1, 2, 3]) fetches.add({ ...request(owner), version: 1 }, owner, 0)
    expect(fetches.takeDue(50, () => 700)).toEqual({ from: 1, requests: [1, 2, 3].map(request) })
    fetches.add({ ...request(1), version: 1 }, 3, 100)
    expect(fetches.wakeAt).toBe(750)
    for (const owner of [1, 2]) members.setMetadata(owner, NO_METADATA, 1)
    expect(fetches.takeDue(750, () => 700)).toEqual({ from: 3, requests: [request(3)] })
    expect(fetches.wakeAt).toBe(Infinity)
  })
})

describe('publishing metadata', () => {
  const bytes = Uint8Array.from([1, 2])

  test('increments the version for each change, but not for a no-op', () => {
    const { nodeMetadata, members, outbox } = createReceiver()
    nodeMetadata.publish('a', bytes, 0)
    nodeMetadata.publish('a', Uint8Array.from(bytes), 0)
    nodeMetadata.publish('b', bytes, 0)
    nodeMetadata.publish('a', null, 0)
    nodeMetadata.publish('a', null, 0)
    nodeMetadata.publish('c', null, 0)
    expect(members.metadataVersion(SELF)).toBe(3)
    expect(members.metadata(SELF).map(({ key, version }) => [key, version])).toEqual([
      ['b', 2],
      ['a', 3],
    ])
    expect(drainEvents(outbox).map(({ kind }) => kind)).toEqual(Array(3).fill('member.facts'))
  })

  test.each([
    {
      input: 'an empty key',
      key: '',
      value: bytes,
      reason: 'a metadata key must have 1 to 64 bytes, not 0',
    },
    {
      input: 'a long key',
      key: 'ä'.repeat(33),
      value: bytes,
      reason: 'a metadata key must have 1 to 64 bytes, not 66',
    },
    {
      input: 'a large value',
      key: 'a',
      value: new Uint8Array(32769),
      reason: 'at most 32768 bytes, not 32769',
    },
    {
      input: 'more than the quota',
      key: 'a',
      value: new Uint8Array(1008),
      reason: 'would take 1025 bytes; its quota is 1024',
    },
  ])('rejects $input with a reason', ({ key, value, reason }) => {
    const { nodeMetadata, members, outbox } = createReceiver()
    nodeMetadata.publish(key, value, 0)
    expect(drainEvents(outbox)).toMatchObject([
      { kind: 'command.refused', command: 'publish', reason: expect.stringContaining(reason) },
    ])
    expect(members.metadataVersion(SELF)).toBe(0)
  })

  test('counts an entry as its key and value plus 16 bytes', () => {
    expect(metadataSize([{ key: 'ä', version: 1, value: bytes }])).toBe(20)
    const { nodeMetadata, members } = createReceiver()
    nodeMetadata.publish('a', new Uint8Array(1007), 0)
    expect(members.metadataVersion(SELF)).toBe(1)
  })
})
