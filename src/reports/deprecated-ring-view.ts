/**
 * The field names that `RingView` had in earlier releases. `Node.ringView()` returns them next to
 * the current names, so that existing callers keep working.
 */
/* oxlint-disable typescript/no-deprecated -- this file defines the deprecated names */
import type { MonotonicMillis } from '../base/machine.js'
import type { HostId } from '../gossip/identity.js'
import type { WallTime } from '../gossip/table/wall-time.js'
import type { ChangeRequest } from '../cluster/change-request.js'
import type { RingView } from './ring-view.js'

interface RequestWithAliases extends ChangeRequest {
  /** @deprecated Use `change`. */
  readonly wish: ChangeRequest['change']
}

export interface RingViewWithAliases extends RingView {
  readonly localRequests: readonly RequestWithAliases[]
  readonly pendingRequests: readonly RequestWithAliases[]
  /** @deprecated Use `initialMembers`. */
  readonly founders: RingView['initialMembers']
  /** @deprecated Use `blockedChanges`. */
  readonly holds: RingView['blockedChanges']
  /** @deprecated Use `requestStatuses`. */
  readonly standings: RingView['requestStatuses']
  /** @deprecated Use `localRequests`. */
  readonly own: readonly RequestWithAliases[]
  /** @deprecated Use `pendingRequests`. */
  readonly intents: readonly RequestWithAliases[]
  /** @deprecated Use `isFetchingHistory`. */
  readonly recalls: RingView['isFetchingHistory']
  /** @deprecated Use `foreignRings`. */
  readonly foreigners: RingView['foreignRings']
  /** @deprecated Use `unconfirmedRecords`. */
  readonly doubts: RingView['unconfirmedRecords']
  /** @deprecated Use `unsupportedRecord`. */
  readonly outgrown: RingView['unsupportedRecord']
  /** @deprecated Use `votedDigest`. */
  readonly pledged: RingView['votedDigest']
  /** @deprecated Use `cleanupWaitsFor`. */
  readonly dropWaits: RingView['cleanupWaitsFor']
  /** @deprecated Use `autoReplaceFrom`, which has the same times on the wall clock. */
  readonly downSince?: ReadonlyMap<HostId, MonotonicMillis>
}

export function addDeprecatedAliases(view: RingView, wallTime: WallTime): RingViewWithAliases {
  const localRequests = view.localRequests.map(addRequestAliases)
  const pendingRequests = view.pendingRequests.map(addRequestAliases)
  return {
    ...view,
    localRequests,
    pendingRequests,
    founders: view.initialMembers,
    holds: view.blockedChanges,
    standings: view.requestStatuses,
    own: localRequests,
    intents: pendingRequests,
    recalls: view.isFetchingHistory,
    foreigners: view.foreignRings,
    doubts: view.unconfirmedRecords,
    outgrown: view.unsupportedRecord,
    pledged: view.votedDigest,
    dropWaits: view.cleanupWaitsFor,
    downSince: new Map(
      Array.from(view.autoReplaceFrom ?? [], ([hostId, at]) => [hostId, wallTime.toMonotonic(at)]),
    ),
  }
}

function addRequestAliases(request: ChangeRequest): RequestWithAliases {
  return { ...request, wish: request.change }
}
