/** The progress of a node's copies, as a fact of gossip, so that every agent can show it. */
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
 * The data plane beside a node, as text: `kv` for the reference one, `own` for one of the
 * operator's. A node without a data plane does not publish the fact.
 */
export const DATA_FACT = 'keeps'

/** All members hold this fact of each node, so it names this many movements and reasons at most. */
const MOVES = 8
const REASONS = 3
/**
 * Room for the encoded fact, in bytes: MOVES times a movement id, a few numbers and REASONS texts.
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
  /** The part of the rows that is here, 0..1, told in thousandths. */
  fraction: as(
    varint,
    (value: number) => Math.round(value * 1000),
    (held) => held / 1000,
  ),
  /** Bytes of rows that have arrived since this process began to copy. */
  bytes: varint,
  /** Both are estimated from `fraction`; null before any rows have arrived. */
  bytesLeft: estimate,
  secondsLeft: estimate,
  /** What the copy waits for, each reason once, in words. */
  waitsFor: first(brief(100), REASONS),
})

/**
 * Why a copy waits for an operator: the disk is full, the disk is damaged, or a single row is. '':
 * the copy goes on by itself.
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
  /** Left out if all are '': releases up to 62f1bdf do not know this field. */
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

/** The value of DATA_FACT in words. */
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

/** The DATA_FACT of each member, by host id; '' for a node without a data plane. */
export function keptIn({ members }: GossipView): Map<HostId, string> {
  const kept = members.filter(({ gone }) => gone === null)
  return new Map(
    kept.map(({ hostId, facts }) => {
      const value = facts.find(({ key }) => key === DATA_FACT)?.value
      return [hostId, (value && readUtf8(value)) ?? '']
    }),
  )
}

/** The progress of all copies in the cluster, in order of host id. A node that is down copies nothing. */
export function copiesIn({ members }: GossipView): NodeCopies[] {
  return members.flatMap(({ name, hostId, gone, liveness, facts }) => {
    const fact = facts.find(({ key }) => key === COPY_FACT)
    if (fact === undefined || gone !== null || liveness === 'down') return []
    return readCopyFact(fact.value).map((each) => ({ name, hostId, ...each }))
  })
}
