/** A short per-member history of reports and state changes, which `murmur explain` prints. */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../identity.js'
import type { Evidence } from '../view.js'
import type { WallTime } from './wall-time.js'

/** The limit per member. The oldest entry is dropped first. */
export const ENTRIES_MAX = 32
/** The least recently updated member is evicted first. */
const MEMBERS_MAX = 512

export class EvidenceLog {
  private readonly wall: WallTime
  /**
   * Least recently updated first. Bounded by `MEMBERS_MAX` members with `ENTRIES_MAX` entries each.
   */
  private readonly logs = new Map<HostId, Evidence[]>()

  constructor(wall: WallTime) {
    this.wall = wall
  }

  note(hostId: HostId, entry: Omit<Evidence, 'time'>, now: Millis): void {
    const log = this.logs.get(hostId) ?? []
    log.push({ time: this.wall.at(now), ...entry })
    if (log.length > ENTRIES_MAX) log.shift()
    this.logs.delete(hostId)
    this.logs.set(hostId, log)
    const [oldest] = this.logs.keys()
    if (this.logs.size > MEMBERS_MAX && oldest !== undefined) this.logs.delete(oldest)
  }

  of(hostId: HostId): readonly Evidence[] {
    return [...(this.logs.get(hostId) ?? [])]
  }
}
