/** Decides whether the nodes that a change names are fit for it. */
import { manualStep, type AdvisedStep } from '../../base/text/advice.ts'
import { msg, setting } from '../../base/text/message.ts'
import {
  describeChange,
  getJoiningNode,
  getRemovedHosts,
  hasSuccessor,
  type JoiningNode,
  type RingChange,
} from '../../cluster/change-request.ts'
import { isStandby } from '../../cluster/changes/wire/standby-metadata.ts'
import {
  adviseStoreChange,
  describeStoreKind,
  getStoreKinds,
} from '../../cluster/changes/wire/streaming-metadata.ts'
import { createCommandStep } from '../../cluster/plan/step.ts'
import { findNamedNode, findRingMember } from '../../cluster/record/record.ts'
import { getCommandLineName } from '../../cluster/recovery-advice.ts'
import { refuse, type OperatorRefusal } from '../decision.ts'
import type { StateInRing } from '../request.ts'
import { listKnownNodes } from '../resolve-node.ts'

export const START_STANDBY_STEP = manualStep(
  msg`Start a new agent with ${setting('standby')}, and wait until it is healthy`,
)

export function adviseDecommission(name: string): AdvisedStep {
  return createCommandStep('to take it out of the ring without data loss', 'decommission', name)
}

/** Refuses to remove or replace a node that is up. The other members would refuse that too. */
export function refuseLiveTarget(
  change: RingChange,
  state: StateInRing,
): OperatorRefusal | undefined {
  const hostIds = getRemovedHosts(change)
  const target = state.view.members.find(
    ({ hostId, liveness }) => hostIds.includes(hostId) && liveness === 'up',
  )
  if (target === undefined) return undefined
  return refuse(
    'change.refused',
    `${target.name} is up. Only nodes that are down can be removed or replaced`,
    adviseDecommission(getCommandLineName({ members: listKnownNodes(state) }, target)),
    'Alternatively, stop the node and retry once it is marked down',
  )
}

/** A successor must stand by. It and the member that leaves may each be in only one request. */
export function refuseUnfitSuccessor(
  change: RingChange,
  state: StateInRing,
): OperatorRefusal | undefined {
  if (!hasSuccessor(change)) return undefined
  const { record } = state.current
  const { hostId, name } = change.to
  for (const { id, change: other } of state.ring.pendingRequests) {
    const hasLeaver = other.kind === 'leave' && other.hostId === change.hostId
    const hasJoiner = other.kind !== 'join' && getJoiningNode(other)?.hostId === hostId
    if (hasLeaver && hasJoiner) return undefined
    if (hasLeaver || hasJoiner)
      return refuse(
        'change.refused',
        `This conflicts with ${describeChange(other, record)}, which is pending`,
        createCommandStep('to withdraw that request', 'cancel', id),
      )
  }
  const standsBy = state.view.members.some((it) => it.hostId === hostId && isStandby(it, record))
  // The planner has the more precise reason for a member or a banned node.
  if (!standsBy && findNamedNode(record, hostId) === undefined)
    return refuse('change.refused', `${name} is not a standby agent`, START_STANDBY_STEP)
  return refuseOtherStorage(change.to, state)
}

export function refuseUnfitReplacement(
  change: RingChange,
  state: StateInRing,
): OperatorRefusal | undefined {
  if (change.kind !== 'replace') return undefined
  if (!findRingMember(state.current.record, change.by.hostId))
    return refuseOtherStorage(change.by, state)
  const why = `${change.by.name} cannot replace another node: it is already a member of the ring`
  return refuse('change.refused', why, 'Choose a node that has not joined the ring.')
}

/** A node whose storage mode differs from the members' would be a replica without rows. */
function refuseOtherStorage(
  { hostId, name }: JoiningNode,
  { view, current }: StateInRing,
): OperatorRefusal | undefined {
  const modes = getStoreKinds(view)
  const mode = modes.get(hostId) ?? ''
  const other = current.record.members.find((each) => (modes.get(each.hostId) ?? mode) !== mode)
  if (other === undefined) return undefined
  const otherMode = modes.get(other.hostId) ?? ''
  return refuse(
    'change.refused',
    `${name} and ${other.name} have different storage modes: ${describeStoreKind(mode)} and ${describeStoreKind(otherMode)}`,
    adviseStoreChange(mode, otherMode),
  )
}
