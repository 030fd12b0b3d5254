/**
 * Finds running nodes that advertise the same address. Messages reach only one of them, so the other
 * seems to fail again and again.
 *
 * A shared address alone proves nothing, because a new node often takes over that of a dead one.
 * So one node must have shown a sign of life while the other was running.
 */
import type { Address, WallMillis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import type { Evidence, MemberView } from '../gossip/view.ts'
import { INCIDENT_WINDOW_MS } from './stability.ts'

export interface AddressConflict {
  readonly address: Address
  readonly members: readonly MemberView[]
}

export function findAddressConflicts(
  members: readonly MemberView[],
  getEvidence: (hostId: HostId) => readonly Evidence[],
  now: WallMillis,
): AddressConflict[] {
  const ranAlongside = (member: MemberView, holder: MemberView): boolean => {
    if (member === holder || member.self || !isLiveMember(holder)) return false
    const times = listSignsOfLife(getEvidence(member.hostId), now)
    if (holder.self) return times.length > 0
    const cameUp = getEvidence(holder.hostId).findLast(({ kind }) => kind === 'up')
    const upSince = cameUp?.time ?? holder.since
    const lastHeardAt = now - (holder.silence ?? Infinity)
    return times.some((time) => upSince < time && time < lastHeardAt)
  }
  const listed = members.filter(({ gone }) => gone === null)
  return [...Map.groupBy(listed, ({ address }) => address)].flatMap(([address, sharing]) => {
    const conflicting = sharing.filter((one) =>
      sharing.some((other) => ranAlongside(one, other) || ranAlongside(other, one)),
    )
    return conflicting.length === 0 ? [] : [{ address, members: conflicting }]
  })
}

/**
 * Returns the recent times at which a member came back or refuted a suspicion. Entries before it last
 * came up may concern another address, and the first entry may be a rumor about a dead node.
 */
function listSignsOfLife(evidence: readonly Evidence[], now: WallMillis): WallMillis[] {
  const lastUp = evidence.findLastIndex(({ kind }) => kind === 'up')
  return evidence
    .slice(Math.max(lastUp, 1))
    .filter(({ kind, time }) => ['up', 'refuted'].includes(kind) && now - time < INCIDENT_WINDOW_MS)
    .map(({ time }) => time)
}
