/**
 * Advice for replacing the disk of a running member, or restarting it. A replacement costs a
 * replica and a vote, and a restarted member serves no rows until a majority of the voters has
 * responded. Both are therefore advised only once the cluster can do without the member.
 */
import type { AdvisedStep } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import { memberOf, nameIn, type RingRecord } from '../record/record.js'
import { calledIn } from '../recovery-advice.js'
import { seeingTo, type Away } from './away.js'
import { lackingAtBest, successionOf } from './lacking.js'

/** Returns the steps for a running member whose disk is stale. */
export function renewing(record: RingRecord, away: Away, hostId: HostId): readonly AdvisedStep[] {
  const member = memberOf(record, hostId)
  if (member === undefined) return []
  const renewed = successionOf(record, away, member)
  if (renewed !== undefined) return [{ do: 'stop', node: member.name }, ...renewed]
  const mute = [...away.mute].filter((each) => each !== hostId)
  return [keeping(record, [hostId, ...mute]), ...before(away)]
}

/**
 * Returns the steps to restart a member with different flags. No running member is restarted while
 * the ring has no quorum.
 */
export function restarting(
  record: RingRecord,
  away: Away,
  hostId: HostId,
  flags?: readonly string[],
): readonly AdvisedStep[] {
  const member = memberOf(record, hostId)
  const node = member === undefined ? nameIn(record, hostId) : calledIn(record, member)
  if (away.lacking === 'voters') return [keeping(record, [hostId]), ...before(away)]
  const halts = lackingAtBest(record, hostId) !== 'nothing'
  return [{ do: 'restart', node, ...(flags && { flags }), ...(halts && { halts }) }]
}

/**
 * Returns the steps that restore votes and replicas: first for members that are down, then for
 * running members with an unusable disk.
 */
export function mending(record: RingRecord, away: Away): readonly AdvisedStep[] {
  if (away.steps.length > 0) return away.steps
  const [old] = away.outdated
  if (old !== undefined) return renewing(record, away, old)
  return seeingTo(record, [...away.refusing])
}

function keeping(record: RingRecord, hostIds: readonly HostId[]): AdvisedStep {
  return { do: 'keep', nodes: hostIds.map((hostId) => nameIn(record, hostId)) }
}

/**
 * Returns what must happen first: recovering the members that are down or, if all are running, the
 * runbook section on stale disks.
 */
function before({ steps }: Away): readonly AdvisedStep[] {
  return steps.length === 0 ? [{ do: 'read', section: 'voter.mute' }] : steps
}
