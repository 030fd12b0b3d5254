/**
 * The field names that `RingView` had in earlier releases. `Node.ringView()` returns them next to
 * the current names, so that existing callers keep working.
 */
/* oxlint-disable typescript/no-deprecated -- this file defines the deprecated names */
import type { RingView } from './ring-view.js'

export interface RingViewWithAliases extends RingView {
  /** @deprecated Use `blockedChanges`. */
  readonly holds: RingView['blockedChanges']
  /** @deprecated Use `requestStatuses`. */
  readonly standings: RingView['requestStatuses']
  /** @deprecated Use `localRequests`. */
  readonly own: RingView['localRequests']
  /** @deprecated Use `pendingRequests`. */
  readonly intents: RingView['pendingRequests']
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
}

export function addDeprecatedAliases(view: RingView): RingViewWithAliases {
  return {
    ...view,
    holds: view.blockedChanges,
    standings: view.requestStatuses,
    own: view.localRequests,
    intents: view.pendingRequests,
    recalls: view.isFetchingHistory,
    foreigners: view.foreignRings,
    doubts: view.unconfirmedRecords,
    outgrown: view.unsupportedRecord,
    pledged: view.votedDigest,
    dropWaits: view.cleanupWaitsFor,
  }
}
