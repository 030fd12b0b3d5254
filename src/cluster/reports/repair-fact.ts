/**
 * The metadata entry with a node's repair progress: up to what time its replicas are known to be
 * consistent, and for which members it stores hints. It lets any agent show the repair status of
 * the whole cluster.
 */
import {
  as,
  beginning,
  encoded,
  first,
  struct,
  text,
  varint,
  type Codec,
  type Infer,
} from '../../base/codec.js'
import type { Millis } from '../../base/machine.js'
import { hostId } from '../record/fields.js'
import type { Proof } from './proof.js'

export const REPAIR_FACT = 'repair'

// Every member stores this entry for every node, so its lists are short. Items beyond the limits
// are omitted.
/** The keyspaces with the oldest repairs are reported first. */
export const PROOFS = 16
/** Maximum number of members for which hints are reported. */
const HINTED = 32
/** Maximum number of members per keyspace that are reported as blocking its repair. */
const WAITED = 4
/** Maximum length of a keyspace label. */
const LABEL_BYTES = 65
/** Upper bound on the encoded size, at 16 bytes per host ID. */
const CAPACITY = 8 + PROOFS * (LABEL_BYTES + 20 + WAITED * 16) + HINTED * 32

/**
 * Times are rounded down to the minute, so that a rising watermark does not republish the entry
 * constantly.
 */
const MINUTE: Millis = 60_000
const minutes = as(
  varint,
  (time: Millis) => Math.floor(time / MINUTE),
  (held) => held * MINUTE,
)

/**
 * Codec for a keyspace's repair watermark. `since` is written only if `upTo` is null, meaning that
 * no repair has completed yet.
 */
const extent: Codec<Pick<Proof, 'upTo' | 'since'>> = {
  write: (out, { upTo, since }) => {
    minutes.write(out, upTo ?? 0)
    if ((upTo ?? 0) < MINUTE) minutes.write(out, since)
  },
  read: (from) => {
    const upTo = minutes.read(from)
    return upTo === 0 ? { upTo: null, since: minutes.read(from) } : { upTo, since: 0 }
  },
}
const Proved = struct({
  keyspace: text(LABEL_BYTES),
  extent,
  marks: varint,
  waitsFor: first(hostId, WAITED),
})

const Repair = struct({
  proofs: first(
    as(
      Proved,
      ({ upTo, since, ...proof }: Proof) => ({ ...proof, extent: { upTo, since } }),
      ({ extent: said, ...proof }) => ({ ...proof, ...said }),
    ),
    PROOFS,
  ),
  /**
   * The number of hints stored for each member. `more` is when the member last missed a row for
   * which there was no space for a hint.
   */
  hints: first(struct({ hostId, count: varint, more: minutes }), HINTED),
})
export type Repair = Infer<typeof Repair>

/** Returns null if there is nothing to report. */
export function repairFactBytes({ proofs, hints }: Repair): Uint8Array | null {
  if (proofs.length + hints.length === 0) return null
  const least = [...proofs].sort((a, b) => (a.upTo ?? 0) - (b.upTo ?? 0))
  return encoded(Repair, { proofs: least, hints }, CAPACITY)
}

export function readRepairFact(bytes: Uint8Array): Repair {
  return beginning(Repair, bytes) ?? { proofs: [], hints: [] }
}
