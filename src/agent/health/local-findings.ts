/**
 * The problems that this agent has detected in itself. Components report and clear them here. They
 * are gossiped as metadata, so that the doctor on every agent lists them
 * (`src/cluster/reports/findings-metadata.ts`).
 */
import { FINDINGS_METADATA_KEY } from '../../base/metadata-keys.js'
import type { Finding, FindingCode } from '../../cluster/reports/finding.js'
import { encodeFindings } from '../../cluster/reports/findings-metadata.js'
import type { NodeCommand } from '../../cluster/node.js'
import type { Millis } from '../../base/machine.js'

/** Coalesces changes, so that a flapping problem causes at most two gossip updates per second. */
const PUBLISH_DELAY_MS: Millis = 500
/** Publishing fails if the application's metadata has used up the quota. */
const PUBLISH_RETRY_MS: Millis = 30_000

/**
 * Disk problems that were handled when found. Nothing clears them, so they expire a day after the
 * last occurrence, unless critical.
 */
const SELF_EXPIRING_CODES: readonly FindingCode[] = ['rows.damaged', 'rows.lost', 'state.lost']
const DAY_MS: Millis = 86_400_000

/** The interface through which a component reports and clears findings. */
export type FindingReporter = Pick<LocalFindings, 'report' | 'clear'>

export class LocalFindings {
  private readonly command: (command: NodeCommand) => string | undefined
  private readonly encode: (found: readonly Finding[]) => Uint8Array | null
  /** Bounded: one finding per code. */
  private readonly active = new Map<FindingCode, Finding>()
  private timer: NodeJS.Timeout | undefined
  /** Bounded: one timer per code in `SELF_EXPIRING_CODES`. */
  private readonly expiryTimers = new Map<FindingCode, NodeJS.Timeout>()

  /**
   * @param command runs a node command, and returns the reason if it was rejected
   * @param encode encodes the findings as a metadata value
   */
  constructor(
    command: (command: NodeCommand) => string | undefined,
    encode: (found: readonly Finding[]) => Uint8Array | null = encodeFindings,
  ) {
    this.command = command
    this.encode = encode
  }

  /**
   * Replaces the finding with the same code, if any.
   * @param finding its `what` must omit this node's name
   */
  report(finding: Finding): void {
    this.scheduleExpiry(finding)
    const { what, next } = this.active.get(finding.code) ?? {}
    if (what === finding.what && next === finding.next) return
    this.active.set(finding.code, finding)
    this.schedulePublish()
  }

  clear(code: FindingCode): void {
    if (this.active.delete(code)) this.schedulePublish()
  }

  /**
   * Call after a ring change, which can affect the encoding that peers understand and the suggested
   * commands.
   */
  republish(): void {
    if (this.active.size > 0) this.schedulePublish()
  }

  /**
   * Publishes pending changes now. Call it before publishing metadata that peers would misinterpret
   * without them.
   */
  flush(): void {
    if (this.timer === undefined) return
    clearTimeout(this.timer)
    this.timer = undefined
    const value = this.encode([...this.active.values()])
    const rejection = this.command({ kind: 'publish', key: FINDINGS_METADATA_KEY, value })
    if (rejection !== undefined) this.schedulePublish(PUBLISH_RETRY_MS)
  }

  close(): void {
    clearTimeout(this.timer)
    for (const timer of this.expiryTimers.values()) clearTimeout(timer)
  }

  private scheduleExpiry({ code, grave }: Finding): void {
    if (!SELF_EXPIRING_CODES.includes(code)) return
    clearTimeout(this.expiryTimers.get(code))
    if (!grave) this.expiryTimers.set(code, setTimeout(() => this.clear(code), DAY_MS).unref())
  }

  private schedulePublish(delayMs = PUBLISH_DELAY_MS): void {
    this.timer ??= setTimeout(() => this.flush(), delayMs).unref()
  }
}
