/**
 * An in-memory compare-and-set register that stands in for the lock voters. Several agents can
 * share one instance.
 */
import { deferred } from '../../../src/agent/system/deferred.js'
import type { AgentLocks, TextAnswer, Unanswered } from '../../../src/agent/locks/locks.js'

export class FakeText implements Pick<AgentLocks, 'read' | 'write'> {
  token = 0
  text = ''
  /** If set, every request fails for this reason. */
  silent: Unanswered['why'] | undefined
  /** If true, blocking reads never return. */
  isQuiet = false
  private change = deferred<undefined>()

  async read(name: string, seen: number, waits: boolean): Promise<TextAnswer | Unanswered> {
    if (waits && this.isQuiet) return new Promise(() => undefined)
    if (waits && seen === this.token) await this.change.promise
    const { token, text } = this
    return this.said(name, false, token === seen ? null : text)
  }

  write(name: string, after: number, text: string): Promise<TextAnswer | Unanswered> {
    const made = after === this.token && this.silent === undefined
    if (made) {
      this.token++
      this.text = text
      this.news()
    }
    return Promise.resolve(this.said(name, made, this.text))
  }

  /** Resolves all blocking reads. */
  news(): void {
    const { change } = this
    this.change = deferred()
    change.resolve(undefined)
  }

  private said(name: string, made: boolean, text: string | null): TextAnswer | Unanswered {
    const { token, silent } = this
    return silent === undefined
      ? { kind: 'lock.text', query: 0, name, made, token, text }
      : { kind: 'lock.unanswered', query: 0, why: silent }
  }
}
