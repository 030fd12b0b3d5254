/**
 * Decides how long a stopping ephemeral agent waits for its leave. If it gives up too early, its
 * votes are lost, and the members that remain may never have a majority again.
 */
import type { Millis } from '../../base/machine.ts'
import { findRingMember, type RingRecord } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { RingView } from '../../reports/ring-view.ts'

/** The agent gives up after this long without progress. */
export const HANDOVER_STALL_MS: Millis = 3000

/** Changes with each step of a leave, or of a change that it waits behind. */
export function describeProgress(record: RingRecord | undefined): string {
  const { members = [], moves = [], locks } = record ?? {}
  return JSON.stringify([members.length, moves.map(({ id, stage }) => [id, stage]), locks])
}

/** Whether the next step waits only for the voters' round, which takes seconds on a busy host. */
export function isBeingDecided({
  current,
  frozen,
  blockedChanges,
  pendingRequests,
}: RingView): boolean {
  const { moves = [] } = current?.record ?? {}
  const next: readonly { id: string }[] = moves.length > 0 ? moves : pendingRequests
  return !frozen && next.some(({ id }) => blockedChanges.every((blocked) => blocked.id !== id))
}

/** Whether this node's leave is still under way, and a member that is not stopping would gain by it. */
export function isHandoverNeeded(
  self: HostId,
  { current, pendingRequests, peers }: Pick<RingView, 'current' | 'pendingRequests' | 'peers'>,
): boolean {
  if (current === null) return false
  const { record } = current
  const isLeaving = (hostId: HostId): boolean =>
    findRingMember(record, hostId)?.state === 'leaving' ||
    pendingRequests.some(({ change }) => change.kind === 'leave' && change.hostId === hostId)
  const stays = ({ hostId, present }: RingView['peers'][number]): boolean =>
    present && findRingMember(record, hostId) !== undefined && !isLeaving(hostId)
  return isLeaving(self) && peers.some(stays)
}
