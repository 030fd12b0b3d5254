/**
 * Encoded samples of what levels 4 and 5 send or store, and `../decoders/formats.ts` does not
 * draw. The sample names are the keys of `bytes-b1117093.json`, so they are frozen.
 */
import { RESERVED_METADATA_KEYS } from '../../src/base/metadata-keys.js'
import { encodeRecoveryFence } from '../../src/cluster/durable-ring.js'
import { MAX_RECORD_BYTES } from '../../src/cluster/record/fields.js'
import { REASON_VALUES } from '../../src/cluster/record/reason.js'
import { encodeBuild } from '../../src/cluster/reports/build-info.js'
import { encodeFindings } from '../../src/cluster/reports/findings-metadata.js'
import * as channels from '../../src/features/channels/agent/channel-codec.js'
import { CatchUpRequest } from '../../src/features/kv/core/repair/catch-up.js'
import * as hints from '../../src/features/kv/core/repair/hint-batch-codec.js'
import { encodeRepairResponse } from '../../src/features/kv/core/repair/repair-messages.js'
import { DigestReads } from '../../src/features/kv/core/requests/digest-reads.js'
import * as forwarding from '../../src/features/kv/core/requests/forwarding-codec.js'
import * as requests from '../../src/features/kv/core/requests/request-codec.js'
import { PREFILL_STATUS_METHOD } from '../../src/features/kv/core/streaming/prefill-peers.js'
import * as streaming from '../../src/features/kv/core/streaming/streaming-codec.js'
import { STREAM_DIFFERENCES_METHOD } from '../../src/features/kv/core/streaming/streaming-source.js'
import { toHex } from './fixtures.js'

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
  'relayed chunk': channels.encodeRelayedChunk({
    to: hostB,
    generation: 7,
    timeout: 2000,
    chunk: value,
  }),
  'recovery fence': encodeRecoveryFence({ clusterId: 'ab'.repeat(32), lost: [hostA, hostB] }),
  build: encodeBuild({ version: '0.2.0', commit: 'b1117093', featureLevel: 5 }),
  'findings with steps': encodeFindings([finding], 4),
  'findings with evidence': encodeFindings([finding], 5),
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
  'RPC methods': methods.join(' '),
  'record size limit': String(MAX_RECORD_BYTES),
  ...Object.fromEntries(
    [...RESERVED_METADATA_KEYS].map(([name, role]) => [`metadata key ${name}`, role]),
  ),
  // A record stores the values of a reason by position.
  ...Object.fromEntries(
    Object.entries(REASON_VALUES).map(([code, values]) => [
      `reason ${code}`,
      Object.entries(values).flat().join(' '),
    ]),
  ),
}
