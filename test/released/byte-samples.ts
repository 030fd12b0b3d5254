/**
 * Encoded samples of what agents send or store, and `../decoders/formats.ts` does not
 * draw. The sample names are the keys of `bytes-*.json`, so they are frozen.
 */
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { encodeUniformSettings } from '../../src/agent/configuration/uniform-settings.ts'
import { ECHO_METHOD } from '../../src/agent/health/link-monitor.ts'
import { encodeJoinToken } from '../../src/agent/keys/join-token.ts'
import { createKey } from '../../src/agent/keys/keyring.ts'
import { encodeIdentityQuery } from '../../src/agent/net/identity-check.ts'
import { KEY_MEASURES } from '../../src/base/settings/key-sample-limits.ts'
import { RESERVED_METADATA_KEYS } from '../../src/base/metadata-keys.ts'
import { createChangeRequest, encodeChangeRequests } from '../../src/cluster/change-request.ts'
import { createVoterRollback } from '../../src/cluster/changes/requests/cancel-requests.ts'
import {
  encodeCountdowns,
  encodeMemberAddresses,
  encodeRecoveryFence,
  ringKeys,
} from '../../src/cluster/changes/wire/durable-ring.ts'
import { encodeLoad } from '../../src/cluster/changes/wire/load-metadata.ts'
import { encodeStandby } from '../../src/cluster/changes/wire/standby-metadata.ts'
import { createVoterPostponement } from '../../src/cluster/plan/join-retry.ts'
import { encodeOrThrow, MAX_RECORD_BYTES } from '../../src/cluster/record/fields.ts'
import { REASON_VALUES } from '../../src/cluster/record/reason.ts'
import { encodeBuild } from '../../src/cluster/changes/wire/build-metadata.ts'
import { encodeFindings } from '../../src/reports/metadata/findings-metadata.ts'
import { encodeReplicaState, REPLICA_STATES } from '../../src/reports/replica-state.ts'
import { encodeStoreStatus } from '../../src/reports/metadata/store-metadata.ts'
import { encodeVotes } from '../../src/reports/metadata/vote-metadata.ts'
import * as channels from '../../src/features/channels/agent/channel-codec.ts'
import { PING_METHOD } from '../../src/features/common/agent/rpc/rpc-frame.ts'
import * as history from '../../src/features/history/agent/messages.ts'
import * as samples from '../../src/features/kv/agent/key-sampler.ts'
import { LATENCY_METHOD, summaryCodec } from '../../src/features/kv/agent/latency.ts'
import {
  CatchUpRequest,
  HINT_NOTICE_METHOD,
  HintNotice,
} from '../../src/features/kv/core/repair/catch-up.ts'
import * as hints from '../../src/features/kv/core/repair/hint-batch-codec.ts'
import {
  encodeRepairRequest,
  encodeRepairResponse,
} from '../../src/features/kv/core/repair/repair-messages.ts'
import { DigestReads } from '../../src/features/kv/core/requests/digest-reads.ts'
import * as forwarding from '../../src/features/kv/core/requests/forwarding-codec.ts'
import * as requests from '../../src/features/kv/core/requests/request-codec.ts'
import { PREFILL_STATUS_METHOD } from '../../src/features/kv/core/streaming/prefill-peers.ts'
import {
  SNAPSHOT_BARRIER_METHOD,
  SNAPSHOT_ROWS_METHOD,
} from '../../src/features/kv/core/streaming/snapshot-scans.ts'
import * as streaming from '../../src/features/kv/core/streaming/streaming-codec.ts'
import { STREAM_DIFFERENCES_METHOD } from '../../src/features/kv/core/streaming/streaming-source.ts'
import { encodeShareReply } from '../../src/features/sharding/agent/share-messages.ts'
import { FORGOTTEN_INCARNATION } from '../../src/gossip/table/forgotten.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import * as stops from '../../src/stops/stop-messages.ts'
import { encodeMessage as encodeStoreMessage } from '../../src/store/peer-messages.ts'
import { createJoiningNode } from '../cluster/fixture.ts'
import { encodeMessage as encodeGossipMessage } from '../gossip/arbitrary.ts'
import { toHex } from './fixtures.ts'

const hostA = '11111111-2222-4333-8444-555555555555'
const hostB = 'aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeee'
const key = Uint8Array.of(115, 0, 1, 2, 3)
const value = Uint8Array.of(1, 2, 3, 250)
const time = 1_790_000_000_000
const clockTime = { millis: time, counter: 517 }
const head = { epoch: 300, by: hostA, to: hostB }
const move = '5f1c09a7b2e4d863'
const finding = {
  code: 'disk.failing',
  grave: true,
  what: 'Its disk fails.',
  next: 'Run murmur doctor.',
  steps: [{ do: 'run', argv: ['murmur', 'doctor'], why: 'to see the cause' }],
  evidence: { errors: 3 },
} as const
const forwardedMethods = [
  requests.REPLICA_REQUEST_METHOD,
  requests.BATCH_WRITE_METHOD,
  requests.DIGEST_READ_METHOD,
] as const
const sharedWrite = { kind: 'write', entry: { key, value } } as const
const otherWrite = { kind: 'write', entry: { key: value, value: key } } as const
const streamingRequest = { source: hostA, move, epoch: 300, from: key, to: null }
const usage = { requests: 300, reads: 200, writes: 100, bytes: 70_000 }
const keyspaceSizes = new Map([[7, 4000]])
const fullTable = encodeGossipMessage({
  body: { kind: 'gossip' },
  clusterFingerprint: 7,
  sender: 9,
  incarnation: 2,
  digest: 300,
  requestsIntroduction: false,
  acknowledgesTombstones: false,
  clusterName: '',
  clusterId: '',
  rumors: [],
  buckets: [],
  memberDigests: null,
  fetchRequests: [],
  wallClock: 0,
  clusterTime: 0,
  memberLimit: 1000,
})
const decodedFullTable = decodeGossipMessage(fullTable, fullTable.length)

const messages: Readonly<Record<string, Uint8Array | null | undefined>> = {
  'timestamp query': requests.encodeReplicaRequest({ ...head, ask: { kind: 'moment', key } }),
  'timestamp reply': requests.encodeReplicaReply({
    moment: clockTime,
    answer: { kind: 'moment', latest: { millis: time - 1, counter: 2 } },
  }),
  'write of a lock holder': requests.encodeReplicaRequest({
    ...head,
    ask: { kind: 'write', entry: { key, value }, follows: true },
  }),
  'write batch reply': requests.encodeBatchReply({ clockTime, rejected: new Set([1, 300]) }),
  'read batch': requests.encodeReadBatch({ ...head, keys: [key, value] }),
  'read batch reply': requests.encodeReadBatchReply({
    clockTime,
    versions: [value, null, undefined],
  }),
  'digest read': new DigestReads().encodeRequest({ ...head, ask: { kind: 'read', key } }, value),
  ...Object.fromEntries(
    forwardedMethods.map((method) => [
      `forwarded ${method}`,
      forwarding.encodeForwardRequest({ method, graceMs: 200, targets: [hostA], body: value }),
    ]),
  ),
  'forwarded replies': forwarding.encodeForwardReply([value, null]),
  'hinted rows request': hints.HintedRowsRequest.encode({ ...head, withValues: true, keys: [key] }),
  'hinted rows': hints.HintedRowStates.encode([
    { kind: 'rejected' },
    { kind: 'absent', purgeWatermark: time },
    { kind: 'summary', rank: value, hash: new Uint8Array(8).fill(7) },
    { kind: 'version', value },
  ]),
  'catch-up request': CatchUpRequest.encode({ hostId: hostA, repairedUpTo: time }),
  'watermark reset': encodeRepairResponse({ kind: 'reset' }),
  'request for watermarks': encodeRepairRequest({
    ...{ epoch: 300, leader: hostA, to: hostB, sessionId: 7, keyspace: 'shop' },
    ...{
      range: { left: { hi: -7, lo: 1 }, right: { hi: 9, lo: 2 } },
      writeBarrier: time - 1,
      upTo: time,
      purgeWatermark: time - 2,
    },
    operation: { kind: 'readWatermarks' },
  }),
  watermarks: encodeRepairResponse({
    kind: 'watermarks',
    spans: [{ from: key, to: null, watermarks: { writeBarrier: time, purgeWatermark: time - 1 } }],
  }),
  ...Object.fromEntries(
    KEY_MEASURES.map((by) => [
      `request for a sample by ${by}`,
      encodeOrThrow(samples.sampleRequestCodec, { durationMs: 2000, by, keyspace: 'shop' }),
    ]),
  ),
  'sample of keys': encodeOrThrow(samples.keySampleCodec, {
    total: usage,
    keys: [{ keyspace: 'shop', key, usage }],
  }),
  'recent latencies': encodeOrThrow(summaryCodec, {
    reads: { requests: 300, medianMs: 0.5, p95Ms: 2, p99Ms: 40 },
    writes: { requests: 0, medianMs: null, p95Ms: null, p99Ms: null },
    failures: [['kv.timeout', 3]],
  }),
  'differences request': streaming.DifferencesRequest.encode({
    bucketHashes: new Uint8Array(32).fill(9),
    request: value,
  }),
  differences: streaming.RowDifferences.encode({ kind: 'found', buckets: [1, 200], rows: value }),
  'too many differences': streaming.RowDifferences.encode({ kind: 'tooLarge' }),
  'prefill query': streaming.PrefillQuery.encode({ move, spanId: 'shop (1, 2]' }),
  'prefill status': streaming.PrefillStatus.encode({ hasSpan: true, receivedChunks: 300 }),
  'snapshot chunk': streaming.encodeSnapshotChunk({
    purgedSpans: [{ from: key, to: null, purgeWatermark: time }],
    corruptKeys: [key],
    rows: [{ key, value }],
  }),
  'barrier hold': streaming.BarrierRequest.encode({ kind: 'hold', acceptsLostRows: true }),
  'barrier release': streaming.BarrierRequest.encode({ kind: 'release', scanId: 300 }),
  'barrier prepared': streaming.BarrierResponse.encode({ kind: 'prepared', refillMs: 300 }),
  'barrier held': streaming.BarrierResponse.encode({ kind: 'held', scanId: 300 }),
  'barrier released': streaming.BarrierResponse.encode({ kind: 'released', epoch: 300 }),
  'snapshot request': streaming.encodeSnapshotRequest({ acceptsLostRows: true, scanId: 300 }),
  'relayed chunk': channels.encodeRelayedChunk({
    to: hostB,
    generation: 7,
    timeout: 2000,
    chunk: value,
  }),
  'recovery fence': encodeRecoveryFence({ clusterId: 'ab'.repeat(32), lost: [hostA, hostB] }),
  build: encodeBuild({ version: '0.2.0', commit: 'b1117093', featureLevel: 5 }),
  'findings with evidence': encodeFindings([finding]),
  'weight change': encodeChangeRequests([
    createChangeRequest(hostA, 300, time, { kind: 'reweight', hostId: hostB, weight: 750 }),
  ]),
  'decommission with a successor': encodeChangeRequests([
    createChangeRequest(hostA, 300, time, {
      kind: 'leave',
      hostId: hostB,
      force: true,
      to: createJoiningNode('n4@dc2/b', 8, 11),
    }),
  ]),
  'rise of the fencing floor': encodeChangeRequests([
    createChangeRequest(hostA, 300, time, { kind: 'raiseFloor', time }),
  ]),
  'end of all holds': encodeChangeRequests([
    createChangeRequest(hostA, 300, time, { kind: 'endHolds', above: time, cutoff: time + 1 }),
  ]),
  'idle standby agent': encodeStandby(true),
  'standby agent that may replace its former instance': encodeStandby(false),
  'rollback by the voters': encodeChangeRequests([createVoterRollback(move)]),
  'postponement by the voters': encodeChangeRequests([createVoterPostponement(move)]),
  'store that is down': encodeStoreStatus({ state: 'down', address: null }),
  'store that is up': encodeStoreStatus({ state: 'up', address: '10.0.0.1:9042' }),
  'store that is rejected': encodeStoreStatus({ state: 'rejected', address: null }),
  'store that cannot reach others': encodeStoreStatus({ state: 'up', address: '10.0.0.1:9042' }, [
    hostA,
    hostB,
  ]),
  'store that awaits a report': encodeStoreStatus({ state: 'down', address: null }, [], true),
  'failure of a shard with a code': encodeShareReply({ kind: 'failed', why: 'full', code: 'a.b' }),
  'request for a history': encodeOrThrow(history.readRequest, {
    ...{ now: time, since: time - 2, until: time - 1, maxBytes: 300 },
    ...{
      topics: ['runs', 'members', 'flapping', 'suspicions'],
      subjects: [hostA],
      mentions: ['n2'],
    },
  }),
  'excerpt of a history': encodeOrThrow(history.readResponse, {
    ...{ text: 'é', begins: time - 4, cutUntil: time - 3 },
    ...{ clockSetAt: time - 2, startedAt: time - 1, now: time },
  }),
  'question about a probe': encodeOrThrow(history.probeRequest, { origin: hostA, id: move }),
  'report of a probe': encodeOrThrow(history.probeResponse, {
    ...{ generation: 7, ageMicros: 2000, ringDigest: move },
    ...{ epoch: 300, members: 5, membersDigest: 0xfedcba98 },
  }),
  'identity query': encodeIdentityQuery('orders', hostA),
  'full member table': fullTable,
  'split batch': forwarding.encodeForwardRequest({
    method: forwarding.SPLIT_BATCH_METHOD,
    graceMs: 200,
    targets: [hostA, hostB],
    body: forwarding.encodeSplitBatch([
      { ...head, to: hostA, ask: sharedWrite, batch: [sharedWrite] },
      { ...head, ask: otherWrite, batch: [otherWrite, sharedWrite] },
    ]),
  }),
  'datacenter removal': encodeChangeRequests(
    [[hostB], []].map((hostIds) =>
      createChangeRequest(hostA, 300, time, {
        kind: 'remove',
        hostIds,
        loseData: true,
        datacenters: ['dc2', 'dc3'],
      }),
    ),
  ),
  'streaming request with keepalives': streaming.encodeKeepaliveRequest(streamingRequest),
  'streaming request that accepts lost rows': streaming.encodeKeepaliveRequest(
    streamingRequest,
    true,
  ),
  'load with keyspaces': encodeLoad(5000, keyspaceSizes),
  'load with streaming space': encodeLoad(5000, keyspaceSizes, 2 ** 33),
  votes: encodeVotes([
    { epoch: 299, digestPrefix: 7, proposer: hostA, isVerified: true, isAccepted: false },
    { epoch: 300, digestPrefix: 0xfedcba98, proposer: hostB, isVerified: false, isAccepted: true },
  ]),
  'changed settings': encodeUniformSettings(configurationOf({ profile: 'wan', gossipPeriod: 123 })),
  'hint notice': HintNotice.encode({ holder: hostA }),
  'last addresses': encodeMemberAddresses([
    { hostId: hostA, address: '10.0.0.1:7946' },
    { hostId: hostB, address: '[fd00::2]:7947' },
  ]),
  countdowns: encodeCountdowns([{ hostId: hostA, progress: 90_000, savedAt: time }]),
  'ping of a safe stop': encodeOrThrow(stops.PingRequest, { to: hostB }),
  'request to confirm a stop': encodeOrThrow(stops.ConfirmRequest, {
    to: hostB,
    from: hostA,
    intendsToStop: true,
    peers: [hostA, hostB],
  }),
  ...Object.fromEntries(
    (['replica', 'ringVoter', 'lockVoter'] as const).map((role) => [
      `stop confirmed by a ${role}`,
      encodeOrThrow(stops.ConfirmReply, {
        kind: 'confirmed',
        epoch: 300,
        roles: { replica: false, ringVoter: false, lockVoter: false, [role]: true },
        missed: [hostA],
      }),
    ]),
  ),
  ...Object.fromEntries(
    (['stopping', 'unstable'] as const).map((reason) => [
      `stop declined as ${reason}`,
      encodeOrThrow(stops.ConfirmReply, { kind: 'declined', reason }),
    ]),
  ),
  ...Object.fromEntries(
    REPLICA_STATES.map((state) => [`replica state ${state}`, encodeReplicaState(state)]),
  ),
}

const joinToken = {
  cluster: 'orders',
  seeds: ['10.0.0.1:7946'],
  key: createKey(1, Buffer.alloc(32, 7)),
}
const storeHead = { to: hostB, epoch: 300, keyspace: 'shop' }
const storeRows = [
  { token: -7n, key: 'a', version: '1', value },
  { token: 2n ** 62n, key: 'b', version: '2', value: null },
]
const storeInterval = { first: -7n, last: 9n }

const texts: Readonly<Record<string, string>> = {
  'join token with the built-in store': encodeJoinToken({ ...joinToken, ring: move, kv: true }),
  'join token without a ring': encodeJoinToken({ ...joinToken, kv: true }),
  'limit of the full member table': String(
    'memberLimit' in decodedFullTable && decodedFullTable.memberLimit,
  ),
  'store read': encodeStoreMessage({ ...storeHead, kind: 'read', token: -7n, key: 'a' }),
  'store write': encodeStoreMessage({ ...storeHead, kind: 'write', rows: storeRows }),
  'store scan': encodeStoreMessage({ ...storeHead, kind: 'scan', first: -7n, last: 9n }),
  'store handover': encodeStoreMessage({ ...storeHead, kind: 'handover', rows: storeRows }),
  'store reply': encodeStoreMessage({ rows: storeRows, next: 9n }),
  'store scan with digests': encodeStoreMessage({
    ...{ ...storeHead, ...storeInterval },
    kind: 'scan',
    digests: value,
  }),
  'store scan with versions': encodeStoreMessage({
    ...{ ...storeHead, ...storeInterval },
    kind: 'scan',
    buckets: [1, 200],
    versions: [['a', '1']],
  }),
  'store handover with digests': encodeStoreMessage({
    ...{ ...storeHead, ...storeInterval },
    kind: 'handover',
    rows: [],
    digests: value,
  }),
  'store notice of missed writes': encodeStoreMessage({
    ...storeHead,
    kind: 'missed',
    intervals: [storeInterval],
  }),
  'store reply to a comparison': encodeStoreMessage({
    differing: [1, 200],
    present: [0],
    pauseMs: 50,
  }),
  'store scan in a round': encodeStoreMessage({
    ...{ ...storeHead, ...storeInterval },
    kind: 'scan',
    digests: value,
    round: 'r1',
  }),
  'store echo': encodeStoreMessage({ ...storeHead, kind: 'echo', text: 'é' }),
  'store reply to an echo': encodeStoreMessage({ text: 'é', textBytes: 2 }),
}

const methods = [
  ...forwardedMethods,
  requests.BATCH_READ_METHOD,
  forwarding.FORWARD_METHOD,
  PREFILL_STATUS_METHOD,
  STREAM_DIFFERENCES_METHOD,
  channels.RELAYED_METHOD,
]

/** Messages in hexadecimal, and the names and limits on which agents must agree. */
export const byteSamples: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    Object.entries(messages).map(([name, bytes]) => [name, toHex(bytes ?? Uint8Array.of())]),
  ),
  ...texts,
  'RPC methods': methods.join(' '),
  'RPC methods of level 9': [stops.CONFIRM_METHOD, stops.PING_METHOD, HINT_NOTICE_METHOD].join(' '),
  'RPC methods of a snapshot': [SNAPSHOT_BARRIER_METHOD, SNAPSHOT_ROWS_METHOD].join(' '),
  'RPC methods that test a link': [ECHO_METHOD, PING_METHOD.toString()].join(' '),
  'RPC methods that report requests': [samples.USAGE_METHOD, LATENCY_METHOD].join(' '),
  'RPC methods of the history': [history.READ_METHOD, history.PROBE_METHOD].join(' '),
  'incarnation of a forgotten member': String(FORGOTTEN_INCARNATION),
  'record size limit': String(MAX_RECORD_BYTES),
  ...Object.fromEntries(
    [...RESERVED_METADATA_KEYS].map(([name, role]) => [`metadata key ${name}`, role]),
  ),
  'stored key of the last addresses': ringKeys.lastAddresses,
  'stored key of the countdowns': ringKeys.countdowns,
  // A record stores the values of a reason by position.
  ...Object.fromEntries(
    Object.entries(REASON_VALUES).map(([code, values]) => [
      `reason ${code}`,
      Object.entries(values).flat().join(' '),
    ]),
  ),
}
