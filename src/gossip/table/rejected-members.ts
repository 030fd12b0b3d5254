/**
 * Members that are ignored because their generation is more than a year ahead, which means that
 * they started with a wrong clock. Each is reported to operators until it returns with a plausible
 * generation or stops sending.
 */
import type { Millis } from '../../base/machine.ts'
import type { HostId, Identity } from '../identity.ts'
import { CLOCK_SAMPLE_TTL_MS } from './cluster-clock.ts'

/** Further members are rejected without being reported. */
const MAX_REJECTED_MEMBERS = 64

export class RejectedMembers {
  /**
   * One entry per host ID. The array is replaced on every change, so callers can cache by its
   * identity. Bounded by `MAX_REJECTED_MEMBERS`.
   */
  list: readonly Identity[] = []
  /** Bounded by `MAX_REJECTED_MEMBERS`. */
  private readonly lastSeenAt = new Map<HostId, Millis>()

  /** @returns true if this generation of the member was newly added */
  add(identity: Identity, now: Millis): boolean {
    const current = this.list.find(({ hostId }) => hostId === identity.hostId)
    if (current === undefined && this.list.length >= MAX_REJECTED_MEMBERS) return false
    this.lastSeenAt.set(identity.hostId, now)
    if (current?.generation === identity.generation) return false
    this.list = [...this.list.filter((other) => other !== current), identity]
    return true
  }

  remove({ hostId }: Pick<Identity, 'hostId'>): void {
    if (this.lastSeenAt.delete(hostId))
      this.list = this.list.filter((other) => other.hostId !== hostId)
  }

  /** Removes members that have sent nothing for the lifetime of a clock sample. */
  expire(now: Millis): void {
    for (const [hostId, at] of this.lastSeenAt)
      if (now - at > CLOCK_SAMPLE_TTL_MS) this.remove({ hostId })
  }

  has(hostId: HostId): boolean {
    return this.lastSeenAt.has(hostId)
  }
}
