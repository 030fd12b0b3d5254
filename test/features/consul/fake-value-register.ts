/**
 * An in-memory compare-and-set register that stands in for the lock voters. Several agents can
 * share one instance.
 */
import { deferred } from '../../../src/agent/system/deferred.ts'
import type {
  AgentLocks,
  ValueResponse,
  QueryFailure,
} from '../../../src/features/locks/agent/locks.ts'

export class FakeValueRegister implements Pick<AgentLocks, 'read' | 'write'> {
  token = 0
  text = ''
  /** If set, every request fails for this reason. */
  failure: QueryFailure['why'] | undefined
  /** If true, blocking reads never return. */
  suppressesNotifications = false
  private nextChange = deferred<undefined>()

  async read(
    name: string,
    knownToken: number,
    isBlocking: boolean,
  ): Promise<ValueResponse | QueryFailure> {
    if (isBlocking && this.suppressesNotifications) return new Promise(() => undefined)
    if (isBlocking && knownToken === this.token) await this.nextChange.promise
    const { token, text } = this
    return this.createReply(name, false, token === knownToken ? null : text)
  }

  write(name: string, expectedToken: number, text: string): Promise<ValueResponse | QueryFailure> {
    const isApplied = expectedToken === this.token && this.failure === undefined
    if (isApplied) {
      this.token++
      this.text = text
      this.notifyWatchers()
    }
    return Promise.resolve(this.createReply(name, isApplied, this.text))
  }

  /** Resolves all blocking reads. */
  notifyWatchers(): void {
    const { nextChange } = this
    this.nextChange = deferred()
    nextChange.resolve(undefined)
  }

  private createReply(
    name: string,
    isApplied: boolean,
    text: string | null,
  ): ValueResponse | QueryFailure {
    const { token, failure } = this
    return failure === undefined
      ? { kind: 'lock.text', query: 0, name, made: isApplied, token, text }
      : { kind: 'lock.unanswered', query: 0, why: failure }
  }
}
