/**
 * Gossip metadata in which a node publishes its streaming progress, so that every agent can display
 * it.
 */
import { msg, setting, type MessageText } from '../../../base/text/message.ts'
import { isLiveMember } from '../../../gossip/member-status.ts'
import {
  STORE_KIND_METADATA_KEY,
  STREAMING_METADATA_KEY,
  findMetadataValue,
} from '../../../base/metadata-keys.ts'
import {
  mapCodec,
  decodePrefix,
  textTruncatedToChars,
  choice,
  encodeToBytes,
  truncatedList,
  list,
  struct,
  text,
  roundedVarint,
  type Codec,
  type Infer,
} from '../../../base/wire/codec.ts'
import { readUtf8 } from '../../../base/utf8.ts'
import type { GossipView } from '../../../gossip/view.ts'
import type { HostId } from '../../../gossip/identity.ts'

/** How often the data plane publishes its progress. */
export const STREAMING_REPORT_INTERVAL_MS = 2000

/**
 * Every member stores this entry for every node, so the number of movements and reasons is limited.
 */
const MAX_MOVES = 8
const MAX_WAIT_REASONS = 3
/**
 * Buffer size for the encoded entry: `MAX_MOVES` times a movement ID, a few numbers and
 * `MAX_WAIT_REASONS` strings.
 */
const MAX_ENCODED_BYTES = 16_384

/** A number or null, written as the number plus one, or 0. */
const nullableVarint = mapCodec(
  roundedVarint,
  (value: number | null) => (value === null ? 0 : value + 1),
  (raw) => (raw === 0 ? null : raw - 1),
)

/** The progress of one movement's stream to this node. `move` is the movement's ID. */
const ProgressCodec = struct({
  move: text(128),
  ranges: roundedVarint,
  rangesDone: roundedVarint,
  /** The fraction of rows received, 0..1, encoded in thousandths. */
  fraction: mapCodec(
    roundedVarint,
    (value: number) => value * 1000,
    (raw) => raw / 1000,
  ),
  /** Bytes of rows received since this process started streaming. */
  bytes: roundedVarint,
  /** Both are estimated from `fraction`; null before any rows have arrived. */
  bytesLeft: nullableVarint,
  secondsLeft: nullableVarint,
  /** Distinct descriptions of what the stream is waiting for. */
  waitsFor: truncatedList(textTruncatedToChars(100), MAX_WAIT_REASONS),
})

/**
 * Why a stream needs an operator: the disk is full, the disk is corrupt, or a single row is
 * corrupt. '' means that the stream resumes by itself.
 */
const StallCauseCodec = choice('', 'full', 'damaged', 'row')
export type StreamStallCause = Infer<typeof StallCauseCodec>
const causes = list(list(StallCauseCodec, MAX_WAIT_REASONS), MAX_MOVES)

export interface StreamProgress extends Infer<typeof ProgressCodec> {
  /** The cause behind each reason in `waitsFor`, in the same order. */
  readonly causes?: readonly StreamStallCause[]
}

const StreamingMetadataCodec = struct({
  streams: truncatedList(ProgressCodec, MAX_MOVES),
  /** Omitted if all causes are '', because releases up to 62f1bdf do not know this field. */
  causes: {
    write: (out, value) => {
      if (value.flat().some((cause) => cause !== '')) causes.write(out, value)
    },
    read: (from) => (from.remaining === 0 ? [] : causes.read(from)),
  } satisfies Codec<Infer<typeof causes>>,
})

export function encodeStreamProgress(all: readonly StreamProgress[]): Uint8Array | null {
  if (all.length === 0) return null
  const stallCauses = all
    .slice(0, MAX_MOVES)
    .map((each) => (each.causes ?? []).slice(0, MAX_WAIT_REASONS))
  return encodeToBytes(
    StreamingMetadataCodec,
    { streams: all, causes: stallCauses },
    MAX_ENCODED_BYTES,
  )
}

export function decodeStreamProgress(bytes: Uint8Array): readonly StreamProgress[] {
  const decoded = decodePrefix(StreamingMetadataCodec, bytes) ?? { streams: [], causes: [] }
  return decoded.streams.map((stream, i) => ({ ...stream, causes: decoded.causes[i] ?? [] }))
}

/** Describes a value of `STORE_KIND_METADATA_KEY` for use in messages. */
export function describeStoreKind(kind: string): string {
  switch (kind) {
    case 'kv':
      return 'the built-in store'
    case 'own':
      return 'an external store'
    default:
      return 'no store'
  }
}

/** Names the settings that give a node another kind of store. The kinds must differ. */
export function adviseStoreChange(from: string, to: string): MessageText {
  const toSetting = (kind: string): MessageText => setting(kind === 'kv' ? 'kv' : 'externalData')
  if (from === '') return msg`Restart it with ${toSetting(to)}`
  if (to === '') return msg`Restart it without ${toSetting(from)}, with an empty data directory`
  return msg`Restart it with ${toSetting(to)} instead of ${toSetting(from)}, and an empty data directory`
}

export interface NodeStreamProgress extends StreamProgress {
  readonly name: string
  readonly hostId: HostId
}

/** Returns each member's store kind by host ID; '' for a node without a data plane. */
export function getStoreKinds({ members }: GossipView): Map<HostId, string> {
  const current = members.filter(({ gone }) => gone === null)
  return new Map(
    current.map(({ hostId, facts }) => {
      const value = findMetadataValue(facts, STORE_KIND_METADATA_KEY)
      return [hostId, (value && readUtf8(value)) ?? '']
    }),
  )
}

/**
 * Returns the progress of all streams in the cluster, ordered by host ID. Skips nodes that are
 * down.
 */
export function listStreamProgress({ members }: GossipView): NodeStreamProgress[] {
  return members.flatMap(({ name, hostId, gone, liveness, facts }) => {
    const entry = facts.find(({ key }) => key === STREAMING_METADATA_KEY)
    if (entry === undefined || !isLiveMember({ liveness, gone })) return []
    return decodeStreamProgress(entry.value).map((each) => ({ name, hostId, ...each }))
  })
}
