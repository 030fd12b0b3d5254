/**
 * An operator's request for an exchange or a replacement names the level that its new node supported
 * then, and a ring at a higher level would refuse it. An upgrade of the level therefore waits until
 * such requests have started, and their nodes have reported the level that they support now. A node
 * that asks to join by itself repeats its request with its present level.
 */
import { createAdvice } from '../../../base/advice.js'
import type { HostId } from '../../../gossip/identity.js'
import {
  describeChange,
  getJoiningNode,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.js'
import type { BlockedChange } from '../../plan/planner-result.js'
import { createCommandStep } from '../../plan/step.js'
import { describeWait } from '../../plan/wait-reasons.js'
import type { RingRecord } from '../../record/record.js'

/**
 * Returns what an upgrade waits for; undefined for any other change.
 * @param getGossipedLevel the level that a member's agent supports, if it is up and can report that
 */
export function findUpgradeWait(
  change: RingChange,
  record: RingRecord,
  pending: readonly ChangeRequest[],
  getGossipedLevel: (hostId: HostId) => number | undefined = () => undefined,
): Omit<BlockedChange, 'id'> | undefined {
  if (change.kind !== 'upgrade' || change.features <= record.features) return undefined
  const level = change.features
  const earlier = pending.filter(({ author, change: other }) => {
    const joiner = getJoiningNode(other)
    return joiner !== undefined && joiner.hostId !== author && joiner.features < level
  })
  if (earlier.length > 0) {
    const changes = earlier.map((request) => describeChange(request.change, record))
    const reason = { code: 'wait.lower-level', changes } as const
    const steps = earlier.map(({ id }, i) =>
      createCommandStep(`to give up ${changes[i] ?? id} instead`, 'cancel', id),
    )
    const wait = { do: 'wait', for: 'the upgrade then follows automatically' } as const
    return { why: describeWait(reason), reason, missing: [], ...createAdvice(wait, ...steps) }
  }
  const behind = record.members.filter(({ features }) => features < level)
  // The planner refuses the upgrade if a member is indeed too old.
  if (behind.length === 0 || behind.some(({ hostId }) => (getGossipedLevel(hostId) ?? 0) < level))
    return undefined
  const reason = { code: 'wait.level-reports', nodes: behind.map(({ name }) => name) } as const
  return { why: describeWait(reason), reason, missing: [] }
}
