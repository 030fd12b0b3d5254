/**
 * Checks that a value register is linearizable: each version succeeds the version that its writer
 * had read, no version has two successors, and no read returns a version older than the newest one
 * observed before the read began.
 */
import { toClockBallot } from '../../../../src/locks/clock-ballot.ts'
import type { LockEvent } from '../../../../src/locks/lock-event.ts'
import type { LockChecks } from './lock-checks.ts'

type ValueEvent = Extract<LockEvent, { readonly kind: 'lock.text' }>

/** A read or a write of the value register. */
export interface ValueOperation {
  readonly host: string
  readonly query: number
  /** The token of the version that a write replaces; null for a read. */
  readonly after: number | null
  /** The highest token that any client had received when this operation began. */
  readonly minToken: number
  /** Number of lock state resets before this operation began. */
  readonly resetCount: number
}

/** Returns the value that a write stores: the token that it replaces, and its query ID. */
export function encodeWrittenValue({ after, query }: ValueOperation): string {
  return `${after ?? 0} ${query}`
}

export class ValueChecks {
  private readonly checks: LockChecks
  /** Whether no agent restarts with a stale disk. The register is checked only in that case. */
  private readonly isLinearizable: boolean
  /** For each reset of the lock state, the token above which those of the new voters start. */
  private readonly resetTokens: number[] = []
  private highestToken = 0
  /**
   * The write that succeeded each version, keyed by reset count and token; bounded by the writes of
   * a run.
   */
  private readonly successorByVersion = new Map<string, number>()
  /** The write that created each version, keyed by token; bounded by the writes of a run. */
  private readonly writeByToken = new Map<number, number>()
  /** Writes that were rejected because another write came first; bounded by the writes of a run. */
  private readonly rejectedWrites = new Set<number>()

  constructor(checks: LockChecks, isLinearizable: boolean) {
    this.checks = checks
    this.isLinearizable = isLinearizable
  }

  startOperation(host: string, after: number | null, query: number): ValueOperation {
    return { host, query, after, minToken: this.highestToken, resetCount: this.resetTokens.length }
  }

  /** Records that all value registers were lost along with a majority of the voters. */
  recordReset(wallTime: number): void {
    this.resetTokens.push(toClockBallot(wallTime))
    this.highestToken = 0
  }

  /** Checks the response to a read or a write. */
  checkResponse(operation: ValueOperation, { token, text, made }: ValueEvent): void {
    const { host, query, after, minToken, resetCount } = operation
    this.checks.count(
      after === null ? 'register reads' : made ? 'register writes' : 'register conflicts',
    )
    // There is no guarantee for operations that began before a reset.
    if (!this.isLinearizable || resetCount !== this.resetTokens.length) return
    if (token < minToken) this.reportViolation(host, `text ${token} is older than ${minToken}`)
    this.highestToken = Math.max(this.highestToken, token)
    if (text !== null && text !== '') {
      const [predecessor = 0, writeQuery = 0] = text.split(' ').map(Number)
      const writeId = this.writeByToken.get(token) ?? writeQuery
      this.writeByToken.set(token, writeId)
      if (writeId !== writeQuery)
        this.reportViolation(host, `text ${token} is of ${writeId} and of ${writeQuery}`)
      this.recordSuccessor(host, token, predecessor, writeQuery)
    }
    if (after === null) return
    if (made) this.recordSuccessor(host, token, after, query)
    else this.rejectedWrites.add(query)
    if (!made && [...this.successorByVersion.values()].includes(query))
      this.reportViolation(host, `change ${query} was applied, but reported as failed`)
  }

  private recordSuccessor(
    host: string,
    token: number,
    predecessor: number,
    writeQuery: number,
  ): void {
    const resets = this.resetTokens.filter((first) => first < token).length
    const versionKey = `${resets} ${predecessor}`
    const next = this.successorByVersion.get(versionKey) ?? writeQuery
    this.successorByVersion.set(versionKey, next)
    if (next !== writeQuery)
      this.reportViolation(host, `${next} and ${writeQuery} both follow text ${predecessor}`)
    if (this.rejectedWrites.has(writeQuery))
      this.reportViolation(host, `change ${writeQuery} was refused, and made`)
  }

  private reportViolation(host: string, what: string): void {
    this.checks.reportViolation('texts', host, what)
  }
}
