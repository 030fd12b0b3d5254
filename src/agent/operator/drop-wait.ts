/** Waits for a drop. Until it is applied, the old keyspace takes rows that then vanish. */
import type { Millis } from '../../base/machine.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { findRingMember } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import { refuse, type OperatorRefusal, type Unchanged } from '../../operations/decision.ts'
import { adviseOnPendingDrop } from '../../operations/guards/drop-guard.ts'
import { findChangeState } from '../../reports/change-state.ts'
import type { RingView } from '../../reports/ring-view.ts'
import type { OperatorSources } from './operator-sources.ts'
import type { Submitted } from './operator.ts'

const POLL_INTERVAL_MS: Millis = 50

/** Resolves once all reachable members have applied the drop, to the names of the others. */
export async function waitForDrop(
  keyspace: string,
  accepted: Submitted | Unchanged,
  sources: OperatorSources,
  deadline: Millis,
): Promise<string[] | OperatorRefusal> {
  const { ids } = accepted
  const { epoch = 0 } = accepted.kind === 'unchanged' ? accepted : {}
  const preview = accepted.kind === 'submitted' ? accepted.preview : undefined
  const waitsFor = preview?.kind === 'waits' ? preview.why : 'the ring has not decided it'
  for (;;) {
    const ring = sources.ring()
    const changes = ids.map((id) => findChangeState(id, ring))
    for (const each of changes)
      if (each?.state === 'refused' || each?.state === 'cancelled')
        return refuse(`change.${each.state}`, `The drop was not applied: ${each.why.join('; ')}`)
    const ends = changes.map((each) => (each?.state === 'done' ? each.epoch : Infinity))
    const endEpoch = Math.max(epoch, ...ends)
    const laggards = endEpoch === Infinity ? undefined : listMembersBefore(endEpoch, ring)
    if (laggards?.length === 0) return listUnreached(endEpoch, ring, sources.view([]).self)
    if (sources.scope.now() < deadline && (await sources.scope.sleep(POLL_INTERVAL_MS))) continue
    const why =
      laggards === undefined ? waitsFor : `${laggards.join(', ')} did not apply it in time`
    const message = `The drop of ${keyspace} is still pending: ${why}. Rows that are written before it ends vanish with it.`
    return refuse('keyspace.late', message, ...ids.map(adviseOnPendingDrop))
  }
}

/** Returns the names of the other members that are not known to have applied an epoch. */
function listUnreached(
  epoch: number,
  { current, clusterId, peers }: RingView,
  self: HostId,
): string[] {
  const upToDate = peers.filter((peer) => peer.clusterId === clusterId && peer.epoch >= epoch)
  const reached = new Set([self, ...upToDate.map(({ hostId }) => hostId)])
  const members = current?.record.members ?? []
  return members
    .flatMap(({ hostId, name }) => (reached.has(hostId) ? [] : name))
    .sort(compareNatural)
}

/** Returns the names of the reachable members of this ring that have not applied an epoch. */
function listMembersBefore(epoch: number, { current, clusterId, peers }: RingView): string[] {
  return peers
    .filter((peer) => peer.present && peer.clusterId === clusterId && peer.epoch < epoch)
    .flatMap(({ hostId }) => (current && findRingMember(current.record, hostId)?.name) ?? [])
}
