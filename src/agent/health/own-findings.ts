/**
 * The problems that this agent has detected in itself. Components report and clear them here. They
 * are gossiped as metadata, so that the doctor on every agent lists them
 * (`src/cluster/reports/findings-fact.ts`).
 */
import type { Finding, FindingCode } from '../../cluster/reports/finding.js'
import { FINDINGS_FACT, findingsFactBytes } from '../../cluster/reports/findings-fact.js'
import type { NodeCommand } from '../../cluster/node.js'
import type { Millis } from '../../base/machine.js'

/** Coalesces changes, so that a flapping problem causes at most two gossip updates per second. */
const PAUSE: Millis = 500
/** Publishing fails if the application's metadata has used up the quota. */
const AGAIN: Millis = 30_000

/**
 * Disk problems that were handled when found. Nothing clears them, so they expire a day after the
 * last occurrence, unless critical.
 */
const PAST: readonly FindingCode[] = ['rows.damaged', 'rows.lost', 'state.lost']
const DAY: Millis = 86_400_000

/** The interface through which a component reports and clears findings. */
export type Findings = Pick<OwnFindings, 'tell' | 'over'>

export class OwnFindings {
  private readonly command: (command: NodeCommand) => string | undefined
  private readonly bytesOf: (found: readonly Finding[]) => Uint8Array | null
  /** Bounded: one finding per code. */
  private readonly found = new Map<FindingCode, Finding>()
  private timer: NodeJS.Timeout | undefined
  /** Bounded: one timer per code in `PAST`. */
  private readonly ends = new Map<FindingCode, NodeJS.Timeout>()

  /**
   * @param command runs a node command, and returns the reason if it was rejected
   * @param bytesOf encodes the findings as a metadata value
   */
  constructor(
    command: (command: NodeCommand) => string | undefined,
    bytesOf: (found: readonly Finding[]) => Uint8Array | null = findingsFactBytes,
  ) {
    this.command = command
    this.bytesOf = bytesOf
  }

  /**
   * Replaces the finding with the same code, if any.
   * @param finding its `what` must omit this node's name
   */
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

  /**
   * Call after a ring change, which can affect the encoding that peers understand and the suggested
   * commands.
   */
  renew(): void {
    if (this.found.size > 0) this.publishSoon()
  }

  /**
   * Publishes pending changes now. Call it before publishing metadata that peers would misinterpret
   * without them.
   */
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
