/**
 * Finds out in which configurations an acceptor with a stale disk cannot have voted.
 *
 * The disk may also have lost ring records, so a configuration that looks new may be one in which
 * the acceptor voted before the rollback. But a configuration starts to vote only after a majority
 * of its predecessor has moved on. If too many acceptors of configuration k are still in k after
 * this process has started, no configuration after k had started before the restart.
 */
import { NEVER, type Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import { majority, type LockVoters } from '../cluster/record/record.ts'
import type { LockOutbox } from './lock-outbox.ts'

const PROBE_INTERVAL_MS: Millis = 200
/** After this many rounds without a confirmation, the probe no longer delays a reconfiguration. */
const MAX_PENDING_ROUNDS = 5

export class ConfigurationProbe {
  private readonly self: HostId
  private readonly outbox: LockOutbox
  /** The configuration that is being probed. */
  private probed: LockVoters | undefined
  /** The acceptors that have replied that they are still in the probed configuration. */
  private readonly replies = new Set<HostId>()
  private rounds = 0
  /** The epoch of the first configuration that was confirmed to be the latest one. */
  private confirmedEpoch: number | undefined
  wakeAt: Millis = NEVER

  constructor(self: HostId, outbox: LockOutbox) {
    this.self = self
    this.outbox = outbox
  }

  /** Whether a confirmation may still come soon. A reconfiguration would restart the probe. */
  get isPending(): boolean {
    return this.probed !== undefined && this.rounds <= MAX_PENDING_ROUNDS
  }

  /**
   * Whether the acceptor cannot have voted, before its restart, in `configuration` or any later
   * one.
   */
  cannotHaveVotedIn({ since: epoch, voters }: LockVoters): boolean {
    const { confirmedEpoch } = this
    return confirmedEpoch !== undefined && (epoch > confirmedEpoch || !voters.includes(this.self))
  }

  /**
   * Probes the acceptors of `configuration`, unless an earlier configuration is already confirmed.
   */
  start(configuration: LockVoters, now: Millis): void {
    if (this.confirmedEpoch !== undefined) return
    if (configuration.since !== this.probed?.since) {
      this.replies.clear()
      this.rounds = 0
    }
    this.probed = configuration
    this.wakeAt = now
  }

  reset(): void {
    this.probed = undefined
    this.confirmedEpoch = undefined
    this.wakeAt = NEVER
  }

  tick(now: Millis): void {
    if (now < this.wakeAt) return
    this.rounds++
    this.wakeAt = now + PROBE_INTERVAL_MS
    for (const host of this.probed?.voters ?? [])
      if (host !== this.self && !this.replies.has(host)) this.outbox.probeConfiguration(host)
  }

  /** Handles a `newerConfiguration` reply that names the probed configuration. */
  handleReply(from: HostId): void {
    const { probed, replies } = this
    if (probed?.voters.includes(from) !== true) return
    replies.add(from)
    const unconfirmedCount = probed.voters.length - replies.size
    if (unconfirmedCount >= majority(probed.voters.length)) return
    this.reset()
    this.confirmedEpoch = probed.since
  }
}
