/**
 * Learns how irregular each member is, from its recent silences. A silence lasts from a suspicion
 * until the member proves to be alive. Suspicions and refutations are gossiped, so every node
 * learns about every member, and not only about the peers that it monitors.
 *
 * The mean silence is an input of `silence-estimate.ts`. It is taken over the last `phiWindow`
 * heartbeat periods, of which those without a suspicion count as 0.
 *
 * A silence that many members shared, as in a partition, has a common cause. It says nothing about
 * any one of them, and is not learned.
 */
import type { Millis } from '../../base/machine.ts'
import type { MemberLifetime } from '../../base/member-lifetime.ts'
import type { MemberIndex } from '../table/members.ts'

interface SilenceSettings {
  readonly phiWindow: number
  /** The interval between heartbeats. */
  readonly monitorPeriod: Millis
  /** Longer silences are not learned. */
  readonly slowMemberTimeout: Millis
}

interface Silence {
  readonly duration: Millis
  readonly endedAt: Millis
}

/** A silence is shared if more than this fraction of the members, and at least two, are silent. */
const SHARED_FRACTION = 1 / 4

export class SilenceHistory {
  private readonly settings: SilenceSettings
  /**
   * When each current silence began, less `pausedFor` at that time. Oldest first; bounded by the
   * members.
   */
  private readonly silentSince: Map<MemberIndex, Millis>
  /** Oldest first; bounded by `phiWindow` for each member. */
  private readonly silences: Map<MemberIndex, readonly Silence[]>
  /** The total length of this process's pauses, which are no member's silence. */
  private pausedFor: Millis = 0
  /** The latest start of a silence among many others, less `pausedFor` at that time. */
  private lastSharedAt: Millis = -Infinity

  /** @param untilRestart a restarted member is a new process, so it starts without a history */
  constructor(settings: SilenceSettings, untilRestart: MemberLifetime<MemberIndex>) {
    this.settings = settings
    this.silentSince = untilRestart.createMap()
    this.silences = untilRestart.createMap()
  }

  /** @param present alive and suspected members, including this node */
  beginSilence(index: MemberIndex, present: number, now: Millis): void {
    const since = now - this.pausedFor
    this.dropOutages(now)
    this.silentSince.delete(index)
    this.silentSince.set(index, since)
    if (this.silentSince.size > Math.max(1, present * SHARED_FRACTION)) this.lastSharedAt = since
  }

  /**
   * Records that a suspected or down member is alive.
   * @returns the length of the silence, or 0 if it is not learned
   */
  endSilence(index: MemberIndex, now: Millis): Millis {
    this.dropOutages(now)
    const since = this.silentSince.get(index)
    if (since === undefined) return 0
    this.silentSince.delete(index)
    if (since <= this.lastSharedAt) return 0
    const duration = now - this.pausedFor - since
    const silences = [...this.listRecent(index, now), { duration, endedAt: now }]
    this.silences.set(index, silences.slice(-this.settings.phiWindow))
    return duration
  }

  /** The member's recent silences, averaged over all heartbeat periods of the window. */
  meanSilence(index: MemberIndex, now: Millis): Millis {
    const total = this.listRecent(index, now).reduce((sum, { duration }) => sum + duration, 0)
    return total / this.settings.phiWindow
  }

  /** Drops the history of a member that left or was banned. */
  forget(index: MemberIndex): void {
    this.silentSince.delete(index)
    this.silences.delete(index)
  }

  compensateForPause(duration: Millis): void {
    this.pausedFor += duration
  }

  /** A silence that no history could make this node tolerate is an outage, and is left out. */
  private dropOutages(now: Millis): void {
    for (const [index, since] of this.silentSince) {
      if (now - this.pausedFor - since <= this.settings.slowMemberTimeout) return
      this.silentSince.delete(index)
    }
  }

  private listRecent(index: MemberIndex, now: Millis): readonly Silence[] {
    const windowStart = now - this.settings.phiWindow * this.settings.monitorPeriod
    return this.silences.get(index)?.filter(({ endedAt }) => endedAt > windowStart) ?? []
  }
}
