/**
 * Simulated clients that read and write one value register, several per agent. Each written value
 * names the version that it replaces, so that `TextChecks` can detect a write that was lost,
 * applied twice or undone.
 */
import type { Random } from '../../src/base/random.js'
import type { LockEvent } from '../../src/cluster/locks/lock-event.js'
import { TEXT_MARK } from '../../src/cluster/locks/lock.js'
import type { TextLoad } from './lock-scenario.js'
import type { VirtualLockHost, LockWorld } from './lock-world.js'
import { Pauses } from './pauses.js'
import { textOf, type TextChecks, type TextTask } from './text-checks.js'

interface Writer {
  readonly host: VirtualLockHost
  readonly life: number
  /** The token of the last version that this writer has seen. */
  token: number
  task: TextTask | undefined
  /** Whether this writer makes the final write of a run, which it retries until it succeeds. */
  isLast: boolean
}

const NAME = `${TEXT_MARK}shop`

export class TextWriters {
  private readonly world: LockWorld
  private readonly checks: TextChecks
  private readonly random: Random
  private readonly load: TextLoad
  /** Writers with a request in flight, keyed by query ID; bounded by the writers of the load. */
  private readonly asking = new Map<number, Writer>()
  private queries = 0
  /** Writers whose final write has not succeeded yet; at most one per agent. */
  private readonly last = new Set<Writer>()
  /** Number of final requests that failed because too few voters responded. */
  refusals = 0
  private readonly pauses: Pauses

  constructor(world: LockWorld, checks: TextChecks, random: Random, load: TextLoad) {
    this.world = world
    this.checks = checks
    this.random = random
    this.load = load
    this.pauses = new Pauses(world, random, load.pause)
  }

  /** Starts the writers of an agent that has just started. */
  begin(host: VirtualLockHost): void {
    this.pauses.begin(host, this.load.writers, () => this.ask(this.writerOn(host)))
  }

  /** Stops making requests. */
  stop(): void {
    this.pauses.end()
  }

  /** Schedules one write from this agent, at the end of a run. */
  askOnce(host: VirtualLockHost): void {
    if (this.load.writers === 0) return
    const writer = { ...this.writerOn(host), isLast: true }
    this.last.add(writer)
    const pause = this.random.between(0, this.load.pause)
    this.world.whenAwake(host, host.life, pause, () => this.ask(writer))
  }

  /** Descriptions of the final writers that have not finished, for failure messages. */
  get waiting(): readonly string[] {
    const last = [...this.last].filter(({ host }) => isAlive(host))
    return last.map(({ host }) => `${host.name} for a text`)
  }

  told(event: LockEvent): void {
    if (event.kind !== 'lock.text' && event.kind !== 'lock.unanswered') return
    const writer = this.asking.get(event.query)
    if (writer?.task === undefined) return
    this.asking.delete(event.query)
    const isDone = event.kind === 'lock.text' && event.made
    if (event.kind === 'lock.unanswered' && writer.isLast) this.refusals++
    if (event.kind === 'lock.text') {
      this.checks.told(writer.task, event)
      writer.token = event.token
    }
    if (!writer.isLast) this.pauses.before(writer.host, writer.life, () => this.ask(writer))
    else if (isDone) this.last.delete(writer)
    else this.ask(writer)
  }

  private writerOn(host: VirtualLockHost): Writer {
    return { host, life: host.life, token: 0, task: undefined, isLast: false }
  }

  private ask(writer: Writer): void {
    const { host, token, isLast } = writer
    const query = ++this.queries
    const isWrite = isLast || this.random.int(3) > 0
    const task = this.checks.begin(host.name, isWrite ? token : null, query)
    writer.task = task
    this.asking.set(query, writer)
    this.world.tell(
      host,
      isWrite
        ? { kind: 'lock.write', query, name: NAME, after: token, text: textOf(task) }
        : { kind: 'lock.read', query, name: NAME, seen: token, waits: this.random.int(2) === 0 },
    )
  }
}

function isAlive({ node }: VirtualLockHost): boolean {
  return node !== undefined
}
