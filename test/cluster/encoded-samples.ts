/**
 * One encoded sample of each kind of gossip metadata, data-plane message and stored value. Ring
 * records, ballots and lock messages are not included.
 *
 * The sample names are the keys of `test/released/values-*.json`, so they are frozen.
 */
import * as copies from '../../src/features/kv/core/streaming/streaming-codec.ts'
import { encodeJournalRecord } from '../../src/features/kv/core/streaming/streaming-journal.ts'
import { encodeRpcHandshake } from '../../src/features/common/agent/rpc/rpc-handshake.ts'
import {
  encodeShareRequest,
  encodeShareReply,
} from '../../src/features/sharding/agent/share-messages.ts'
import { encodeCaughtUpGeneration } from '../../src/cluster/changes/wire/caught-up-metadata.ts'
import {
  encodeReplicaReply,
  encodeReplicaRequest,
} from '../../src/features/kv/core/requests/request-codec.ts'
import { encodeRowVersion } from '../../src/features/kv/core/version.ts'
import { encodeGroupMemberships } from '../../src/features/sharding/agent/shard-assignment.ts'
import { encodeStreamProgress } from '../../src/cluster/changes/wire/streaming-metadata.ts'
import { encodeLoad } from '../../src/cluster/changes/wire/load-metadata.ts'
import { encodeNumberMetadata } from '../../src/features/kv/core/repair/cleanup-metadata.ts'
import { encodeHintTotals } from '../../src/features/kv/core/repair/hint-codec.ts'
import {
  encodeRepairRequest,
  encodeRepairResponse,
} from '../../src/features/kv/core/repair/repair-messages.ts'
import { encodeRepairMetadata } from '../../src/reports/metadata/repair-metadata.ts'
import { encodeFindings } from '../../src/reports/metadata/findings-metadata.ts'
import { encodeMissedWrites } from '../../src/reports/metadata/missed-writes-metadata.ts'
import * as facts from '../../src/cluster/changes/wire/ring-metadata.ts'

const hostA = '11111111-2222-4333-8444-555555555555'
const hostB = 'aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeee'
const digest = '0123456789abcdef'.repeat(4)
const key = Uint8Array.of(115, 0, 1, 2, 3)
const value = Uint8Array.of(1, 2, 3, 250)
const entry = { key, value }
const range = { left: { hi: -5, lo: 7 }, right: { hi: 9, lo: 4_000_000_000 } }
const stamp = { millis: 1_790_000_000_123, counter: 517, hostId: hostA }
const guard = { lock: 'nächtlich', token: 2 ** 51 + 9, own: true, free: false }
const bid = { lock: 'nightly', token: 77, stamp }
const span = { from: key, to: null }
const epoch = 300
const time = 1_790_000_000_000

const round = {
  ...{ epoch, leader: hostA, to: hostB, sessionId: 3, keyspace: 'shop@2', range },
  ...{ writeBarrier: time, upTo: time - 5, purgeWatermark: time - 99_999 },
}
const repairRequests = [
  { kind: 'sketch', buckets: 64 },
  { kind: 'filter', ranges: [range], cells: 900 },
  { kind: 'summarize', ranges: [range, range] },
  { kind: 'fetch', keys: [key] },
  { kind: 'merge', entries: [entry] },
  { kind: 'raiseWatermark' },
] as const
const repairResponses = [
  {
    kind: 'sketches',
    sessionId: 3,
    sketches: [
      { entries: 0, hash: { hi: 0, lo: 0 } },
      { entries: 200, hash: { hi: -1, lo: 5 } },
    ],
  },
  { kind: 'filter', filter: value },
  { kind: 'summaries', summaries: [{ key, rank: value, hash: new Uint8Array(8).fill(7) }] },
  { kind: 'rows', entries: [entry, entry] },
  { kind: 'merged', deletedKeys: [key] },
  { kind: 'raised' },
] as const
/** The sample names of the repair messages whose kinds have been renamed since the release. */
const RELEASED_NAMES: Readonly<Record<string, string>> = {
  sketch: 'promise',
  summarize: 'outline',
  merge: 'give',
  raiseWatermark: 'raise',
  summaries: 'outlines',
  merged: 'taken',
}

function getReleasedName({ kind }: { readonly kind: string }): string {
  return RELEASED_NAMES[kind] ?? kind
}

const rowRequests = [
  { kind: 'write', entry },
  { kind: 'read', key },
  { kind: 'write', entry, repairs: true },
  { kind: 'bid', key, bid },
] as const
const rowResponses = [
  { kind: 'written' },
  { kind: 'row', value },
  { kind: 'row', value: null },
  { kind: 'stale', epoch },
  { kind: 'refused', why: 'zu voll' },
  { kind: 'guarded', guard },
  { kind: 'late', upTo: time },
  { kind: 'gone' },
] as const

const progress = {
  ...{ move: '5f1c09a7b2e4d863', ranges: 20, rangesDone: 3, fraction: 0.1234, bytes: 70_000 },
  ...{ bytesLeft: 500, secondsLeft: null, waitsFor: ['no room on its disk'] },
}
const proof = { keyspace: 'shop@2', marks: 12, waitsFor: [hostB] }

export const encodedSamples: Readonly<Record<string, Uint8Array | null | undefined>> = {
  ring: facts.encodeRingState({
    ...{
      clusterId: digest,
      epoch,
      digest,
      requestsHash: 0xfedcba98,
      canVote: true,
      voteCount: 1000,
    },
  }),
  copied: facts.encodeStreamedMoves(['5f1c09a7b2e4d863', 'locks@7']),
  found: facts.encodeBootstrapOffer({ expect: 3, features: 2 }),
  cleaned: encodeNumberMetadata(epoch),
  ownStore: encodeNumberMetadata(12_345),
  load: encodeLoad(5_000_000_000),
  current: encodeCaughtUpGeneration(1_790_000_000),
  repair: encodeRepairMetadata({
    keyspaces: [
      { ...proof, upTo: time, since: 0 },
      { ...proof, upTo: null, since: time },
    ],
    hints: [{ hostId: hostA, count: 5, lastUnhintedMissAt: time }],
  }),
  copying: encodeStreamProgress([progress]),
  missed: encodeMissedWrites([
    { hostId: hostA, keyspace: 'shop', epoch, from: time, away: 1500.4, since: 0, hinted: false },
  ]),
  findings: encodeFindings([
    { code: 'disk.failing', grave: true, what: 'its disk fails', next: 'Exchange it.' },
  ]),
  shares: encodeGroupMemberships([
    { group: 'workers', parts: 64, since: time },
    { group: 'andere', parts: 2, since: time },
  ]),
  ...Object.fromEntries(
    repairRequests.map((request) => [
      getReleasedName(request),
      encodeRepairRequest({ ...round, operation: request }),
    ]),
  ),
  ...Object.fromEntries(
    repairResponses.map((each) => [`said ${getReleasedName(each)}`, encodeRepairResponse(each)]),
  ),
  ...Object.fromEntries(
    rowRequests.map((ask, i) => [
      `ask ${i}`,
      encodeReplicaRequest({ epoch, by: hostA, to: hostB, ask }),
    ]),
  ),
  ...Object.fromEntries(
    rowResponses.map((answer, i) => [`answer ${i}`, encodeReplicaReply({ answer, moment: stamp })]),
  ),
  version: encodeRowVersion({ stamp, value }),
  'deleted version': encodeRowVersion({ stamp, value: null }),
  'guarded version': encodeRowVersion({ stamp, value, guard, bid }),
  'freed version': encodeRowVersion({ stamp, value: null, guard: { ...guard, free: true } }),
  hints: encodeHintTotals({ hostId: hostA, count: 5, bytes: 900, lastUnhintedMissAt: time }).value,
  'copy request': copies.StreamingRequest.encode({
    source: hostB,
    move: '5f1c09a7b2e4d863',
    epoch,
    ...span,
  }),
  addressed: copies.AddressedRequest.encode({ recipient: hostB, body: value }),
  handed: copies.HandoverRequest.encode({ epoch, by: hostA, rows: value }),
  span: copies.DigestRequest.encode({ from: key, to: value, maxBytes: 70_000 }),
  digest: copies.SpanDigest.encode({ entries: 300, bytes: 70_000, hash: 'c0ffee' }),
  bounds: copies.encodeWatermarkSpans([
    { ...span, watermarks: { writeBarrier: time, purgeWatermark: 0 } },
  ]),
  introduction: encodeRpcHandshake({
    cluster: 'blue',
    clusterId: digest,
    address: '10.0.0.1:7946',
  }),
  'note end': encodeJournalRecord({
    kind: 'complete',
    move: 'm',
    spanId: 'shop (1, 2]',
    source: hostA,
  }),
  'note key': encodeJournalRecord({
    kind: 'checkpoint',
    key,
    move: 'm',
    spanId: 'shop (1, 2]',
    source: hostA,
  }),
  'note over': encodeJournalRecord({ kind: 'moveEnded', move: 'm' }),
  'share ask': encodeShareRequest({ group: 'workers', key: 'k', maxWaitMs: 2000, bytes: value }),
  'share answered': encodeShareReply({ kind: 'answered', bytes: value }),
  'share elsewhere': encodeShareReply({ kind: 'elsewhere', owner: hostA }),
}
