/**
 * Checks the way back from an outage without an operator. `PolicyChecks` judges each removal, and
 * whether the policies finish.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { findRingMember, getRingVoters } from '../../../../src/cluster/record/record.ts'
import { checkAllRowsReadable } from './final-read-checks.ts'
import type { RingCluster } from '../ring-cluster.ts'
import type { OutageExpectations } from '../ring-scenario.ts'

/** The time for the running nodes to find each other once the policies have finished. */
const HEALING_TIMEOUT_MS: Millis = 60_000

/** Notes which nodes the outage keeps from the voters of the newest record. */
export function sampleOutage({ world, checks: { newest, outages } }: RingCluster): void {
  const voters = newest === undefined ? [] : getRingVoters(newest).map(({ hostId }) => hostId)
  outages.sample(world, voters)
}

/** Checks that the outage does not keep a dead node of another datacenter in the ring. */
export function scheduleBystanderCheck(
  cluster: RingCluster,
  { bystander }: OutageExpectations,
): void {
  if (bystander === undefined) return
  const { node, removedBy } = bystander
  cluster.world.after(removedBy, () => {
    if (cluster.world.host(node).node === undefined && isMember(cluster, node))
      cluster.reportViolation('independence', `${node} is dead and still a member`)
  })
}

/** Checks that the running nodes form one ring that serves all rows. A removed node must stop. */
export async function checkHealed(
  cluster: RingCluster,
  { kept }: OutageExpectations,
): Promise<void> {
  for (const name of kept)
    if (!isMember(cluster, name))
      cluster.reportViolation('way back', `${name} was removed although a keyspace needs it`)
  const isHealed = (): boolean =>
    cluster.isConverged() &&
    cluster.isServing &&
    cluster.members.length === cluster.world.live.length
  if (await cluster.waitFor(isHealed, HEALING_TIMEOUT_MS))
    await checkAllRowsReadable(cluster, 'QUORUM')
  else cluster.reportViolation('way back', 'the running nodes do not form one serving ring')
}

function isMember({ world, checks }: RingCluster, name: string): boolean {
  const { hostId } = world.host(name)
  return checks.newest !== undefined && findRingMember(checks.newest, hostId) !== undefined
}
