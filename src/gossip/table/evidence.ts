/** A short per-member history of reports and state changes, which `murmur explain` prints. */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import type { Millis } from '../../base/machine.ts'
import type { HostId } from '../identity.ts'
import type { Evidence } from '../view.ts'
import type { WallTime } from './wall-time.ts'

/** The limit per member. The oldest entry is dropped first. */
export const MAX_EVIDENCE_ENTRIES = 32
/** The least recently updated member is evicted first. */
const MAX_LOGGED_MEMBERS = 512

/** Its time is monotonic. After the wall clock is set back, an incident would otherwise stay recent. */
interface LoggedEntry {
  readonly entry: Omit<Evidence, 'time'>
  readonly loggedAt: Millis
}

export class EvidenceLog {
  /** Counts the appended entries. */
  version = 0
  private lastLoggedAt: Millis = 0
  private readonly wallTime: WallTime
  /**
   * Least recently updated first. Bounded by `MAX_LOGGED_MEMBERS` members with
   * `MAX_EVIDENCE_ENTRIES` entries each.
   */
  private readonly logs = new BoundedMap<HostId, LoggedEntry[]>(MAX_LOGGED_MEMBERS)

  constructor(wallTime: WallTime) {
    this.wallTime = wallTime
  }

  append(hostId: HostId, entry: Omit<Evidence, 'time'>, now: Millis): void {
    const log = this.logs.get(hostId) ?? []
    log.push({ entry, loggedAt: now })
    if (log.length > MAX_EVIDENCE_ENTRIES) log.shift()
    this.logs.delete(hostId)
    this.logs.set(hostId, log)
    this.lastLoggedAt = now
    this.version++
  }

  /** Lists the entries of all members that are at most `span` older than the last one. */
  listLatest(span: Millis): [HostId, LoggedEntry['entry']][] {
    const latest: [HostId, LoggedEntry['entry']][] = []
    for (const [hostId, log] of this.logs)
      for (const { entry, loggedAt } of log)
        if (this.lastLoggedAt - loggedAt <= span) latest.push([hostId, entry])
    return latest
  }

  getEntries(hostId: HostId): readonly Evidence[] {
    const log = this.logs.get(hostId) ?? []
    return log.map(({ entry, loggedAt }) => ({ time: this.wallTime.at(loggedAt), ...entry }))
  }
}
