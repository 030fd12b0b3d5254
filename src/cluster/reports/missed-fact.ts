/**
 * Which replicas may lack writes. Each coordinator publishes the replicas that missed its writes, and any
 * agent can merge these facts. The fact of a coordinator that is down or stopped still counts; that of one
 * that left the ring, or lost its disk, is gone.
 */
import { as, beginning, encoded, first, struct, varint, type Infer } from '../../base/codec.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView } from '../../gossip/view.js'
import { hostId } from '../record/fields.js'
import { memberOf, type RingRecord } from '../record/record.js'

/** What one replica may lack of one keyspace. Times are epoch milliseconds. */
export interface Missed {
  readonly hostId: HostId
  readonly keyspace: string
  /** The epoch of the record under which the replica missed the last write. */
  readonly epoch: number
  /** When the first absence with a missed write began. */
  readonly from: number
  /** The length of all such absences that are over, in milliseconds. */
  readonly away: number
  /** When the present absence began; 0: the replica is back. */
  readonly since: number
  /** A hint was written for each missed row; absent in entries of builds that knew no hints. */
  readonly hinted?: boolean
}

export const MISSED_FACT = 'missed'

/** Most replicas that one coordinator names. */
const MOST = 256
/** Most bytes of one absence: a host id and three times. */
const EACH_BYTES = 16 + 3 * 8

const time = as(varint, Math.round, (held) => held)

/** The absences of one replica, over all keyspaces. */
const Absence = struct({
  hostId,
  /** When its first absence began, in epoch ms. */
  from: time,
  /** How long it was away in all, without the present absence, in ms. */
  away: time,
  /** When the present absence began, in epoch ms; 0 while the replica is there. */
  since: time,
})
export type Absence = Infer<typeof Absence>
const Absences = first(Absence, MOST)

/** null: no replica is known to lack anything, and no fact is needed. */
export function missedFactBytes(all: readonly Missed[]): Uint8Array | null {
  const told = together(all)
  return told.length === 0 ? null : encoded(Absences, told, 8 + MOST * EACH_BYTES)
}

/** How long each replica was away in all by now: the longest time that any coordinator names. */
export function missedIn(
  { members }: Pick<GossipView, 'members'>,
  now: number,
  record?: RingRecord,
): { readonly hostId: HostId; readonly from: number; readonly away: number }[] {
  const told = members.flatMap(({ hostId, gone, liveness, facts }) => {
    const value = facts.find(({ key }) => key === MISSED_FACT)?.value
    const isOut = gone !== null && (record && memberOf(record, hostId)) === undefined
    if (isOut || value === undefined) return []
    return readMissed(value).map(({ since, away, ...each }) => {
      // A coordinator that is down cannot tell that the replica is back.
      const back = liveness === 'down' ? upSince(members, each.hostId) : 0
      const end = back > since ? back : now
      return { ...each, away: away + (since > 0 ? Math.max(0, end - since) : 0), since: 0 }
    })
  })
  return together(told)
}

/** @returns 0 for a member that is down or unknown */
function upSince(members: GossipView['members'], wanted: HostId): number {
  return (
    members.find(({ hostId, liveness }) => hostId === wanted && liveness !== 'down')?.since ?? 0
  )
}

export function readMissed(bytes: Uint8Array): readonly Absence[] {
  return beginning(Absences, bytes) ?? []
}

/** Merges the absences of each replica into one; in order of host id. */
function together(all: readonly Absence[]): Absence[] {
  const found = new Map<HostId, Absence>()
  for (const { hostId, from, away, since } of all) {
    const other = found.get(hostId)
    const begun = [since, other?.since ?? 0].filter((time) => time > 0)
    found.set(hostId, {
      hostId,
      from: Math.min(from, other?.from ?? from),
      away: Math.max(away, other?.away ?? 0),
      since: begun.length === 0 ? 0 : Math.min(...begun),
    })
  }
  return [...found.values()].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}
