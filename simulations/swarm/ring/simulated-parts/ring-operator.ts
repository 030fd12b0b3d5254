/** The simulated operator, who helps the ring to recover once the faults have ended. */
import type { Millis } from '../../../../src/base/machine.ts'
import { findBannedNode, findRingMember } from '../../../../src/cluster/record/record.ts'
import { AdviceFollower } from './advice-follower.ts'
import { removeLostMembers } from './operator-cleanup.ts'
import type { RingCluster } from '../ring-cluster.ts'

/** The operator intervenes after this long without progress. */
export const OPERATOR_INTERVAL_MS: Millis = 8000

/** Dead members are removed one at a time, so several attempts may be needed. */
const MAX_REMOVAL_ATTEMPTS = 8
/** An attempt fails while any agent still runs an older build. */
const MAX_UPGRADE_ATTEMPTS = 8
const MAX_FINDINGS_FOLLOWED = 12
const ADVICE_TIMEOUT_MS: Millis = 30_000
const ADVICE_POLL_MS: Millis = 1000

export class RingOperator {
  private readonly cluster: RingCluster
  private readonly adviceFollower: AdviceFollower

  constructor(cluster: RingCluster) {
    const { world, checks } = cluster
    this.cluster = cluster
    this.adviceFollower = new AdviceFollower(world, () => checks.count('advice followed'))
  }

  /** Follows the doctor's next advice if the scenario asks for that, or else removes lost members. */
  async intervene(): Promise<void> {
    const { world, checks, scenario } = this.cluster
    if (scenario.followsAdvice === true) await this.adviceFollower.followNextFinding()
    else if (checks.newest !== undefined) removeLostMembers(world, checks.newest)
  }

  /** From now on, the operator does not restart the hosts that are down. */
  abandonCrashedHosts(): void {
    this.adviceFollower.abandonCrashedHosts()
  }

  /** Follows the doctor's advice until no finding is left, and reports advice that does not help. */
  async followDoctor(): Promise<void> {
    const { cluster, adviceFollower } = this
    const isHealthy = (): boolean => adviceFollower.openFindings.length === 0
    for (let i = 0; i < MAX_FINDINGS_FOLLOWED; i++) {
      await adviceFollower.followNextFinding()
      if (!(await cluster.waitFor(isHealthy, ADVICE_TIMEOUT_MS, ADVICE_POLL_MS))) continue
      if (adviceFollower.hasRowWarnings)
        cluster.checks.exemptions.allow('no advice ends a warning of corrupt or lost rows')
      return
    }
    const [finding] = adviceFollower.openFindings
    if (finding !== undefined && cluster.hasAllQuorums)
      cluster.reportViolation('advice', `does not help: ${finding.what}. ${finding.next}`)
  }

  /**
   * Ends what the faults have left behind. Members that are down return if their disks exist, and
   * the doctor's advice must resolve the rest, unless a quorum is lost.
   */
  async restoreRing(): Promise<void> {
    const { cluster, adviceFollower } = this
    const { world, checks } = cluster
    for (const host of world.hosts)
      if (host.node === undefined && checks.newest && findRingMember(checks.newest, host.hostId))
        cluster.startHost(host)
    const isDone = (): boolean => {
      // A real agent exits once it has applied the record that bans it.
      for (const host of world.live) {
        const record = host.node?.record?.record
        if (record && findBannedNode(record, host.hostId)) world.crash(host)
      }
      return cluster.isSound()
    }
    for (let i = 0; i < MAX_FINDINGS_FOLLOWED; i++) {
      if (await cluster.waitFor(isDone, OPERATOR_INTERVAL_MS, ADVICE_POLL_MS)) return
      if (!cluster.hasAllQuorums) return
      await adviceFollower.followNextFinding()
    }
  }

  /**
   * Raises the feature level of the ring to that of the current build.
   * @returns whether that succeeded
   */
  async raiseFeatureLevel(): Promise<boolean> {
    const { cluster } = this
    const { world, checks, featureLevel } = cluster
    const change = { kind: 'upgrade', features: featureLevel } as const
    const isRaised = (): boolean => (checks.newest?.features ?? featureLevel) >= featureLevel
    for (let i = 0; i < MAX_UPGRADE_ATTEMPTS && !isRaised(); i++) {
      // A lost member would block the upgrade, because it may have an older build.
      await this.intervene()
      const host = world.live.find(({ node }) => node?.record !== undefined)
      if (host !== undefined) world.sendCommand(host, { kind: 'intend', change })
      await cluster.waitFor(isRaised, OPERATOR_INTERVAL_MS)
    }
    return isRaised()
  }

  /**
   * Intervenes until all members of the ring are running.
   * @returns whether that succeeded
   */
  async removeDeadMembers(): Promise<boolean> {
    const { cluster } = this
    for (let i = 0; i < MAX_REMOVAL_ATTEMPTS && !cluster.isFullyConverged; i++) {
      await this.intervene()
      await cluster.waitFor(() => cluster.isFullyConverged, OPERATOR_INTERVAL_MS)
    }
    return cluster.isFullyConverged
  }
}
