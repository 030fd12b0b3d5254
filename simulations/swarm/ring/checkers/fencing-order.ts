/**
 * Checks fenced rows: once a lock holder's operation has completed, no read may return a write with
 * a lower fencing token, unless that operation already returned the same value.
 */
import type { Fence } from '../../../../src/features/kv/core/version.ts'

/** The value that a lock holder read or wrote. */
interface FencedResult {
  readonly token: number
  /** null if the row does not exist. */
  readonly value: string | null
}

export class FencingOrderCheck {
  /**
   * The fencing token with which each value was written, 0 for none. Values are unique. Bounded by
   * the run.
   */
  private readonly writeTokens = new Map<string, number>()
  /** Rows that a holder may have deleted, after which writes need no token; bounded by the keys. */
  private readonly unfencedKeys = new Set<string>()
  /** By key, oldest first; bounded by the run. */
  private readonly results = new Map<string, FencedResult[]>()

  /** Records the start of a write, which may still fail. */
  recordAttempt(key: string, value: string | null, fence: Fence | undefined): void {
    if (value !== null) this.writeTokens.set(value, fence?.token ?? 0)
    else if (fence !== undefined) this.unfencedKeys.add(key)
  }

  /** Records a completed operation of a lock holder. */
  recordResult({ token }: Fence, key: string, value: string | null): void {
    this.results.set(key, [...(this.results.get(key) ?? []), { token, value }])
  }

  /**
   * The number of completed fenced operations on a key. A read that starts now must respect them.
   */
  countResults(key: string): number {
    return this.results.get(key)?.length ?? 0
  }

  /**
   * Checks the result of a read.
   * @param before the number of completed fenced operations when the read started
   * @returns a description of the violation, if any
   */
  checkRead(key: string, before: number, value: string | null): string | undefined {
    if (value === null) return undefined
    const writeToken = this.writeTokens.get(value) ?? 0
    if (writeToken === 0 && this.unfencedKeys.has(key)) return undefined
    const later = (this.results.get(key) ?? [])
      .slice(0, before)
      .find((each) => each.token > writeToken && each.value !== value)
    if (later === undefined) return undefined
    return `a write of ${key} with token ${writeToken} shows after token ${later.token} was answered`
  }

  /** Forgets the results for a key, because an operator has accepted the loss of a version. */
  acceptDataLoss(key: string): void {
    this.results.delete(key)
  }
}
