/**
 * fast-check generators for every ring record, change request and ring consensus message that a
 * node can produce.
 */
import * as fc from 'fast-check'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import {
  createChangeRequest,
  type ChangeRequest,
  type JoiningNode,
  type RingChange,
} from '../../src/cluster/change-request.ts'
import type { PlannerInputs } from '../../src/cluster/plan/plan.ts'
import type { RingMessageBody, RingMessage } from '../../src/cluster/changes/wire/message.ts'
import type {
  BannedNode,
  RecordKeyspace,
  LockVoters,
  Move,
  RecordMember,
  RingRecord,
} from '../../src/cluster/record/record.ts'
import { hostIdFromWords, MAX_NAME_BYTES } from '../../src/gossip/identity.ts'
import type { Replication } from '../../src/ring/replication.ts'
import { compareTokens, sameToken, type Token } from '../../src/ring/token.ts'

const uint32 = fc.nat(0xffffffff)
const count = fc.nat(1_000_000)
const time = fc.integer({ min: 1, max: 1_000_000 })
/** A grapheme may take many bytes, and input validation rejects names above the byte limit. */
const name = fc
  .string({ unit: 'grapheme', minLength: 1, maxLength: 8 })
  .filter((text) => encodeUtf8(text).length <= MAX_NAME_BYTES)
const id = fc
  .uint8Array({ minLength: 8, maxLength: 8 })
  .map((bytes) => [...bytes].map((byte) => byte.toString(16).padStart(2, '0')).join(''))
export const digest = fc
  .uint8Array({ minLength: 32, maxLength: 32 })
  .map((bytes) => [...bytes].map((byte) => byte.toString(16).padStart(2, '0')).join(''))
export const hostId = fc
  .tuple(uint32, uint32, uint32, uint32)
  .map((words) => hostIdFromWords(...words))
const address = fc.nat(65535).map((port) => `10.0.0.1:${port}`)

const tokens: fc.Arbitrary<Token[]> = fc
  .array(fc.record({ hi: fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }), lo: uint32 }), {
    maxLength: 4,
  })
  .map((list) => {
    const sorted = [...list].sort(compareTokens)
    return sorted.filter((token, i) => i === 0 || !sameToken(token, sorted[i - 1] ?? token))
  })

function setOf<T>(item: fc.Arbitrary<T>, key: (value: T) => string): fc.Arbitrary<T[]> {
  return fc
    .uniqueArray(item, { maxLength: 4, selector: key })
    .map((list) => [...list].sort((a, b) => (key(a) < key(b) ? -1 : 1)))
}

const hostIds = setOf(hostId, (value) => value)

const member: fc.Arbitrary<RecordMember> = fc.record({
  hostId,
  name,
  address,
  dc: name,
  rack: name,
  weight: fc.integer({ min: 1, max: 10_000 }),
  state: fc.constantFrom('joining', 'normal', 'leaving', 'lost'),
  tokens,
  features: count,
})

const banned: fc.Arbitrary<BannedNode> = fc.record({
  hostId,
  name,
  as: fc.constantFrom('left', 'removed', 'replaced', 'cancelled'),
  epoch: count,
})

const factor = fc.record({ all: fc.nat(9), transient: fc.nat(3) })
const replication: fc.Arbitrary<Replication> = fc.oneof(
  fc.record({ kind: fc.constant('simple'), factor }),
  fc.record({
    kind: fc.constant('network'),
    factors: setOf(fc.tuple(name, factor), ([dc]) => dc).map((list) => new Map(list)),
  }),
)
const keyspace: fc.Arbitrary<RecordKeyspace> = fc.record({ name, replication, born: count })

const move: fc.Arbitrary<Move> = fc.record({
  id,
  kind: fc.constantFrom('join', 'leave', 'remove', 'replace', 'rebalance', 'alter'),
  nodes: hostIds,
  by: fc.oneof(fc.constant(''), hostId),
  tokens: setOf(fc.record({ hostId, tokens }), (holding) => holding.hostId),
  alters: fc.option(keyspace),
  loseData: fc.boolean(),
  stage: fc.constantFrom('prepare', 'read-new', 'back'),
  since: count,
})

const locks: fc.Arbitrary<LockVoters> = fc.record(
  {
    since: count,
    voters: hostIds,
    before: hostIds,
    began: count,
    resets: fc.nat(9),
    floor: time,
    cutoff: time,
  },
  { requiredKeys: ['since', 'voters', 'before', 'began', 'resets'] },
)

export const record: fc.Arbitrary<RingRecord> = fc
  .record({
    epoch: fc.integer({ min: 1, max: 1000 }),
    parent: digest,
    clusterId: digest,
    generation: fc.nat(9),
    attempt: fc.nat(9),
    members: setOf(member, (each) => each.hostId),
    banned: setOf(banned, (each) => each.hostId),
    moves: fc.uniqueArray(move, { maxLength: 3, selector: (each) => each.id }),
    keyspaces: setOf(keyspace, (each) => each.name),
    config: setOf(fc.record({ name, value: name }), (each) => each.name),
    features: fc.oneof(fc.constant(1), count),
    committee: hostIds,
    locks: fc.option(locks),
    settled: fc.array(
      fc.record({ id, epoch: count, outcome: fc.constantFrom('done', 'refused', 'void') }),
      { maxLength: 4 },
    ),
    horizon: count,
    why: fc.array(fc.string({ maxLength: 20 }), { maxLength: 3 }),
  })
  .map((generated) =>
    generated.epoch === 1 ? { ...generated, parent: '', clusterId: '' } : generated,
  )
  .map((generated) =>
    // The format of level 1 has no lock voters.
    generated.features >= 2 ? generated : { ...generated, locks: null },
  )

const joiningNode: fc.Arbitrary<JoiningNode> = fc.record({
  hostId,
  name,
  address,
  dc: name,
  rack: name,
  tokens: fc.integer({ min: 1, max: 1024 }),
  features: count,
})

const ringChange: fc.Arbitrary<RingChange> = fc.oneof(
  fc.record({ kind: fc.constant('join'), who: joiningNode }),
  fc.record({ kind: fc.constant('leave'), hostId, force: fc.boolean() }),
  fc.record({
    kind: fc.constant('remove'),
    hostIds: hostIds.filter((list) => list.length > 0),
    loseData: fc.boolean(),
  }),
  fc.record({ kind: fc.constant('replace'), hostId, by: joiningNode, loseData: fc.boolean() }),
  fc.record({ kind: fc.constant('rebalance'), bar: count }),
  fc.record({ kind: fc.constant('reweight'), hostId, weight: count }),
  fc.record({ kind: fc.constant('cancel'), move: id }),
  fc.record({ kind: fc.constant('create'), name, replication }),
  fc.record({ kind: fc.constant('drop'), name }),
  fc.record({ kind: fc.constant('alter'), name, replication }),
  fc.record({ kind: fc.constant('configure'), name, value: fc.string({ maxLength: 8 }) }),
  fc.record({ kind: fc.constant('upgrade'), features: count }),
  fc.record({ kind: fc.constant('raiseFloor'), time: count }),
  fc.record({ kind: fc.constant('endHolds'), above: count, cutoff: count }),
  fc.record({ kind: fc.constant('understand'), hostId, features: count }),
  fc.record({
    kind: fc.constant('replaceVoters'),
    hostIds: hostIds.filter((list) => list.length > 0),
  }),
)

export const changeRequest: fc.Arbitrary<ChangeRequest> = fc
  .tuple(hostId, count, count, ringChange)
  .map((deps) => createChangeRequest(...deps))

const inputs: fc.Arbitrary<PlannerInputs> = fc.record({
  requests: fc.array(changeRequest, { maxLength: 3 }),
  applied: fc.array(fc.tuple(hostId, count), { maxLength: 3 }),
  streamed: fc.array(fc.tuple(id, hostId), { maxLength: 3 }),
})

const ballot = fc.record({ round: count, proposer: hostId })
const bytes = fc.uint8Array({ maxLength: 40 })
const accepted = fc.option(fc.record({ ballot, value: bytes }))

const delta = fc.record({
  digest,
  instructions: fc.array(fc.record({ literal: bytes, offset: count, length: count }), {
    maxLength: 3,
  }),
})

export const progressRuns = fc.array(fc.tuple(count, fc.nat(127)), { maxLength: 4 })

const body: fc.Arbitrary<RingMessageBody> = fc.oneof(
  fc.record({ kind: fc.constant('fetchRecords'), epoch: count, digest }),
  fc.record({ kind: fc.constant('records'), records: fc.array(bytes, { maxLength: 3 }) }),
  fc.record({ kind: fc.constantFrom('prepare', 'accepted'), ballot }),
  fc.record({ kind: fc.constant('promise'), ballot, accepted }),
  fc.record({ kind: fc.constant('accept'), ballot, value: bytes, inputs: fc.option(inputs) }),
  fc.record({ kind: fc.constant('nack'), ballot, promised: ballot }),
  fc.record({ kind: fc.constant('objection'), ballot, reason: fc.string({ maxLength: 20 }) }),
  fc.record({ kind: fc.constant('bootstrapRequest'), value: bytes }),
  fc.record({ kind: fc.constantFrom('bootstrapVote', 'bootstrapRejection'), digest }),
  fc.record({ kind: fc.constant('stale'), epoch: count, voteCount: count }),
  fc.record({ kind: fc.constant('fetchHistory'), epoch: count }),
  fc.record({ kind: fc.constant('history'), records: fc.array(bytes, { maxLength: 3 }) }),
  fc.record({
    kind: fc.constant('ack'),
    generation: count,
    streamedMoves: fc.array(id, { maxLength: 3 }),
  }),
  fc.record({
    kind: fc.constant('recordDeltas'),
    base: digest,
    deltas: fc.array(delta, { maxLength: 3 }),
  }),
  fc.record({ kind: fc.constant('acceptDelta'), ballot, delta, inputs: fc.option(inputs) }),
  fc.record({ kind: fc.constant('promiseDelta'), ballot, acceptedBallot: ballot, delta }),
  fc.record({ kind: fc.constant('chunkedMessage'), digest, size: fc.nat(6_000_000) }),
  fc.record({ kind: fc.constantFrom('memberProgress', 'groupProgress'), runs: progressRuns }),
  fc.record({ kind: fc.constant('voterState'), generation: count, requestsHash: fc.nat() }),
  fc.record({
    kind: fc.constant('rivalRing'),
    bootstrappedAt: count,
    hasLiveMajority: fc.boolean(),
    latestTokenTime: count,
    cutoff: count,
    time: count,
    evidence: count,
    relatedRing: digest,
    isReply: fc.boolean(),
  }),
  fc.record({ kind: fc.constant('dissolved'), clusterId: digest, address }),
  fc.record({ kind: fc.constant('fetchChunk'), digest, offset: count }),
  fc.record({ kind: fc.constant('chunk'), digest, offset: count, bytes }),
)

export const message: fc.Arbitrary<RingMessage> = fc.record({
  head: fc.record({ sender: hostId, clusterId: digest, epoch: count, digest, voteCount: count }),
  body,
})
