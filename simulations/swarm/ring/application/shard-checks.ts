/** Checks the guarantee of sharding, and each handover, against the callbacks and responses. */
import { at } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { LockError } from '../../../../src/features/locks/agent/lock-error.ts'
import type { World } from '../../../engine/world.ts'
import type { RingChecks } from '../checkers/ring-checks.ts'
import type { Grant, HolderChecks, HolderTerm } from './holder-checks.ts'
import type { ApplicationProcess } from './process.ts'

/** The time for which an instance owns a shard. */
export interface ShardTerm {
  readonly term: HolderTerm
  readonly signal: AbortSignal
  /** The application moves it on. `saved` means that `stop` has returned or thrown. */
  stage: 'starting' | 'serving' | 'stopping' | 'hanging' | 'saved'
}

export class ShardChecks {
  /** When a handover last began to wait for a callback that never returns. */
  lastHangAt: Millis = -Infinity
  private readonly world: World
  private readonly checks: RingChecks
  private readonly holders: HolderChecks
  /** By shard. */
  private readonly latest = new Map<number, ShardTerm>()
  /** By the number of a response: why no caller may get it, if so. Bounded by the run. */
  private readonly responses: (string | undefined)[] = []
  /** By the number of a request. Bounded by the run. */
  private readonly requests: { readonly isRepeatable: boolean; wasExecuted: boolean }[] = []
  /** The owners whose agent has closed the lock of a shard that was not being handed over. */
  private readonly cutShort = new WeakSet<ApplicationProcess>()

  constructor(world: World, checks: RingChecks, holders: HolderChecks) {
    this.world = world
    this.checks = checks
    this.holders = holders
  }

  onStart(owner: ApplicationProcess, shard: number, lease: Grant): ShardTerm {
    const term = this.holders.onGrant(owner, `shard ${shard}`, lease)
    const previous = this.latest.get(shard)
    const ownership: ShardTerm = { term, signal: lease.signal, stage: 'starting' }
    this.latest.set(shard, ownership)
    lease.signal.addEventListener('abort', () => {
      const reason: unknown = lease.signal.reason
      if (reason instanceof LockError && reason.code === 'lock.closed' && !term.isOver)
        this.cutShort.add(owner)
    })
    if (previous?.stage === 'saved') this.checks.count('shards handed over')
    else if (previous !== undefined && this.isStopOwed(previous))
      this.report(
        owner,
        `starts ${term.name} before ${previous.term.holder.host.name} has saved it`,
      )
    return ownership
  }

  /** A closed lock leaves a shard one second, whereas a handover waits for its requests and `stop`. */
  onGracefulStop(owner: ApplicationProcess): void {
    if (this.cutShort.has(owner))
      this.checks.reportViolation('handover', owner.host, 'closes its locks before its shards')
  }

  /** @returns the number of the request */
  onAsk(isRepeatable: boolean): number {
    return this.requests.push({ isRepeatable, wasExecuted: false }) - 1
  }

  onExecution(owner: ApplicationProcess, number: number): void {
    const request = at(this.requests, number)
    if (request.wasExecuted && !request.isRepeatable)
      this.report(owner, `executes request ${number} again, although it is not repeatable`)
    request.wasExecuted = true
  }

  /** @param ownership the instance's last one of the shard */
  onCallback(
    owner: ApplicationProcess,
    callback: 'answer' | 'stop',
    shard: number,
    ownership: ShardTerm | undefined,
  ): void {
    const problem = this.findWhyNotServing(shard, ownership)
    if (problem !== undefined)
      this.report(owner, `runs \`${callback}\` of shard ${shard} ${problem}`)
  }

  onAnswerHangs(ownership: ShardTerm | undefined): void {
    ownership?.signal.addEventListener('abort', () => (this.lastHangAt = this.world.now))
  }

  onStopHangs(): void {
    this.lastHangAt = this.world.now
    this.checks.count('hanging stops of shards')
  }

  /** Call once the documented wait for requests in flight has ended. */
  onStopDue(ownership: ShardTerm): void {
    const { holder, name } = ownership.term
    if (ownership.stage === 'serving' && this.isStopOwed(ownership))
      this.checks.reportViolation(
        'handover',
        holder.host,
        `does not run \`stop\` of ${name} in time`,
      )
  }

  /** @returns the number of the response */
  onAnswerReturns(shard: number, ownership: ShardTerm | undefined): number {
    const problem = this.findWhyNotServing(shard, ownership)
    if (problem !== undefined) this.checks.count('answers that outlast their owner')
    return this.responses.push(problem) - 1
  }

  onResponse(caller: ApplicationProcess, shard: number, response: number): void {
    const problem = this.responses[response]
    if (problem !== undefined)
      this.report(caller, `gets a response of shard ${shard} that was computed ${problem}`)
  }

  private findWhyNotServing(shard: number, ownership: ShardTerm | undefined): string | undefined {
    if (ownership !== this.latest.get(shard)) return 'after another owner had started'
    return ownership?.stage === 'serving' ? undefined : 'outside the time from `start` to `stop`'
  }

  /** A `stop` that takes less than a second completes, unless its process is killed or paused. */
  private isStopOwed({ term, stage }: ShardTerm): boolean {
    const { holder, notifiedAt = this.world.now } = term
    if (term.isOver || stage === 'hanging') return false
    return !holder.wasKilled && !holder.wasPausedSince(notifiedAt)
  }

  private report({ host }: ApplicationProcess, what: string): void {
    this.checks.reportViolation('shards', host, what)
  }
}
