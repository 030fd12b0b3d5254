/**
 * What this agent finds wrong with itself. Whatever notices a trouble tells it here and says when
 * it is over; the doctor of every agent then names it (`src/cluster/reports/findings-fact.ts`).
 */
import type { Finding, FindingCode } from '../../cluster/reports/finding.js'
import { FINDINGS_FACT, findingsFactBytes } from '../../cluster/reports/findings-fact.js'
import type { NodeCommand } from '../../cluster/node.js'
import type { Millis } from '../../base/machine.js'

/** Between a change and its fact, which gossip carries to all nodes: a flickering trouble makes two a second. */
const PAUSE: Millis = 500
/** Before a fact that was refused is published again: those of programs may have left it no room. */
const AGAIN: Millis = 30_000

/** What was found on a disk, and dealt with: nothing ends it, so it is told for a day after the last time. */
const PAST: readonly FindingCode[] = ['rows.damaged', 'rows.lost', 'state.lost']
const DAY: Millis = 86_400_000

/** The findings in the hands of a part that notices a trouble. */
export type Findings = Pick<OwnFindings, 'tell' | 'over'>

export class OwnFindings {
  private readonly command: (command: NodeCommand) => string | undefined
  private readonly bytesOf: (found: readonly Finding[]) => Uint8Array | null
  /** At most one a code. */
  private readonly found = new Map<FindingCode, Finding>()
  private timer: NodeJS.Timeout | undefined
  /** The ends of those in PAST; at most one for each. */
  private readonly ends = new Map<FindingCode, NodeJS.Timeout>()

  /**
   * @param command says why it was refused, if it was
   * @param bytesOf the fact as the others read it
   */
  constructor(
    command: (command: NodeCommand) => string | undefined,
    bytesOf: (found: readonly Finding[]) => Uint8Array | null = findingsFactBytes,
  ) {
    this.command = command
    this.bytesOf = bytesOf
  }

  /** Replaces the finding of the same code, if any. @param finding its `what` leaves out the name of this node */
  tell(finding: Finding): void {
    this.endLater(finding)
    const { what, next } = this.found.get(finding.code) ?? {}
    if (what === finding.what && next === finding.next) return
    this.found.set(finding.code, finding)
    this.publishSoon()
  }

  over(code: FindingCode): void {
    if (this.found.delete(code)) this.publishSoon()
  }

  /** The ring has changed, and perhaps what others understand, or what is to be typed. */
  renew(): void {
    if (this.found.size > 0) this.publishSoon()
  }

  /** Publishes what is waiting for the end of the pause, where others would misread another fact without it. */
  publish(): void {
    if (this.timer === undefined) return
    clearTimeout(this.timer)
    this.timer = undefined
    const value = this.bytesOf([...this.found.values()])
    const refused = this.command({ kind: 'publish', key: FINDINGS_FACT, value })
    if (refused !== undefined) this.publishSoon(AGAIN)
  }

  close(): void {
    clearTimeout(this.timer)
    for (const end of this.ends.values()) clearTimeout(end)
  }

  private endLater({ code, grave }: Finding): void {
    if (!PAST.includes(code)) return
    clearTimeout(this.ends.get(code))
    if (!grave) this.ends.set(code, setTimeout(() => this.over(code), DAY).unref())
  }

  private publishSoon(pause = PAUSE): void {
    this.timer ??= setTimeout(() => this.publish(), pause).unref()
  }
}
