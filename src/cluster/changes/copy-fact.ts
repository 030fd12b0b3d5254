/**
 * Gossip metadata in which a node publishes its streaming progress, so that every agent can display
 * it.
 */
import {
  as,
  beginning,
  brief,
  choice,
  encoded,
  first,
  list,
  struct,
  text,
  varint,
  type Codec,
  type Infer,
} from '../../base/codec.js'
import { readUtf8 } from '../../base/utf8.js'
import type { GossipView } from '../../gossip/view.js'
import type { HostId } from '../../gossip/identity.js'

export const COPY_FACT = 'copying'

/**
 * Metadata key for the kind of store that a node runs: `kv` for the built-in store, `own` for an
 * external one. Not published by a node without a data plane.
 */
export const DATA_FACT = 'keeps'

/**
 * Every member stores this entry for every node, so the number of movements and reasons is limited.
 */
const MOVES = 8
const REASONS = 3
/**
 * Buffer size for the encoded entry: `MOVES` times a movement ID, a few numbers and `REASONS`
 * strings.
 */
const CAPACITY = 16_384

/** A number or null, written as the number plus one, or 0. */
const estimate = as(
  varint,
  (value: number | null) => (value === null ? 0 : value + 1),
  (held) => (held === 0 ? null : held - 1),
)

const Told = struct({
  move: text(128),
  ranges: varint,
  rangesDone: varint,
  /** The fraction of rows received, 0..1, encoded in thousandths. */
  fraction: as(
    varint,
    (value: number) => Math.round(value * 1000),
    (held) => held / 1000,
  ),
  /** Bytes of rows received since this process started streaming. */
  bytes: varint,
  /** Both are estimated from `fraction`; null before any rows have arrived. */
  bytesLeft: estimate,
  secondsLeft: estimate,
  /** Distinct descriptions of what the stream is waiting for. */
  waitsFor: first(brief(100), REASONS),
})

/**
 * Why a stream needs an operator: the disk is full, the disk is corrupt, or a single row is
 * corrupt. '' means that the stream resumes by itself.
 */
const Cause = choice('', 'full', 'damaged', 'row')
export type CopyCause = Infer<typeof Cause>
const causes = list(list(Cause, REASONS), MOVES)

export interface CopyProgress extends Infer<typeof Told> {
  /** The cause behind each reason in `waitsFor`, in the same order. */
  readonly causes?: readonly CopyCause[]
}

const Copying = struct({
  copies: first(Told, MOVES),
  /** Omitted if all causes are '', because releases up to 62f1bdf do not know this field. */
  causes: {
    write: (out, value) => {
      if (value.flat().some((cause) => cause !== '')) causes.write(out, value)
    },
    read: (from) => (from.left === 0 ? [] : causes.read(from)),
  } satisfies Codec<Infer<typeof causes>>,
})

export function copyFactBytes(all: readonly CopyProgress[]): Uint8Array | null {
  if (all.length === 0) return null
  const told = all.slice(0, MOVES).map((each) => (each.causes ?? []).slice(0, REASONS))
  return encoded(Copying, { copies: all, causes: told }, CAPACITY)
}

export function readCopyFact(bytes: Uint8Array): readonly CopyProgress[] {
  const told = beginning(Copying, bytes) ?? { copies: [], causes: [] }
  return told.copies.map((copy, i) => ({ ...copy, causes: told.causes[i] ?? [] }))
}

/** Describes a value of `DATA_FACT` for use in messages. */
export function keeping(kind: string): string {
  switch (kind) {
    case 'kv':
      return 'the built-in store'
    case 'own':
      return 'an external store'
    default:
      return 'no store'
  }
}

export interface NodeCopies extends CopyProgress {
  readonly name: string
  readonly hostId: HostId
}

/** Returns each member's store kind by host ID; '' for a node without a data plane. */
export function keptIn({ members }: GossipView): Map<HostId, string> {
  const kept = members.filter(({ gone }) => gone === null)
  return new Map(
    kept.map(({ hostId, facts }) => {
      const value = facts.find(({ key }) => key === DATA_FACT)?.value
      return [hostId, (value && readUtf8(value)) ?? '']
    }),
  )
}

/**
 * Returns the progress of all streams in the cluster, ordered by host ID. Skips nodes that are
 * down.
 */
export function copiesIn({ members }: GossipView): NodeCopies[] {
  return members.flatMap(({ name, hostId, gone, liveness, facts }) => {
    const fact = facts.find(({ key }) => key === COPY_FACT)
    if (fact === undefined || gone !== null || liveness === 'down') return []
    return readCopyFact(fact.value).map((each) => ({ name, hostId, ...each }))
  })
}
