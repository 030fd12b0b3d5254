/**
 * Tests the size limit of the ring record: a bootstrap or change that would exceed it is rejected
 * with advice.
 */
import { describe, expect, test } from '@jest/globals'
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import { BOOTSTRAP_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { RingEvidence } from '../../src/cluster/changes/paxos/ring-evidence.ts'
import { RingBootstrap } from '../../src/cluster/changes/paxos/bootstrap.ts'
import { isProposalWithinLimit } from '../../src/cluster/changes/wire/message.ts'
import { createChangeRequest } from '../../src/cluster/change-request.ts'
import { collectAcksWithinLimit } from '../../src/cluster/changes/streaming/acks.ts'
import { Peers, type GossipMembers } from '../../src/cluster/changes/state/peers.ts'
import { isWorthRebalancing } from '../../src/cluster/changes/rules/auto-rebalance.ts'
import { joiningAt } from '../../src/cluster/record/member-address.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { MAX_BANNED_NODES } from '../../src/cluster/plan/move-effects.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import type { RecordMember, RingRecord } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { compareTokens } from '../../src/ring/token.ts'
import { encodeBootstrapOffer } from '../../src/cluster/changes/wire/ring-metadata.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import { VoterHighWaterMarks } from '../../src/cluster/changes/stale-disks/high-water-marks.ts'
import { createIdentity, type Identity } from '../../src/gossip/identity.ts'
import {
  applyChanges,
  createAllAcks,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  planOutcome,
  withKeyspace,
} from './fixture.ts'

const NODE_COUNT = 610
/** The advice to start nodes with fewer tokens. */
const fewerTokensAdvice = [{ parts: expect.arrayContaining([{ setting: 'tokens' }]) }]

function nodeName(index: number): string {
  return `n${index + 1}`
}

/** Sets up the bootstrap on n1, with all expected nodes alive. */
function setUpBootstrap(tokens: number) {
  const identities = new Map<string, Identity>()
  const restart = (count: number): void => {
    for (let index = 0; index < NODE_COUNT; index++) {
      const joiner = createJoiningNode(nodeName(index))
      const identityFields = { generation: count, tokenCount: count, tokenDigest: 0 }
      identities.set(joiner.hostId, createIdentity({ ...joiner, ...identityFields }))
    }
  }
  restart(tokens)
  const membership: GossipMembers = {
    member: (hostId) => {
      const identity = identities.get(hostId)
      return identity && { identity, state: 'alive', since: 0 }
    },
    state: () => 'alive',
    getMetadata: () => [
      {
        key: BOOTSTRAP_METADATA_KEY,
        version: 1,
        value: encodeBootstrapOffer({ expect: NODE_COUNT, features: MAX_FEATURE_LEVEL }),
      },
    ],
    untilForgotten: new MemberLifetime<string>(),
    presentMembers: () => identities.values(),
  }
  const outbox = new RingOutbox()
  const peers = new Peers(membership, new VoterHighWaterMarks(outbox, []))
  for (const hostId of identities.keys()) peers.refreshPeer(hostId)
  const timings = { debounce: 100, timeout: 1000 }
  const restored = { value: null, rejected: [], attempt: 0 }
  const evidence = new RingEvidence(hostIdFor('n1'), { outbox, peers })
  const bootstrap = new RingBootstrap(
    hostIdFor('n1'),
    { outbox, peers, evidence },
    timings,
    NODE_COUNT,
    restored,
  )
  return { founding: bootstrap, outbox, restart }
}

test('a bootstrap of 610 nodes with 1,024 tokens each is rejected, and starts once they use fewer', () => {
  const { founding, outbox, restart } = setUpBootstrap(1024)
  for (const now of [0, 100, 5000]) founding.tick(now)
  const reason = { code: 'record.full-for-tokens', nodes: NODE_COUNT, tokens: NODE_COUNT * 1024 }
  const event = {
    kind: 'ring.refused',
    wish: 'found',
    reason: founding.obstacle?.why,
    steps: fewerTokensAdvice,
  }
  expect(outbox.drain()).toMatchObject([{ kind: 'event', event }])
  expect(founding.obstacle).toMatchObject({ kind: 'refused', reason, steps: fewerTokensAdvice })
  expect(founding.force({ kind: 'found' })).toEqual(founding.obstacle)
  restart(1)
  for (const now of [6000, 6100]) founding.tick(now)
  expect(founding.obstacle).toBeUndefined()
  expect(outbox.drain().filter(({ kind }) => kind === 'send')).toHaveLength(NODE_COUNT)
})

/** Fills 4 MB with settings, so that a ring that is quick to plan reaches the size limit. */
function withPadding(record: RingRecord): EncodedRecord {
  const config = Array.from({ length: 999 }, (_, i) => {
    return { name: `app.${String(i).padStart(3, '0')}`, value: 'x'.repeat(3990) }
  })
  const padded = { ...record, features: MAX_FEATURE_LEVEL, config }
  const members = record.members.map((member) => ({ ...member, features: MAX_FEATURE_LEVEL }))
  return assertDefined(encodeRecord({ ...padded, members }), 'a record that fits')
}

/**
 * 120 nodes with 1,024 tokens each. Ownership is even, except that the first node is 20% off its
 * fair share.
 */
function createFullRing(): EncodedRecord {
  const { record } = bootstrapRing(...Array.from({ length: 120 }, (_, index) => nodeName(index)))
  const step = 2 ** 32 / (120 * 1024)
  const members = record.members.map((member, index) => {
    const from = index === 0 ? 0.6 : index
    const tokens = Array.from({ length: 1024 }, (_, i) => {
      return { hi: Math.floor((i * 120 + from) * step) - 2 ** 31, lo: 0 }
    })
    return { ...member, tokens }
  })
  return withPadding({ ...record, members })
}

test('a nearly full ring rejects a joining node with 1,024 tokens and accepts one with 16', () => {
  const full = createFullRing()
  const join = (tokens: number) =>
    planOutcome(full, { kind: 'join', who: createJoiningNode('n121', tokens, MAX_FEATURE_LEVEL) })
  const reason = { code: 'record.full-for-tokens', nodes: 121, tokens: 121 * 1024 }
  expect(join(1024)).toMatchObject({ kind: 'refused', reason, steps: fewerTokensAdvice })
  expect(join(16).kind).toBe('done')
})

test('a nearly full ring can be rebalanced only while it has no keyspace', () => {
  const empty = createFullRing()
  const rebalance = { kind: 'rebalance', bar: 1150 } as const
  expect(planOutcome(empty, rebalance).kind).toBe('done')
  expect(isWorthRebalancing(empty.record)).toBe(true)
  const full = withKeyspace(empty)
  const reason = { code: 'record.full-for-rebalance' }
  expect(planOutcome(full, rebalance)).toMatchObject({
    kind: 'refused',
    reason,
    steps: fewerTokensAdvice,
  })
  expect(isWorthRebalancing(full.record)).toBe(false)
})

/** Returns ban entries for `count` departed nodes, at consecutive epochs from 2. */
function createBans(count: number): RingRecord['banned'] {
  return Array.from({ length: count }, (_, i) => {
    return {
      hostId: hostIdFor(nodeName(i + 100_000)),
      name: 'web',
      as: 'left',
      epoch: i + 2,
    } as const
  })
}

function createRingWith(overrides: Partial<RingRecord>): EncodedRecord {
  const { record, digest } = bootstrapRing('n1', 'n2', 'n3')
  const chained = { epoch: 30_000, parent: digest, clusterId: digest }
  return assertDefined(encodeRecord({ ...record, ...chained, ...overrides }), 'a record that fits')
}

describe('after very many nodes have left', () => {
  const leave = { kind: 'leave', hostId: hostIdFor('n3'), force: false } as const

  test('the ban list is pruned to the latest entries', () => {
    const full = createRingWith({ banned: createBans(20_000) })
    const left = finishLeave(applyChanges(full, [leave]))
    expect(left.record.banned).toHaveLength(MAX_BANNED_NODES)
    expect(left.record.banned).toContainEqual(expect.objectContaining({ hostId: hostIdFor('n3') }))
    expect(Math.min(...left.record.banned.map(({ epoch }) => epoch))).toBe(
      20_003 - MAX_BANNED_NODES,
    )
    expect(left.bytes.length).toBeLessThan(full.bytes.length / 10)
  })

  /** With locks enabled, a leave takes a second record even without data. */
  function finishLeave(started: EncodedRecord): EncodedRecord {
    return started.record.moves.length === 0
      ? started
      : applyChanges(started, [], createAllAcks(started))
  }
})

test.each([1024, 1025])(
  'a removal of %i nodes is accepted only within the limit of 1,024 hosts',
  (count) => {
    const hostIds = Array.from({ length: count }, (_, i) => hostIdFor(nodeName(i + 10_000)))
    const removal = {
      kind: 'remove',
      hostIds: [hostIdFor('n2'), ...hostIds.slice(1)],
      loseData: false,
    } as const
    const outcome = planOutcome(bootstrapRing('n1', 'n2', 'n3'), removal)
    if (count === 1024) expect(outcome.kind).toBe('done')
    else
      expect(outcome).toMatchObject({
        reason: { code: 'request.too-large' },
        next: expect.stringContaining('1024'),
      })
  },
)

/** Creates a ring of `count` nodes with 16 tokens each and a keyspace at RF 2. */
function createLargeRing(count: number): EncodedRecord {
  const features = MAX_FEATURE_LEVEL
  const random = Random.from(1)
  const members = Array.from({ length: count }, (_, i): RecordMember => {
    const tokens = Array.from({ length: 16 }, () => ({ hi: random.bits() | 0, lo: random.bits() }))
    const named = {
      hostId: hostIdFor(nodeName(i + 10_000)),
      name: nodeName(i + 10_000),
      dc: 'dc1',
      rack: `r${i % 9}`,
    }
    const address = `10.1.${i >> 8}.${i & 255}:7946`
    return {
      ...named,
      ...joiningAt(address),
      weight: 1000,
      state: 'normal',
      features,
      tokens: tokens.sort(compareTokens),
    }
  })
  const keyspaces = [{ name: 'shop', replication: networkTopologyStrategy({ dc1: 2 }), born: 1 }]
  return createRingWith({ features, members, keyspaces })
}

test('a change starts only if the record and all its acknowledgements fit into one message', () => {
  const alter = {
    kind: 'alter',
    name: 'shop',
    replication: networkTopologyStrategy({ dc1: 3 }),
  } as const
  const outcome = planOutcome(withPadding(createLargeRing(4600).record), alter)
  expect(outcome).toMatchObject({
    reason: { code: 'record.full-for-acks', nodes: 4600 },
  })
  const started = applyChanges(withPadding(createLargeRing(1000).record), [alter])
  const acks = createAllAcks(started)
  const next = applyChanges(started, [], acks)
  expect(isProposalWithinLimit(next.bytes, { ...acks, requests: [] })).toBe(true)
})

test('a change whose acknowledgements no longer fit can still be cancelled', () => {
  const alter = {
    kind: 'alter',
    name: 'shop',
    replication: networkTopologyStrategy({ dc1: 3 }),
  } as const
  const started = withPadding(applyChanges(createLargeRing(4600), [alter]).record)
  const { epoch, clusterId, moves } = started.record
  const [move] = moves
  const outcome = {
    ring: { clusterId },
    appliedEpoch: epoch,
    streamedMoves: moves.map(({ id }) => id),
  }
  const peers = {
    get: () => outcome,
    getStreamedMoves: () => outcome.streamedMoves,
  } as unknown as Peers
  const localAcks = {
    hostId: hostIdFor('n10000'),
    clusterId,
    epoch,
    streamedMoves: outcome.streamedMoves,
  }
  const { acks, omittedMoves } = collectAcksWithinLimit(started, peers, localAcks)
  expect(omittedMoves).toEqual([move])
  const cancel = { kind: 'cancel', move: move?.id ?? '' } as const
  const next = applyChanges(started, [cancel], acks)
  expect(next.record.moves).toEqual([])
  const requests = [createChangeRequest(hostIdFor('n10000'), epoch, 0, cancel)]
  expect(isProposalWithinLimit(next.bytes, { ...acks, requests })).toBe(true)
  expect(isProposalWithinLimit(next.bytes, { ...createAllAcks(started), requests })).toBe(false)
})
