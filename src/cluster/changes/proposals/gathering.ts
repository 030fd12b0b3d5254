/**
 * Decides which pending joins and leaves a node plans now, and which it holds back. Requests that
 * arrive one after another are gathered, so that they become one batch and their tokens are
 * allocated once. The work of one plan is bounded, because it runs on the agent's event loop.
 *
 * Voters need not agree on this choice, because a proposal carries the requests that it decides.
 */
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { getJoiningNode, type ChangeRequest } from '../../change-request.ts'
import { parseClusterSettings } from '../../cluster-settings.ts'
import { createBatchGrouping, isBatchable } from '../../plan/batches.ts'
import type { BlockedChange } from '../../plan/planner-result.ts'
import { describeWait, type WaitReason } from '../../plan/wait-reasons.ts'
import type { RingRecord } from '../../record/record.ts'

/** Half the decisions that a record remembers, so that one batch does not expire other requests. */
export const MAX_BATCH_NODES = 128
/** Limit on the tokens that one plan allocates. */
export const MAX_PLANNED_TOKENS = 4096
/** With more requests than this, planning again for each new one would be expensive. */
const MAX_UNGATHERED_REQUESTS = 8
const MIN_GATHERING_WINDOW_MS: Millis = 1000
/** Gathering ends this many windows after the first request, even if more keep arriving. */
const MAX_GATHERING_WINDOWS = 6

interface GatheringView {
  readonly getFirstSeenAt: (id: string) => Millis
  readonly isEphemeral: (hostId: HostId) => boolean
  readonly now: Millis
}

/** Returns the requests that must not be planned yet, with the reasons. */
export function findHeldRequests(
  pending: readonly ChangeRequest[],
  record: RingRecord,
  view: GatheringView,
): BlockedChange[] {
  const { getFirstSeenAt, isEphemeral } = view
  // An ephemeral node leaves as it shuts down, and cannot wait.
  const requests = pending
    .filter(({ change }) =>
      change.kind === 'leave' ? !isEphemeral(change.hostId) : change.kind === 'join',
    )
    .sort((a, b) => getFirstSeenAt(a.id) - getFirstSeenAt(b.id))
  const groups = Map.groupBy(requests, createBatchGrouping(requests, record))
  return [...groups.values()].flatMap((ofGroup) => {
    const batchable = ofGroup.filter((request) => isBatchable(request, record))
    const gathering = findGathering(batchable, record, view)
    const ready = ofGroup.filter((request) => !gathering.requests.includes(request))
    return [
      ...block(gathering.requests, gathering.reason),
      ...block(ready.slice(countPlannable(ready)), { code: 'wait.earlier-requests' }),
    ]
  })
}

/**
 * Returns the latest group of requests, if more may still be added to it. A group ends with a pause
 * of one window.
 *
 * @param requests in the order of their arrival
 */
function findGathering(
  requests: readonly ChangeRequest[],
  { config }: RingRecord,
  { getFirstSeenAt, now }: GatheringView,
): { readonly requests: readonly ChangeRequest[]; readonly reason: WaitReason } {
  const window = Math.max(
    parseClusterSettings(config).batchWindow * 1000,
    requests.length > MAX_UNGATHERED_REQUESTS ? MIN_GATHERING_WINDOW_MS : 0,
  )
  let group: ChangeRequest[] = []
  let endsAt = -Infinity
  let deadline = -Infinity
  for (const request of requests) {
    const seenAt = getFirstSeenAt(request.id)
    if (seenAt >= endsAt) {
      group = []
      deadline = seenAt + MAX_GATHERING_WINDOWS * window
    }
    group.push(request)
    endsAt = Math.min(seenAt + window, deadline)
  }
  return {
    requests: now < endsAt ? group : [],
    reason: { code: 'wait.gathering', windowSeconds: window / 1000, endsAt },
  }
}

/** Returns how many of the first requests, all of one batch group, fit into one plan. */
function countPlannable(requests: readonly ChangeRequest[]): number {
  let tokens = 0
  const firstExcess = requests.findIndex(({ change }, i) => {
    tokens += getJoiningNode(change)?.tokens ?? 0
    return i >= MAX_BATCH_NODES || tokens > MAX_PLANNED_TOKENS
  })
  return firstExcess < 0 ? requests.length : firstExcess
}

function block(requests: readonly ChangeRequest[], reason: WaitReason): BlockedChange[] {
  return requests.map(({ id }) => ({ id, why: describeWait(reason), reason, missing: [] }))
}
