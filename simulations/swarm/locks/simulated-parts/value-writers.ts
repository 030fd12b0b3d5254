/**
 * Simulated clients that read and write one value register, several per agent. Each written value
 * names the version that it replaces, so that `ValueChecks` can detect a write that was lost,
 * applied twice or undone.
 */
import type { Random } from '../../../../src/base/random.ts'
import type { LockEvent } from '../../../../src/locks/lock-event.ts'
import { VALUE_REGISTER_PREFIX } from '../../../../src/locks/lock.ts'
import type { ValueLoad } from '../lock-scenario.ts'
import type { VirtualLockHost, LockWorld } from './lock-world.ts'
import { RequestScheduler } from './request-scheduler.ts'
import {
  encodeWrittenValue,
  type ValueChecks,
  type ValueOperation,
} from '../checkers/value-checks.ts'

interface Writer {
  readonly host: VirtualLockHost
  /** The host's start count when the writer was created. A restart ends the writer. */
  readonly startCount: number
  /** The token of the last version that this writer has seen. */
  token: number
  operation: ValueOperation | undefined
  /** Whether this writer makes the final write of a run, which it retries until it succeeds. */
  isFinal: boolean
}

const REGISTER_NAME = `${VALUE_REGISTER_PREFIX}shop`

export class ValueWriters {
  private readonly world: LockWorld
  private readonly checks: ValueChecks
  private readonly random: Random
  private readonly load: ValueLoad
  /** Writers with a request in flight, keyed by query ID; bounded by the writers of the load. */
  private readonly pending = new Map<number, Writer>()
  private lastQueryId = 0
  /** Writers whose final write has not succeeded yet; at most one per agent. */
  private readonly finalWriters = new Set<Writer>()
  /** Number of final requests that failed because too few voters responded. */
  noQuorumCount = 0
  private readonly pauses: RequestScheduler

  constructor(world: LockWorld, checks: ValueChecks, random: Random, load: ValueLoad) {
    this.world = world
    this.checks = checks
    this.random = random
    this.load = load
    this.pauses = new RequestScheduler(world, random, load.pause)
  }

  /** Starts the writers of an agent that has just started. */
  startOnHost(host: VirtualLockHost): void {
    this.pauses.scheduleFirstRequests(host, this.load.writers, () =>
      this.sendRequest(this.createWriter(host)),
    )
  }

  /** Stops making requests. */
  stop(): void {
    this.pauses.stop()
  }

  /** Like `stop`, but only until `resume`. */
  suspend(): void {
    this.pauses.suspend()
  }

  resume(): void {
    this.pauses.resume()
  }

  /** Schedules one write from this agent, at the end of a run. */
  requestFinalWrite(host: VirtualLockHost): void {
    if (this.load.writers === 0) return
    const writer = { ...this.createWriter(host), isFinal: true }
    this.finalWriters.add(writer)
    const pause = this.random.between(0, this.load.pause)
    this.world.whenAwake(host, host.startCount, pause, () => this.sendRequest(writer))
  }

  /** Descriptions of the final writers that have not finished, for failure messages. */
  get waiting(): readonly string[] {
    const last = [...this.finalWriters].filter(({ host }) => isAlive(host))
    return last.map(({ host }) => `${host.name} for a text`)
  }

  handleEvent(event: LockEvent): void {
    if (event.kind !== 'lock.text' && event.kind !== 'lock.unanswered') return
    const writer = this.pending.get(event.query)
    if (writer?.operation === undefined) return
    this.pending.delete(event.query)
    const isDone = event.kind === 'lock.text' && event.made
    if (event.kind === 'lock.unanswered' && writer.isFinal) this.noQuorumCount++
    if (event.kind === 'lock.text') {
      this.checks.checkResponse(writer.operation, event)
      writer.token = event.token
    }
    if (!writer.isFinal)
      this.pauses.schedule(writer.host, writer.startCount, () => this.sendRequest(writer))
    else if (isDone) this.finalWriters.delete(writer)
    else this.sendRequest(writer)
  }

  private createWriter(host: VirtualLockHost): Writer {
    return { host, startCount: host.startCount, token: 0, operation: undefined, isFinal: false }
  }

  private sendRequest(writer: Writer): void {
    const { host, token, isFinal } = writer
    const query = ++this.lastQueryId
    const isWrite = isFinal || this.random.int(3) > 0
    const operation = this.checks.startOperation(host.name, isWrite ? token : null, query)
    writer.operation = operation
    this.pending.set(query, writer)
    this.world.sendCommand(
      host,
      isWrite
        ? {
            kind: 'lock.write',
            query,
            name: REGISTER_NAME,
            after: token,
            text: encodeWrittenValue(operation),
          }
        : {
            kind: 'lock.read',
            query,
            name: REGISTER_NAME,
            seen: token,
            waits: this.random.int(2) === 0,
          },
    )
  }
}

function isAlive({ node }: VirtualLockHost): boolean {
  return node !== undefined
}
