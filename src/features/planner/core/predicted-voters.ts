/** Predicts the voters of a cluster of which only the members are known. */
import { planLockVoters } from '../../../cluster/plan/lock-voters.ts'
import { updateCommittee } from '../../../cluster/plan/committee.ts'
import { createEmptyRecord } from '../../../cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../../cluster/record/features.ts'
import { joiningAt } from '../../../cluster/record/member-address.ts'
import { getRingVoters, type RecordMember } from '../../../cluster/record/record.ts'
import type { Quorums } from '../../../reports/cluster-description.ts'
import type { TokenAssignment } from '../../../ring/member.ts'
import { tokenCountToWeight } from '../../../ring/weight.ts'

/**
 * Chooses the voters as the agents would. Their number in each datacenter and rack is therefore
 * realistic, but a real cluster may choose other members among equals.
 *
 * @param nodes a tie-breaker has no tokens
 */
export function predictVoters(
  nodes: readonly TokenAssignment[],
): Pick<Quorums, 'ringVoters' | 'lockVoters'> {
  const features = MAX_FEATURE_LEVEL
  const members = nodes.map(({ id, dc, rack, tokens }): RecordMember => {
    const weight = tokenCountToWeight(tokens.length)
    return {
      hostId: id,
      name: id,
      ...joiningAt(''),
      dc,
      rack,
      weight,
      state: 'normal',
      tokens,
      features,
    }
  })
  const context = { seed: '' }
  const withCommittee = updateCommittee({ ...createEmptyRecord(0), members, features }, context)
  const record =
    planLockVoters(withCommittee, withCommittee.epoch, context)?.record ?? withCommittee
  return {
    ringVoters: getRingVoters(record).map(({ hostId }) => hostId),
    lockVoters: record.locks?.voters ?? [],
  }
}
