/**
 * The sequence of lock voter configurations, as successive ring records would define them. A
 * reconfiguration can start only after a majority of the newest voters has completed the state
 * transfer from the previous voters.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { majority, type LockVoters } from '../../../../src/cluster/record/record.ts'

export class VoterConfigurations {
  /** Oldest first; bounded by the scenario. */
  readonly history: LockVoters[]
  /**
   * The voters of the newest configuration that have completed state transfer; bounded by the
   * voters.
   */
  private readonly transferredVoters = new Set<HostId>()
  private epoch = 1

  constructor(voters: readonly HostId[]) {
    this.history = [{ since: 1, voters: [...voters].sort(), before: [], began: 1, resets: 0 }]
  }

  get newest(): LockVoters {
    return assertDefined(this.history.at(-1), 'a voter configuration exists')
  }

  /**
   * Starts a reconfiguration.
   * @returns false if the set of voters is empty or unchanged, or the previous reconfiguration is
   *   still in progress
   */
  reconfigure(voters: readonly HostId[]): boolean {
    const { newest } = this
    const next = [...voters].sort()
    if (newest.before.length > 0 || next.length === 0 || next.join() === newest.voters.join())
      return false
    this.append({ ...newest, since: ++this.epoch, voters: next, before: newest.voters })
    return true
  }

  /**
   * Starts a reconfiguration to the same voters, with a new fencing floor.
   * @returns false if the previous reconfiguration is still in progress
   */
  raiseFloor(time: number): boolean {
    const { newest } = this
    if (newest.before.length > 0) return false
    const floor = Math.max(time, newest.floor ?? 0)
    this.append({ ...newest, since: ++this.epoch, before: newest.voters, floor })
    return true
  }

  /** Installs new voters without state transfer, discarding all locks and value registers. */
  reset(voters: readonly HostId[]): void {
    const epoch = ++this.epoch
    const resets = this.newest.resets + 1
    this.append({ ...this.newest, since: epoch, voters, before: [], began: epoch, resets })
  }

  /**
   * Records that a voter has completed state transfer.
   * @returns whether this completes a majority, so that the previous voters are no longer needed
   */
  recordTransfer(hostId: HostId, epoch: number): boolean {
    const { newest } = this
    if (epoch !== newest.since || newest.before.length === 0) return false
    this.transferredVoters.add(hostId)
    if (this.transferredVoters.size < majority(newest.voters.length)) return false
    this.epoch++
    this.append({ ...newest, before: [] })
    return true
  }

  private append(configuration: LockVoters): void {
    this.transferredVoters.clear()
    this.history.push({ ...configuration, voters: [...configuration.voters].sort() })
  }
}
