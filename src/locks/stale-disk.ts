/**
 * Decides when a lock acceptor with a stale disk stops and resumes voting. A disk is stale if it
 * was rolled back, for example to a backup, and so may lack promises and accepted values.
 *
 * The acceptor stops at once, and records that on disk. It resumes with empty registers, and only
 * in a configuration in which it cannot have voted before (see `configuration-probe.ts`).
 */
import { assert } from '../base/assert.ts'
import type { Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { LockVoters } from '../cluster/record/record.ts'
import type { AcceptorStorage } from './acceptor-storage.ts'
import { ConfigurationProbe } from './configuration-probe.ts'
import type { LockOutbox } from './lock-outbox.ts'

type StatusStorage = Pick<AcceptorStorage<never>, 'status' | 'updateStatus' | 'persist'>

export class StaleDiskGuard {
  private readonly self: HostId
  private readonly storage: StatusStorage
  private readonly outbox: LockOutbox
  /** Runs only while the disk is known to be stale. */
  private readonly probe: ConfigurationProbe

  constructor(self: HostId, storage: StatusStorage, outbox: LockOutbox) {
    this.self = self
    this.storage = storage
    this.outbox = outbox
    this.probe = new ConfigurationProbe(self, outbox)
  }

  get isStale(): boolean {
    return this.storage.status.hasStaleDisk
  }

  /** Whether the ring should reconfigure without this acceptor. */
  get needsReplacement(): boolean {
    return this.isStale && !this.probe.isPending
  }

  get wakeAt(): Millis {
    return this.probe.wakeAt
  }

  tick(now: Millis): void {
    this.probe.tick(now)
  }

  markStale(configuration: LockVoters, now: Millis): void {
    const { since: epoch } = configuration
    this.storage.updateStatus({
      configurationEpoch: epoch,
      hasCompleteState: true,
      hasStaleDisk: true,
    })
    this.storage.persist(epoch, [])
    this.startProbe(configuration, now)
    this.outbox.event({ kind: 'lock.muted' })
  }

  /** Starts to find out whether `configuration` is the latest one. */
  startProbe(configuration: LockVoters, now: Millis): void {
    assert(this.isStale, 'only an acceptor with a stale disk probes')
    this.probe.start(configuration, now)
  }

  handleProbeReply(from: HostId): void {
    this.probe.handleReply(from)
  }

  /**
   * Whether the disk is stale, but the state that it has lost is irrelevant to this configuration
   * and all later ones.
   */
  canClear(configuration: LockVoters): boolean {
    const { since, began, resets, voters, before } = configuration
    if (!this.isStale || before.includes(this.self)) return false
    // The sole acceptor after a recovery has no peers to probe. It waits until all leases have
    // expired.
    const isAlone = began === since && voters.every((host) => host === this.self)
    const isAfterReset = resets > this.storage.status.resets
    return (isAlone && isAfterReset) || this.probe.cannotHaveVotedIn(configuration)
  }

  /** Lets the acceptor vote again. The caller must have discarded the registers. */
  clear(configuration: LockVoters): void {
    assert(this.canClear(configuration), 'a stale disk votes again only in a later configuration')
    this.probe.reset()
    this.storage.updateStatus({ hasStaleDisk: false })
    this.storage.persist(configuration.since, [])
  }
}
