/**
 * Checks fenced rows: once a lock holder's operation has completed, no read may return a write with
 * a lower fencing token, unless that operation already returned the same value.
 */
import type { Fence } from '../../src/rows/version.js'

/** The value that a lock holder read or wrote. */
interface Answered {
  readonly token: number
  /** null if the row does not exist. */
  readonly value: string | null
}

export class TokenOrder {
  /**
   * The fencing token with which each value was written, 0 for none. Values are unique. Bounded by
   * the run.
   */
  private readonly authors = new Map<string, number>()
  /** Rows that a holder may have deleted, after which writes need no token; bounded by the keys. */
  private readonly freed = new Set<string>()
  /** By key, oldest first; bounded by the run. */
  private readonly answered = new Map<string, Answered[]>()

  /** Records the start of a write, which may still fail. */
  tried(key: string, value: string | null, fence: Fence | undefined): void {
    if (value !== null) this.authors.set(value, fence?.token ?? 0)
    else if (fence !== undefined) this.freed.add(key)
  }

  /** Records a completed operation of a lock holder. */
  answeredTo({ token }: Fence, key: string, value: string | null): void {
    this.answered.set(key, [...(this.answered.get(key) ?? []), { token, value }])
  }

  /**
   * The number of completed fenced operations on a key. A read that starts now must respect them.
   */
  before(key: string): number {
    return this.answered.get(key)?.length ?? 0
  }

  /**
   * Checks the result of a read.
   * @param before the number of completed fenced operations when the read started
   * @returns a description of the violation, if any
   */
  wrong(key: string, before: number, value: string | null): string | undefined {
    if (value === null) return undefined
    const author = this.authors.get(value) ?? 0
    if (author === 0 && this.freed.has(key)) return undefined
    const later = (this.answered.get(key) ?? [])
      .slice(0, before)
      .find((each) => each.token > author && each.value !== value)
    if (later === undefined) return undefined
    return `a write of ${key} with token ${author} shows after token ${later.token} was answered`
  }

  /** Forgets all results, because an operator accepted data loss. */
  giveUp(): void {
    this.answered.clear()
  }
}
