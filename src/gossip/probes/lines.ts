/**
 * Liveness connections: one idle TCP connection to each monitored peer. When a process exits, its
 * operating system closes the connection, so its observers notice immediately. Occasional keepalive
 * pings stop firewalls from dropping the connection.
 */
import { HELD, NEVER, type Address, type Millis } from '../../base/machine.js'
import type { Tag } from '../identity.js'
import { NO_ROW, type Members, type RowNumber } from '../table/members.js'

/** Two keepalives fit within the idle timeout of a held stream. */
const USED_EVERY: Millis = 0.4 * HELD

/**
 * Monitored peers change constantly while a cluster forms, so a connection is opened only to a peer
 * that stays selected this long.
 */
const OPENED_AFTER: Millis = 1000

/**
 * Delay before reopening a broken connection. It doubles with each consecutive break, up to the
 * maximum, because older agents close connections that are idle for 5 s.
 */
const ANEW: Millis = 30_000
const ANEW_MAX: Millis = 32 * ANEW

export interface Subject {
  readonly row: RowNumber
  readonly tag: Tag
}

interface Line extends Subject {
  /** Whether a connection to this instance was ever opened. */
  opened: boolean
  /** When to open the connection or send the next keepalive. */
  useAt: Millis
  /** The reconnect delay to apply after the next break. */
  anew: Millis
  /** Whether the connection closed since the last ping on it. */
  broke: boolean
}

export class Lines {
  private readonly members: Members
  /** Bounded by the number of monitored peers. */
  private subjects: readonly Subject[] = []
  /** One per monitored peer, and bounded likewise. */
  private lines: Line[] = []
  wakeAt: Millis = NEVER

  constructor(members: Members) {
    this.members = members
  }

  /** Updates the connections to match the currently monitored peers. */
  follow(subjects: readonly Subject[], now: Millis): void {
    if (subjects === this.subjects) return
    const before = this.lines
    this.subjects = subjects
    this.lines = subjects.map(({ row, tag }) => {
      const kept = before.find((line) => line.tag === tag)
      if (kept !== undefined) return kept
      return { row, tag, opened: false, useAt: now + OPENED_AFTER, anew: ANEW, broke: false }
    })
    this.plan()
  }

  /** Returns the peers whose connection is due to be opened or to get a keepalive. */
  take(now: Millis): RowNumber[] {
    if (now < this.wakeAt) return []
    const due = this.lines.filter(({ useAt }) => useAt <= now)
    for (const line of due) {
      if (!line.broke) line.anew = ANEW
      line.opened = true
      line.broke = false
      line.useAt = now + USED_EVERY
    }
    this.plan()
    return due.map(({ row }) => row)
  }

  /**
   * Handles a closed stream. It is ignored if no connection to the current instance was opened yet:
   * the stream then belonged to a previous instance, and the notification arrived after the
   * restart.
   * @returns the monitored peer at that address, or `NO_ROW`
   */
  broken(address: Address, now: Millis): RowNumber {
    for (const line of this.lines) {
      const { row, tag } = line
      if (!this.members.isPresent(row) || this.members.tag(row) !== tag) continue
      if (this.members.identity(row).address !== address || !line.opened) continue
      if (!line.broke) {
        line.broke = true
        line.useAt = now + line.anew
        line.anew = Math.min(2 * line.anew, ANEW_MAX)
        this.plan()
      }
      return row
    }
    return NO_ROW
  }

  private plan(): void {
    this.wakeAt = this.lines.reduce((least, { useAt }) => Math.min(least, useAt), NEVER)
  }
}
