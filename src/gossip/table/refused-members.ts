/**
 * Members that are ignored because their generation is more than a year ahead, which means that
 * they started with a wrong clock. Each is reported to operators until it returns with a plausible
 * generation or stops sending.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId, Identity } from '../identity.js'
import { FRESH } from './clocks.js'

/** Further members are rejected without being reported. */
const REFUSED_MAX = 64

export class RefusedMembers {
  /**
   * One entry per host ID. The array is replaced on every change, so callers can cache by its
   * identity. Bounded by `REFUSED_MAX`.
   */
  list: readonly Identity[] = []
  /** Bounded by `REFUSED_MAX`. */
  private readonly heardAt = new Map<HostId, Millis>()

  /** @returns true if this generation of the member was newly added */
  refuse(identity: Identity, now: Millis): boolean {
    const held = this.list.find(({ hostId }) => hostId === identity.hostId)
    if (held === undefined && this.list.length >= REFUSED_MAX) return false
    this.heardAt.set(identity.hostId, now)
    if (held?.generation === identity.generation) return false
    this.list = [...this.list.filter((other) => other !== held), identity]
    return true
  }

  accept({ hostId }: Pick<Identity, 'hostId'>): void {
    if (this.heardAt.delete(hostId))
      this.list = this.list.filter((other) => other.hostId !== hostId)
  }

  /** Removes members that have sent nothing for the lifetime of a clock sample. */
  expire(now: Millis): void {
    for (const [hostId, at] of this.heardAt) if (now - at > FRESH) this.accept({ hostId })
  }

  has(hostId: HostId): boolean {
    return this.heardAt.has(hostId)
  }
}
