/**
 * An operator's request for an exchange or a replacement names the level that its new node supported
 * then, and a ring at a higher level would refuse it. An upgrade of the level therefore waits until
 * such requests have started, and their nodes have reported the level that they support now. A node
 * that asks to join by itself repeats its request with its present level.
 */
import { createAdvice } from '../../../base/text/advice.ts'
import { BUILD_METADATA_KEY } from '../../../base/metadata-keys.ts'
import {
  describeChange,
  getJoiningNode,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.ts'
import type { BlockedChange } from '../../plan/planner-result.ts'
import { createCommandStep } from '../../plan/step.ts'
import { describeWait } from '../../plan/wait-reasons.ts'
import type { RecordMember, RingRecord } from '../../record/record.ts'
import type { Peers } from '../state/peers.ts'
import { decodeBuild } from '../wire/build-metadata.ts'

/**
 * Returns what an upgrade waits for; undefined for any other change.
 * @param peers shows which members are about to report a higher level
 */
export function findUpgradeWait(
  change: RingChange,
  record: RingRecord,
  pending: readonly ChangeRequest[],
  peers?: Peers,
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
  const willReport = ({ hostId }: RecordMember): boolean =>
    peers?.isUnavailable(hostId) === false &&
    (decodeBuild(peers.getPublishedValue(hostId, BUILD_METADATA_KEY))?.featureLevel ?? 0) >= level
  // The planner refuses the upgrade if a member is indeed too old.
  if (behind.length === 0 || !behind.every(willReport)) return undefined
  const reason = { code: 'wait.level-reports', nodes: behind.map(({ name }) => name) } as const
  return { why: describeWait(reason), reason, missing: [] }
}
