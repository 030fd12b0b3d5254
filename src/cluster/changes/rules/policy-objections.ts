/** Checks automatic requests against the cluster's settings and this node's own observations. */
import type { Millis } from '../../../base/machine.ts'
import { LOAD_METADATA_KEY } from '../../../base/metadata-keys.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { NO_AUTHOR, type ChangeRequest, type RingChange } from '../../change-request.ts'
import { parseClusterSettings } from '../../cluster-settings.ts'
import type { Peers } from '../state/peers.ts'
import { cannotCompleteWithout } from '../../plan/barriers.ts'
import { NO_ACKS } from '../../plan/plan.ts'
import { formatNodeNames, getNodeName, type RingRecord } from '../../record/record.ts'
import { isWorthRebalancing } from './auto-rebalance.ts'
import { findAutoRemovalToRollBack } from './auto-replace.ts'
import { isExemptFromAutoReplace } from '../requests/cancel-requests.ts'
import { predictChangeRisks } from '../preview/change-risks.ts'
import { DETECTION_SPREAD_MS } from './join-cancellation.ts'
import { decodeLoad, type MemberLoad } from '../wire/load-metadata.ts'
import { findJoinMove } from '../preview/preview.ts'

/** Nodes that went down within this window are removed together. */
export const CORRELATED_FAILURE_WINDOW_MS: Millis = DETECTION_SPREAD_MS
export const SECOND_MS: Millis = 1000
export const RISK_POLL_INTERVAL_MS: Millis = 30_000

/**
 * Returns why this node sees no grounds for an automatic request of the voters. Undefined if it
 * does, or if the request has an author. Used both to withdraw requests and to object to proposals.
 */
export function findPolicyObjection(
  { author, change }: ChangeRequest,
  record: RingRecord,
  peers: Peers,
  now: Millis,
): string | undefined {
  if (author !== NO_AUTHOR) return undefined
  const { autoReplace, autoReplaceAfter, autoRebalance } = parseClusterSettings(record.config)
  switch (change.kind) {
    case 'remove': {
      const { hostIds } = change
      // Joining nodes whose movement is rolling back are removed even without autoReplace.
      if (hostIds.every((hostId) => findJoinMove(record, hostId)?.stage === 'back'))
        return undefined
      if (!autoReplace) return 'autoReplace is off'
      const exempt = hostIds.find((hostId) =>
        isExemptFromAutoReplace(record, hostId, getGeneration(hostId, peers)),
      )
      if (exempt !== undefined) return `the removal of ${getNodeName(record, exempt)} was cancelled`
      const minDowntime = autoReplaceAfter * SECOND_MS - CORRELATED_FAILURE_WINDOW_MS
      const notDue = hostIds.find(
        (hostId) => (peers.downtime.countedFor(hostId, now) ?? 0) < minDowntime,
      )
      return notDue === undefined
        ? findRiskObjection(change, record, peers)
        : `${getNodeName(record, notDue)} has not been down long enough, as seen by this voter`
    }
    case 'rebalance':
      if (!autoRebalance) return 'autoRebalance is off'
      return isWorthRebalancing(record)
        ? findRiskObjection(change, record, peers)
        : 'the ring is already balanced'
    case 'replaceVoters':
    case 'cancel':
      // An operator's cancellation of an automatic request has no author either.
      return undefined
    default:
      return `the request has no author, and no automatic policy requests ${change.kind}`
  }
}

/**
 * An automatic removal is rolled back only if a majority sees a reason. Otherwise one voter that
 * reaches the target would keep undoing what the others keep starting.
 */
export function findObjectionToRollback(
  request: ChangeRequest,
  record: RingRecord,
  peers: Peers,
): string | undefined {
  const move = findAutoRemovalToRollBack(request, record)
  if (move === undefined || move.nodes.some((hostId) => peers.isPresent(hostId))) return undefined
  const absent = record.members.map(({ hostId }) => hostId).filter((each) => !peers.isPresent(each))
  return cannotCompleteWithout(record, move, new Set(absent), NO_ACKS)
    ? undefined
    : `this voter has not seen the return of ${formatNodeNames(record, move.nodes)}`
}

/** Describes the first risk of an automatic change, which then must not start. */
export function findRiskObjection(
  change: RingChange,
  record: RingRecord,
  peers: Peers,
): string | undefined {
  return predictChangeRisks(record, [change], getPublishedLoads(peers))[0]?.what
}

export function getPublishedLoads(peers: Peers): ReadonlyMap<HostId, MemberLoad> {
  const loads = [...peers.getPublishedValues(LOAD_METADATA_KEY)].flatMap(([hostId, value]) => {
    const load = decodeLoad(value)
    return load === undefined ? [] : [[hostId, load] as const]
  })
  return new Map(loads)
}

/** The generation distinguishes a failure from one before the node's last restart. */
export function getGeneration(hostId: HostId, peers: Peers): number {
  return peers.identity(hostId)?.generation ?? 0
}
