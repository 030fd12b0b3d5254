/**
 * The problems that this agent has detected in itself. Components report and clear them here. They
 * are gossiped as metadata, so that the doctor on every agent lists them
 * (`src/reports/metadata/findings-metadata.ts`).
 */
import { FINDINGS_METADATA_KEY } from '../../base/metadata-keys.ts'
import type { Finding, FindingCode } from '../../reports/finding.ts'
import { encodeFindings } from '../../reports/metadata/findings-metadata.ts'
import type { NodeCommand } from '../../node/node.ts'
import type { Millis } from '../../base/machine.ts'
import type { Scope, Timer } from '../system/scope.ts'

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
  private readonly publishTimer: Timer
  /** Bounded: one timer per code in `SELF_EXPIRING_CODES`. */
  private readonly expiryTimers: ReadonlyMap<FindingCode, Timer>

  /**
   * @param command runs a node command, and returns the reason if it was rejected
   * @param encode encodes the findings as a metadata value
   */
  constructor(
    scope: Scope,
    command: (command: NodeCommand) => string | undefined,
    encode: (found: readonly Finding[]) => Uint8Array | null = encodeFindings,
  ) {
    this.command = command
    this.encode = encode
    this.publishTimer = scope.timer(() => this.publish())
    this.expiryTimers = new Map(
      SELF_EXPIRING_CODES.map((code) => [code, scope.timer(() => this.clear(code))]),
    )
  }

  /**
   * Replaces the finding with the same code, if any.
   * @param finding its `what` must omit this node's name
   */
  report(finding: Finding): void {
    const expiryTimer = this.expiryTimers.get(finding.code)
    if (finding.grave) expiryTimer?.cancel()
    else expiryTimer?.restart(DAY_MS)
    const { what, next } = this.active.get(finding.code) ?? {}
    if (what === finding.what && next === finding.next) return
    this.active.set(finding.code, finding)
    this.publishTimer.start(PUBLISH_DELAY_MS)
  }

  get(code: FindingCode): Finding | undefined {
    return this.active.get(code)
  }

  clear(code: FindingCode): void {
    if (this.active.delete(code)) this.publishTimer.start(PUBLISH_DELAY_MS)
  }

  /**
   * Call after a ring change, which can affect the encoding that peers understand and the suggested
   * commands.
   */
  republish(): void {
    if (this.active.size > 0) this.publishTimer.start(PUBLISH_DELAY_MS)
  }

  /**
   * Publishes pending changes now. Call it before publishing metadata that peers would misinterpret
   * without them.
   */
  flush(): void {
    if (this.publishTimer.isPending) this.publish()
  }

  private publish(): void {
    this.publishTimer.cancel()
    const value = this.encode([...this.active.values()])
    const rejection = this.command({ kind: 'publish', key: FINDINGS_METADATA_KEY, value })
    if (rejection !== undefined) this.publishTimer.start(PUBLISH_RETRY_MS)
  }
}
