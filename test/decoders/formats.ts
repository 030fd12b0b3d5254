/**
 * Lists every binary format that has size limits, with its encoder, decoder and value generator.
 */
import * as fc from 'fast-check'
import {
  encodeRpcHandshake,
  decodeRpcHandshake,
} from '../../src/features/common/agent/rpc/rpc-handshake.ts'
import * as shares from '../../src/features/sharding/agent/share-messages.ts'
import * as channels from '../../src/features/channels/agent/channel-codec.ts'
import { encodeRingMessage, decodeRingMessage } from '../../src/cluster/changes/wire/message.ts'
import * as durable from '../../src/cluster/changes/wire/durable-ring.ts'
import { encodeChangeRequests, decodeChangeRequests } from '../../src/cluster/change-request.ts'
import { encodeLockMessage, decodeLockMessage } from '../../src/locks/lock-message.ts'
import {
  decodeGroupMemberships,
  encodeGroupMemberships,
} from '../../src/features/sharding/agent/shard-assignment.ts'
import { createRegisterWrite, restoreLocks } from '../../src/locks/stored-locks.ts'
import {
  encodeStreamProgress,
  decodeStreamProgress,
} from '../../src/cluster/changes/wire/streaming-metadata.ts'
import {
  decodeProgressSummary,
  encodeProgressSummary,
} from '../../src/cluster/changes/wire/progress-summary.ts'
import { decodeRecord, encodeRecord } from '../../src/cluster/record/record-codec.ts'
import { encodeFindings, decodeFindings } from '../../src/reports/metadata/findings-metadata.ts'
import {
  encodeMissedWrites,
  decodeMissedWrites,
} from '../../src/reports/metadata/missed-writes-metadata.ts'
import {
  decodeRepairMetadata,
  encodeRepairMetadata,
} from '../../src/reports/metadata/repair-metadata.ts'
import * as services from '../../src/reports/metadata/service-metadata.ts'
import * as ringMetadata from '../../src/cluster/changes/wire/ring-metadata.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import { createIdentity } from '../../src/gossip/identity.ts'
import {
  encodeJournalRecord,
  decodeJournalRecord,
} from '../../src/features/kv/core/streaming/streaming-journal.ts'
import * as streaming from '../../src/features/kv/core/streaming/streaming-codec.ts'
import * as hints from '../../src/features/kv/core/repair/hint-codec.ts'
import * as repairMessages from '../../src/features/kv/core/repair/repair-messages.ts'
import * as requests from '../../src/features/kv/core/requests/request-codec.ts'
import { decodeRowVersion, encodeRowVersion } from '../../src/features/kv/core/version.ts'
import * as ringArbitrary from '../cluster/arbitrary.ts'
import { lockMessage, value as lockValue } from '../locks/arbitrary.ts'
import * as gossip from '../gossip/arbitrary.ts'
import { checkSizeLimit, type CodecUnderTest } from './size-limits.ts'
import * as health from '../../src/reports/metadata/service-health-metadata.ts'

export interface Format {
  /** Frozen: the fixtures in test/released/ refer to a format by this name. */
  readonly name: string
  /** Property that grows a random field of a random value and checks the round trip. */
  readonly property: fc.Property<[unknown, number]>
  /** Draws a value and encodes it. The result is empty if the encoder rejects the value. */
  readonly encoded: fc.Arbitrary<Uint8Array | null | undefined>
  readonly decode: (bytes: Uint8Array) => unknown
  /** Decodes and encodes again. Only meaningful if the decoder returns what the encoder takes. */
  readonly reencode: (bytes: Uint8Array) => Uint8Array | null | undefined
}

function format<T extends object>(
  name: string,
  values: fc.Arbitrary<T>,
  codec: CodecUnderTest<T>,
): Format {
  const property = fc.property(values, fc.nat(), (value, fieldIndex) =>
    checkSizeLimit(codec, value, fieldIndex),
  )
  const encoded = values.map((value) => codec.write(value))
  const reencode = (bytes: Uint8Array) => codec.write(codec.read(bytes) as T)
  return { name, property, encoded, decode: codec.read, reencode }
}

/** The released fixtures freeze the name `wish` for the `change` of a request. */
function withReleasedRequestNames(original: Format): Format {
  const rename = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(rename)
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
    return Object.fromEntries(
      Object.entries(value).map(([name, field]: [string, unknown]) =>
        name === 'change' ? ['wish', field] : [name, rename(field)],
      ),
    )
  }
  return { ...original, decode: (bytes) => rename(original.decode(bytes)) }
}

const count = fc.nat(1_000_000)
const shortBytes = fc.uint8Array({ minLength: 1, maxLength: 9 })
const word = fc.string({ minLength: 1, maxLength: 8 })
const { hostId } = ringArbitrary
const stamp = fc.record({ millis: count, counter: fc.nat(65_535), hostId })
const clockTime = fc.record({ millis: count, counter: fc.nat(65_535) })

/** Restores the ring state from a single stored entry. */
function restoreRingEntry(key: string, bytes: Uint8Array): durable.RestoredRing | undefined {
  const result = durable.restoreRing(new Map([[key, bytes]]))
  return result.kind === 'restored' ? result.ring : undefined
}

const { ringKeys } = durable
const ballot = fc.record({ round: count, proposer: hostId })
const accepted = fc.record({ ballot, value: shortBytes })

const ring: readonly Format[] = [
  format('a record', ringArbitrary.record, {
    write: (record) => encodeRecord(record)?.bytes,
    read: (bytes) => decodeRecord(bytes)?.record,
  }),
  withReleasedRequestNames(
    format('a message of the chain', ringArbitrary.message, {
      write: encodeRingMessage,
      read: decodeRingMessage,
      truncates: true,
    }),
  ),
  format(
    'a progress summary',
    fc.record({ digest: ringArbitrary.digest, runs: ringArbitrary.progressRuns }),
    {
      write: encodeProgressSummary,
      read: decodeProgressSummary,
    },
  ),
  withReleasedRequestNames(
    format('intents', fc.array(ringArbitrary.changeRequest, { minLength: 1, maxLength: 3 }), {
      write: encodeChangeRequests,
      read: decodeChangeRequests,
      truncates: true,
    }),
  ),
  format('a vote', fc.record({ epoch: count, voteCount: count, promised: ballot, accepted }), {
    write: durable.encodeAcceptorState,
    read: (bytes) => restoreRingEntry(ringKeys.vote, bytes)?.vote,
  }),
  // The field `seen` holds the high-water marks. The released fixtures freeze its name.
  format(
    'votes that were seen',
    fc
      .array(fc.record({ hostId, epoch: count, voteCount: count }), { minLength: 1 })
      .map((marks) => ({ seen: marks })),
    {
      write: ({ seen: marks }) => durable.encodeHighWaterMarks(marks),
      read: (bytes) => {
        const marks = restoreRingEntry(ringKeys.highWaterMarks, bytes)?.highWaterMarks
        return marks && { seen: marks }
      },
    },
  ),
  format(
    'a pledge',
    fc.record({
      value: fc.constant(null),
      rejected: fc.array(ringArbitrary.digest, { minLength: 1 }),
      attempt: count,
    }),
    {
      write: durable.encodeBootstrapVote,
      read: (bytes) => restoreRingEntry(ringKeys.bootstrapVote, bytes)?.bootstrapVote,
    },
  ),
]

const locks: readonly Format[] = [
  format('a message of the locks', lockMessage, {
    write: encodeLockMessage,
    read: decodeLockMessage,
    truncates: true,
  }),
  format(
    'a register',
    lockValue.map((value) => ({ acceptedBallot: 7, value })),
    {
      write: (register) => createRegisterWrite('nightly', register)[1],
      read: (bytes) => {
        const result = restoreLocks(new Map([['lock/held/nightly', bytes]]))
        return result.kind === 'restored' ? result.locks : undefined
      },
      truncates: true,
    },
  ),
  format(
    'the groups of a program',
    fc.record({ group: word, parts: fc.constant(64), since: count }).map((one) => [one]),
    { write: encodeGroupMemberships, read: decodeGroupMemberships },
  ),
  format(
    'a question to an owner',
    fc.record({ group: word, key: word, maxWaitMs: count, bytes: shortBytes }),
    { write: shares.encodeShareRequest, read: shares.decodeShareRequest },
  ),
  format('what a program says of itself', fc.record({ url: word, channels: fc.tuple(word) }), {
    write: channels.encodeApplicationMetadata,
    read: channels.decodeApplicationMetadata,
  }),
  format(
    'a message to another copy',
    fc.record({
      channel: word,
      from: hostId,
      messageId: count,
      offset: count,
      size: count,
      bytes: shortBytes,
    }),
    { write: channels.encodeChannelChunk, read: channels.decodeChannelChunk },
  ),
]

const progress = fc.record({
  move: word,
  ranges: count,
  rangesDone: count,
  bytes: count,
  fraction: fc.constant(0.5),
  bytesLeft: count,
  secondsLeft: count,
  waitsFor: fc.tuple(word),
  causes: fc.constant([]),
})
const repairStatus = fc.record({
  keyspace: word,
  upTo: count,
  since: count,
  marks: count,
  waitsFor: fc.tuple(hostId),
})
const service = fc.record({
  id: word,
  name: word,
  host: word,
  port: fc.nat({ max: 65_535 }),

  tags: fc.array(word, { maxLength: 3 }),
  texts: fc.array(fc.tuple(word, word), { maxLength: 3 }),
})
const unhealthyService = fc.record({
  id: word,
  state: fc.constantFrom('starting', 'failing', 'draining'),
  words: word,
})
const missed = fc.record({
  hostId,
  keyspace: word,
  epoch: count,
  from: count,
  away: count,
  since: count,
})
const finding = fc.record({
  code: fc.constant('ring.none' as const),
  grave: fc.boolean(),
  what: word,
  next: word,
})

/**
 * Metadata decoders return an empty list for malformed input. This maps that result to undefined.
 */
function nonEmptyOrUndefined<T>(list: readonly T[]): readonly T[] | undefined {
  return list.length === 0 ? undefined : list
}

const metadataFormats: readonly Format[] = [
  format(
    'the fact of the ring',
    fc.record({
      clusterId: ringArbitrary.digest,
      epoch: count,
      digest: ringArbitrary.digest,
      requestsHash: count,
      canVote: fc.boolean(),
      voteCount: count,
    }),
    { write: ringMetadata.encodeRingState, read: ringMetadata.decodeRingState },
  ),
  format('finished copies', fc.array(word, { minLength: 1 }), {
    write: ringMetadata.encodeStreamedMoves,
    read: (bytes) => nonEmptyOrUndefined(ringMetadata.decodeStreamedMoves(bytes)),
    truncates: true,
  }),
  format('copies under way', fc.array(progress, { minLength: 1, maxLength: 3 }), {
    write: encodeStreamProgress,
    read: (bytes) => nonEmptyOrUndefined(decodeStreamProgress(bytes)),
    truncates: true,
  }),
  format(
    'proofs',
    fc.record({
      keyspaces: fc.tuple(repairStatus),
      hints: fc.tuple(fc.record({ hostId, count, lastUnhintedMissAt: fc.constant(0) })),
    }),
    {
      write: encodeRepairMetadata,
      read: (bytes) => nonEmptyOrUndefined(decodeRepairMetadata(bytes).keyspaces),
      truncates: true,
    },
  ),
  format('findings', fc.tuple(finding), {
    write: encodeFindings,
    read: (bytes) => nonEmptyOrUndefined(decodeFindings(bytes)),
    truncates: true,
  }),
  format('services', fc.tuple(service), {
    write: services.encodeServices,
    read: (bytes) => nonEmptyOrUndefined(services.decodeServices(bytes)),
    truncates: true,
  }),
  format('services that are not up', fc.tuple(unhealthyService), {
    write: (unhealthy) => health.encodeServiceHealth({ unhealthy }),
    read: (bytes) => nonEmptyOrUndefined(health.decodeServiceHealth(bytes).unhealthy),
    truncates: true,
  }),
  format('missed writes', fc.tuple(missed), {
    write: encodeMissedWrites,
    read: (bytes) => nonEmptyOrUndefined(decodeMissedWrites(bytes)),
    truncates: true,
  }),
]

const members: readonly Format[] = [
  format('a message of gossip', gossip.message, {
    // Rebuild each identity after the mutation, because it caches its encoded bytes and a hash of
    // its fields.
    write: (sent) =>
      gossip.encodeMessage({
        ...sent,
        rumors: sent.rumors.map((each) =>
          each.kind === 'introduction'
            ? { ...each, identity: createIdentity(each.identity) }
            : each,
        ),
      }),
    read: (bytes) => {
      const read = decodeGossipMessage(bytes, 1_048_576)
      return 'reason' in read ? undefined : read
    },
    truncates: true,
    // Gossip does not range-check its numbers: counters that start at 0 never reach the 48-bit
    // limit.
    bits: 47,
    // Bounded by their producers: member table digests, accuser lists, socket addresses and ordered
    // versions.
    boundedFields: [
      'bucketCount',
      'includedBuckets',
      'buckets',
      'accusers',
      'address',
      'previousVersion',
      'afterVersion',
      'version',
      'metadataVersion',
    ],
  }),
  format('an introduction', fc.record({ cluster: word, clusterId: word, address: word }), {
    write: encodeRpcHandshake,
    read: decodeRpcHandshake,
  }),
]

const request = { epoch: count, by: hostId, to: hostId }
const entry = fc.record({ key: shortBytes, value: shortBytes })
const presentedToken = fc.record({ lock: word, token: count, stamp })
const replicaOperation = fc.oneof(
  fc.record({ kind: fc.constant('write' as const), entry }),
  fc.record({ kind: fc.constant('read' as const), key: shortBytes }),
  fc.record({ kind: fc.constant('bid' as const), key: shortBytes, bid: presentedToken }),
)
const guard = fc.record({ lock: word, token: count, own: fc.boolean(), free: fc.boolean() })
const replicaResult = fc.oneof(
  fc.record({ kind: fc.constant('row' as const), value: shortBytes }),
  fc.record({ kind: fc.constant('refused' as const), why: word }),
  fc.record({ kind: fc.constant('guarded' as const), guard }),
  fc.record({ kind: fc.constant('late' as const), upTo: count }),
)
const token = fc.record({ hi: fc.integer({ min: -9, max: 9 }), lo: fc.nat() })
const repairRequest = fc.oneof(
  fc.record({ kind: fc.constant('sketch' as const), buckets: fc.constant(7) }),
  fc.record({ kind: fc.constant('fetch' as const), keys: fc.tuple(shortBytes) }),
  fc.record({ kind: fc.constant('merge' as const), entries: fc.tuple(entry) }),
)
const round = {
  sessionId: count,
  keyspace: word,
  range: fc.record({ left: token, right: token }),
  writeBarrier: count,
  upTo: count,
  purgeWatermark: count,
}

const rows: readonly Format[] = [
  format('a request to a replica', fc.record({ ...request, ask: replicaOperation }), {
    write: requests.encodeReplicaRequest,
    read: requests.decodeReplicaRequest,
  }),
  format('its reply', fc.record({ moment: clockTime, answer: replicaResult }), {
    write: requests.encodeReplicaReply,
    read: requests.decodeReplicaReply,
    truncates: true,
  }),
  format('many rows', fc.record({ ...request, entries: fc.tuple(entry) }), {
    write: requests.encodeWriteBatch,
    read: requests.decodeWriteBatch,
  }),
  format(
    'a version of a row',
    fc.record({ stamp, value: shortBytes, guard, bid: presentedToken }),
    { write: encodeRowVersion, read: decodeRowVersion, truncates: true },
  ),
  format(
    'what is asked of a source',
    fc.record({ source: hostId, move: word, epoch: count, from: shortBytes, to: shortBytes }),
    { write: streaming.StreamingRequest.encode, read: streaming.StreamingRequest.decode },
  ),
  format('the sum of a span', fc.record({ entries: count, bytes: count, hash: word }), {
    write: streaming.SpanDigest.encode,
    read: streaming.SpanDigest.decode,
  }),
  format(
    'a note of a copy',
    fc.record({
      kind: fc.constant('checkpoint' as const),
      move: word,
      spanId: word,
      source: hostId,
      key: shortBytes,
    }),
    { write: encodeJournalRecord, read: decodeJournalRecord },
  ),
  format(
    'the number of hints',
    fc.record({
      hostId: fc.constant('10000000-0000-0000-0000-000000000001'),
      count,
      bytes: count,
      lastUnhintedMissAt: count,
    }),
    {
      write: (totals) => hints.encodeHintTotals(totals).value,
      read: (value) =>
        hints.decodeHintTotals({
          ...hints.encodeHintTotals({
            hostId: '10000000-0000-0000-0000-000000000001',
            count: 1,
            bytes: 1,
            lastUnhintedMissAt: 1,
          }),
          value,
        }),
      truncates: true,
    },
  ),
  format(
    'a question of a repair',
    fc.record({
      leader: hostId,
      epoch: request.epoch,
      to: request.to,
      ...round,
      operation: repairRequest,
    }),
    { write: repairMessages.encodeRepairRequest, read: repairMessages.decodeRepairRequest },
  ),
]

export const formats: readonly Format[] = [
  ...ring,
  ...locks,
  ...metadataFormats,
  ...members,
  ...rows,
]
