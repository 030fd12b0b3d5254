/**
 * Fencing tokens in a keyspace with replicas in several datacenters. A local quorum need not
 * overlap a global one, so a LOCAL_QUORUM write without a token could be acknowledged by replicas
 * that know nothing of a row's guard, and then lose against the guarded version. Three rules
 * prevent that:
 *
 * 1. The first token of a row reaches a quorum in every datacenter before any guarded version is
 *    written. From then on, every local quorum knows that the row is fenced. Later tokens need only
 *    a global quorum, so a guarded row stays usable while a datacenter is down.
 * 2. A LOCAL_QUORUM write to a fenced row, which is allowed once the holder has deleted the row,
 *    also needs a global quorum. It therefore meets every later token.
 * 3. By rule 2, a global quorum has every acknowledged version of a fenced row. If a datacenter
 *    loses its replicas of the row, the others restore them, token included.
 *
 * `steps.ts` applies rules 1 and 2. `test/cluster/fencing-model.slow.test.ts` checks all three.
 */
import type { ReplicaPlan } from '../../../../cluster/plan/replica-plan.ts'
import { getEffectiveLocation } from '../../../../ring/placement.ts'
import { hasGuardOrToken } from '../version.ts'

/** Whether the replicas of a row, old and new, are in more than one datacenter. */
export function spansDatacenters(replicaPlan: ReplicaPlan | undefined): boolean {
  const datacenters = (replicaPlan?.writes ?? []).flatMap(({ members, replication }) =>
    members.map((member) => getEffectiveLocation(member, replication).dc),
  )
  return new Set(datacenters).size > 1
}

/**
 * Whether a row that one datacenter has lost may be restored from the others (rule 3). Otherwise
 * it stays unreadable, because the lost replicas alone may have had a LOCAL_QUORUM write.
 *
 * @param version the newest version at a global quorum; null if the row does not exist there
 */
export function isRestorableRemotely(version: Uint8Array | null): boolean {
  return version !== null && hasGuardOrToken(version)
}
