/** Predicts which single failures would harm a cluster with a given topology. */
import { planLockVoters } from '../../../cluster/plan/lock-voters.js'
import { updateCommittee } from '../../../cluster/plan/committee.js'
import { createEmptyRecord } from '../../../cluster/plan/first-record.js'
import { MAX_FEATURE_LEVEL } from '../../../cluster/record/features.js'
import { joiningAt } from '../../../cluster/record/member-address.js'
import type { RecordMember } from '../../../cluster/record/record.js'
import {
  findHarmfulFailures,
  toClusterLayout,
  type SingleFailure,
} from '../../common/core/diagnosis/single-failures.js'
import { createPlacement } from '../../../ring/plan.js'
import type { Topology } from '../../../ring/topology.js'

/** The ring record stores weights in thousandths. */
const DEFAULT_WEIGHT = 1000

/**
 * Chooses the voters as the agents would. Their number in each datacenter and rack is therefore
 * realistic, but a real cluster may choose other members among equals.
 */
export function predictHarmfulFailures(topology: Topology): SingleFailure[] {
  const features = MAX_FEATURE_LEVEL
  const members = topology.nodes.map(({ id, dc, rack, tokens }): RecordMember => {
    return {
      hostId: id,
      name: id,
      ...joiningAt(''),
      dc,
      rack,
      weight: DEFAULT_WEIGHT,
      state: 'normal',
      tokens,
      features,
    }
  })
  const context = { seed: '' }
  const withCommittee = updateCommittee({ ...createEmptyRecord(0), members, features }, context)
  const record =
    planLockVoters(withCommittee, withCommittee.epoch, context)?.record ?? withCommittee
  const keyspaces = [{ name: 'the keyspace', placement: createPlacement(topology) }]
  return findHarmfulFailures({ ...toClusterLayout(record), keyspaces })
}
