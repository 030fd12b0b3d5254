/**
 * Rules for this agent's requests to remove or replace a node.
 *
 * Such a request ends if its target comes back up or stays up; otherwise it would remove the node
 * at its next ordinary restart. It also ends when its agent stops, because the agent could miss the
 * node's return.
 */
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  createChangeRequest,
  getRemovedHosts,
  MAX_HOSTS_PER_REQUEST,
  NO_AUTHOR,
  type ChangeRequest,
} from '../../change-request.ts'
import type { BlockedChange } from '../../plan/planner-result.ts'
import type { RingRecord } from '../../record/record.ts'
import { mergeRemovals, wouldBeRejected } from '../preview/removal-cycles.ts'
import type { RequestContext } from './request-context.ts'

/**
 * How long the target of a removal or replacement may still appear up. A replacement node may
 * submit its request before the failure is detected.
 */
const DETECTION_GRACE_MS: Millis = 30_000

/** Watches the nodes that this agent's requests would remove or replace. */
export class RemovalTargets {
  private readonly context: RequestContext
  /**
   * IDs of the requests whose targets were all suspect or down at the last tick. These end as soon
   * as a target is up; others end only after `DETECTION_GRACE_MS`. Bounded by the local requests.
   */
  private idsWithAbsentTargets: ReadonlySet<string> = new Set()
  /** Targets that turned out to be up. Bounded by the members. */
  private readonly foundUp = new Set<HostId>()

  constructor(context: RequestContext) {
    this.context = context
  }

  wasFoundUp(hostId: HostId): boolean {
    return this.foundUp.has(hostId)
  }

  /** Withdraws a request if one of its targets is up again, or still up after the grace period. */
  withdrawIfTargetIsUp(request: ChangeRequest, now: Millis): void {
    const { peers, local, pending, history } = this.context
    const { id, change } = request
    const up = getRemovedHosts(change).find((hostId) => peers.isUp(hostId))
    if (up === undefined) return
    const isGraceOver = now - (pending.getFirstSeenAt(id) ?? Infinity) >= DETECTION_GRACE_MS
    if (!this.idsWithAbsentTargets.has(id) && !isGraceOver) return
    this.foundUp.add(up)
    local.withdraw(id)
    history.reportEnded(request, 'node-up', now, up)
  }

  /** Notes for the next tick which of these requests have only absent targets. */
  noteAbsentTargets(requests: readonly ChangeRequest[]): void {
    const { peers } = this.context
    const hasOnlyAbsentTargets = ({ change }: ChangeRequest): boolean => {
      const targets = getRemovedHosts(change)
      return targets.length > 0 && !targets.some((hostId) => peers.isUp(hostId))
    }
    this.idsWithAbsentTargets = new Set(requests.filter(hasOnlyAbsentTargets).map(({ id }) => id))
  }
}

/**
 * Resolves removals that each wait for the other's dead nodes. Each requesting agent replaces its
 * request by a removal of all those nodes.
 */
export function mergeDeadlockedRemovals(
  { local, pending }: RequestContext,
  record: RingRecord,
  blocked: readonly BlockedChange[],
  now: Millis,
): void {
  for (const { id, author, base, stamp: timestamp, change } of local.undecided) {
    if (change.kind !== 'remove' || author === NO_AUTHOR) continue
    const missing = blocked.find((entry) => entry.id === id)?.missing ?? []
    const others = pending.all.flatMap(({ change: other }) =>
      other.kind === 'remove' && other.hostIds.some((hostId) => missing.includes(hostId))
        ? [other]
        : [],
    )
    const merged = mergeRemovals(record, [change, ...others])
    const addsNothing = merged.hostIds.every((hostId) => change.hostIds.includes(hostId))
    if (addsNothing || merged.hostIds.length > MAX_HOSTS_PER_REQUEST) continue
    // A request that was accepted must not end because another operator has not accepted data loss.
    if (change.loseData && wouldBeRejected(record, merged)) continue
    local.withdraw(id)
    local.addAndAnnounce(createChangeRequest(author, base, timestamp, merged), now)
  }
}
