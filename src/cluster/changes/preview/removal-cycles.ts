/**
 * Removals and replacements of dead nodes can each need the other's nodes to stream, and would then
 * wait for each other forever. Only one removal of all those nodes can complete.
 */
import type { AdvisedStep } from '../../../base/text/advice.ts'
import { sortUnique } from '../../../base/collections/sort-unique.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  createChangeRequest,
  getRemovedHosts,
  NO_AUTHOR,
  type NodeRemoval,
  type RingChange,
} from '../../change-request.ts'
import { findRingMember, type RingRecord } from '../../record/record.ts'
import { buildDatacenterRemovalCommand, buildRemoveCommand } from '../../recovery-advice.ts'
import type { HostPredicate } from '../../plan/step.ts'
import { findAwaitedNodes } from './preview.ts'
import { predictRemovalRejection } from './removal-prediction.ts'

interface RemovalCycle {
  /** The pending changes that the new one would wait for, and that wait for it. */
  readonly others: readonly RingChange[]
  /** The command that replaces them all. */
  readonly step: AdvisedStep
}

/** Returns the removal of all nodes of these changes. It accepts data loss only if they all do. */
export function mergeRemovals(record: RingRecord, changes: readonly RingChange[]): NodeRemoval {
  const hostIds = sortUnique(changes.flatMap(getRemovedHosts)).filter(
    (hostId) => findRingMember(record, hostId) !== undefined,
  )
  const loseData = changes.every((change) => 'loseData' in change && change.loseData)
  const datacenters = sortUnique(
    changes.flatMap((change) => (change.kind === 'remove' ? (change.datacenters ?? []) : [])),
  )
  return { kind: 'remove', hostIds, loseData, ...(datacenters.length > 0 && { datacenters }) }
}

export function wouldBeRejected(record: RingRecord, removal: NodeRemoval): boolean {
  const request = createChangeRequest(NO_AUTHOR, 0, 0, removal)
  return predictRemovalRejection(record, request) !== undefined
}

/** Returns the cycle that a new change would close, unless the agents can resolve it by a merge. */
export function findRemovalCycle(
  record: RingRecord,
  change: RingChange,
  pending: readonly RingChange[],
  isAbsent: HostPredicate,
): RemovalCycle | undefined {
  const waitsFor = (waiting: RingChange, other: RingChange): boolean => {
    const removed: readonly HostId[] = getRemovedHosts(other)
    if (removed.length === 0) return false
    return findAwaitedNodes(record, waiting, isAbsent).some((hostId) => removed.includes(hostId))
  }
  const others = pending.filter(
    (other) =>
      getRemovedHosts(other).length > 0 && waitsFor(other, change) && waitsFor(change, other),
  )
  if (others.length === 0) return undefined
  const all = [change, ...others]
  const merged = mergeRemovals(record, all)
  if (all.every(({ kind }) => kind === 'remove') && !wouldBeRejected(record, merged))
    return undefined
  return { others, step: adviseMergedRemoval(record, merged) }
}

function adviseMergedRemoval(record: RingRecord, removal: NodeRemoval): AdvisedStep {
  const { hostIds, datacenters } = removal
  const members = record.members.filter(({ hostId }) => hostIds.includes(hostId))
  const losesRows = wouldBeRejected(record, { ...removal, loseData: false })
  const argv =
    datacenters === undefined
      ? buildRemoveCommand(record, members, losesRows ? 'majority' : 'nothing')
      : buildDatacenterRemovalCommand(record, datacenters, hostIds)
  return { do: 'run', argv, when: 'all gone', loses: members.map(({ name }) => name) }
}
