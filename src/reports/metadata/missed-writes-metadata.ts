/**
 * Tracks which replicas may lack writes. Each coordinator publishes the replicas that missed its
 * writes, and any agent can merge these metadata entries. The entry of a coordinator that is down
 * or stopped still counts; that of one that left the ring or lost its disk does not.
 */
import type { WallMillis } from '../../base/machine.ts'
import { MISSED_WRITES_METADATA_KEY, findMetadataValue } from '../../base/metadata-keys.ts'
import {
  roundedVarint,
  decodePrefix,
  encodeToBytes,
  truncatedList,
  struct,
  type Infer,
} from '../../base/wire/codec.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { GossipView } from '../../gossip/view.ts'
import { hostId } from '../../cluster/record/fields.ts'
import { findRingMember, type RingRecord } from '../../cluster/record/record.ts'

/**
 * The writes to one keyspace that one replica may have missed. Times are epoch milliseconds. The
 * API returns these fields, so their names are frozen.
 */
export interface MissedWrites {
  readonly hostId: HostId
  readonly keyspace: string
  /** The ring epoch in which the replica last missed a write. */
  readonly epoch: number
  /** When the first absence with a missed write began. */
  readonly from: WallMillis
  /** The total length of all such absences that have ended, in milliseconds. */
  readonly away: number
  /** When the current absence began, or 0 if the replica is back. */
  readonly since: WallMillis
  /**
   * Whether a hint was written for every missed row. Absent in entries from builds without hinted
   * handoff.
   */
  readonly hinted?: boolean
}

/** Maximum number of replicas in one coordinator's entry. */
const MAX_ABSENCES = 256
/** A host ID and three times. */
const MAX_ABSENCE_BYTES = 16 + 3 * 8

/** The absences of one replica, across all keyspaces. */
const Absence = struct({
  hostId,
  /** When the replica's first absence began, in epoch ms. */
  from: roundedVarint,
  /** Total downtime excluding the current absence, in ms. */
  away: roundedVarint,
  /** When the current absence began, in epoch ms, or 0 while the replica is up. */
  since: roundedVarint,
})
export type Absence = Infer<typeof Absence>
const Absences = truncatedList(Absence, MAX_ABSENCES)

/** Returns null, which deletes the entry, if no replica is known to have missed a write. */
export function encodeMissedWrites(all: readonly MissedWrites[]): Uint8Array | null {
  const absences = mergeAbsences(all)
  return absences.length === 0
    ? null
    : encodeToBytes(Absences, absences, 8 + MAX_ABSENCES * MAX_ABSENCE_BYTES)
}

/** Returns each replica's total downtime up to `now`: the longest that any coordinator reports. */
export function collectMissedWrites(
  { members }: Pick<GossipView, 'members'>,
  now: WallMillis,
  record?: RingRecord,
): { readonly hostId: HostId; readonly from: WallMillis; readonly away: number }[] {
  const absences = members.flatMap(({ hostId, gone, liveness, facts }) => {
    const value = findMetadataValue(facts, MISSED_WRITES_METADATA_KEY)
    const hasLeft = gone !== null && (record && findRingMember(record, hostId)) === undefined
    if (hasLeft || value === undefined) return []
    return decodeMissedWrites(value).map(({ since, away, ...each }) => {
      // A coordinator that is down cannot report that the replica is back.
      const returnedAt = liveness === 'down' ? findUpSince(members, each.hostId) : 0
      const end = returnedAt > since ? returnedAt : now
      return { ...each, away: away + (since > 0 ? Math.max(0, end - since) : 0), since: 0 }
    })
  })
  return mergeAbsences(absences)
}

/** @returns 0 for a member that is down or unknown */
function findUpSince(members: GossipView['members'], wanted: HostId): number {
  return (
    members.find(({ hostId, liveness }) => hostId === wanted && liveness !== 'down')?.since ?? 0
  )
}

export function decodeMissedWrites(bytes: Uint8Array): readonly Absence[] {
  return decodePrefix(Absences, bytes) ?? []
}

/** Merges the absences of each replica into one, sorted by host ID. */
function mergeAbsences(all: readonly Absence[]): Absence[] {
  const found = new Map<HostId, Absence>()
  for (const { hostId, from, away, since } of all) {
    const other = found.get(hostId)
    const startTimes = [since, other?.since ?? 0].filter((time) => time > 0)
    found.set(hostId, {
      hostId,
      from: Math.min(from, other?.from ?? from),
      away: Math.max(away, other?.away ?? 0),
      since: startTimes.length === 0 ? 0 : Math.min(...startTimes),
    })
  }
  return [...found.values()].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}
