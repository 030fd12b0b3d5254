/**
 * Implements `murmur on`, which runs a command for each matching event of an agent.
 *
 * With `--once` only one host runs it. Every `murmur on` that receives the event requests the same
 * lock. The winner runs the command, then holds the lock for longer than the others wait.
 */
import { createHash } from 'node:crypto'
import { renderMessage } from '../../base/message.js'
import { errorText } from '../../base/thrown.js'
import { shown } from '../../base/shown.js'
import type { StreamedEvent } from '../../client/event-parser.js'
import { followUntilStopped, MISSED } from '../client/follow.js'
import { pause } from '../../client/when-aborted.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure } from '../failure.js'
import { eventWords, readEvent, type ToldEvent } from '../layout/event-words.js'
import { duration } from '../layout/time.js'
import { targetOf } from '../local/target.js'
import { checkProgram, Child, type Job } from './child.js'
import { isEvent, meantBy } from '../../agent/events/event-names.js'
import { acquire, noteOf, runGuarded, type AgentLock } from './lock.js'

export interface OnOptions {
  readonly api?: string
  readonly once?: true
}

/**
 * How long the other hosts wait for the lock. If the holder dies within this time, one of them runs
 * the command.
 */
const WAIT_MS = 30_000
/**
 * How long the winner holds the lock. It exceeds `WAIT_MS`, because some hosts receive an event
 * late.
 */
const KEPT_MS = 60_000
/** For most events in flight the command has already finished, and only the lock is still held. */
const AT_ONCE = 256

/** An event and the command to run for it. */
interface Occasion {
  readonly event: ToldEvent
  readonly job: Job
}

/**
 * Runs until Ctrl-C.
 * @throws {CommandFailure} if the first connection to the agent fails
 */
export async function on(
  events: string,
  command: readonly string[],
  options: OnOptions,
  context: CommandContext,
): Promise<void> {
  checkProgram(command, context)
  for (const name of events.split(',')) {
    if (isEvent(name)) continue
    const meant = meantBy(name)
    const hint = meant === undefined ? 'docs/api.md lists the events.' : `did you mean ${meant}?`
    // Only a warning, because a newer agent may have such an event.
    context.err.write(`murmur: Unknown event ${shown(name)}: ${hint}\n`)
  }
  const url = targetOf(options.api, context)
  const runner = options.once === true ? new OnOneHost(url, context) : new OnEachHost(context)
  const path = `/v1/events?types=${encodeURIComponent(events)}`
  try {
    // Events that arrive while the command runs are buffered by the agent, which holds thousands.
    for await (const arrival of followUntilStopped(context, { url, path })) {
      const occasion = occasionOf(arrival, command)
      if (occasion !== undefined) await runner.take(occasion)
      else context.err.write(MISSED)
    }
  } finally {
    await runner.end()
  }
}

/** Runs the command for every event, one at a time. */
class OnEachHost {
  private readonly context: CommandContext
  private readonly forget: () => void
  private child: Child | undefined

  constructor(context: CommandContext) {
    this.context = context
    this.forget = context.onStop((signal) => this.child?.signal(signal))
  }

  async take(occasion: Occasion): Promise<void> {
    const run = (): Promise<number> => {
      this.child = new Child(occasion.job, this.context)
      return this.child.ended
    }
    await runTold(occasion, run, this.context)
    this.child = undefined
  }

  end(): void {
    this.forget()
  }
}

/** The lock operations, injectable for tests. */
interface Locking {
  readonly acquire: typeof acquire
  readonly runGuarded: typeof runGuarded
}

/** Runs the command only for the events whose lock this process acquires. */
export class OnOneHost {
  private readonly locking: Locking
  private readonly url: string
  private readonly context: CommandContext
  private readonly forget: () => void
  /** Aborted by the first signal: no further command is started. */
  private readonly stopping = new AbortController()
  /** Aborted by the second signal: locks are released immediately. */
  private readonly leaving = new AbortController()
  /** The events being processed; at most `AT_ONCE`. */
  private readonly open = new Set<Promise<void>>()
  /**
   * Resolves when the command of the previous event has finished, so that commands run one at a
   * time.
   */
  private turn: Promise<unknown> = Promise.resolve()
  private child: Child | undefined

  constructor(url: string, context: CommandContext, locking: Locking = { acquire, runGuarded }) {
    this.locking = locking
    this.url = url
    this.context = context
    this.forget = context.onStop((signal) => {
      this.child?.signal(signal)
      if (this.stopping.signal.aborted) this.leaving.abort()
      this.stopping.abort()
    })
  }

  async take(occasion: Occasion): Promise<void> {
    const settled = this.settle(occasion).finally(() => this.open.delete(settled))
    this.open.add(settled)
    if (this.open.size >= AT_ONCE) await Promise.race(this.open)
  }

  /** Waits until no other host would repeat the command for an event that was handled here. */
  async end(): Promise<void> {
    this.stopping.abort()
    if (this.open.size > 0)
      this.says(
        'Waiting up to 30 s so that no other agent repeats the command. Press Ctrl-C to skip.',
      )
    await Promise.all(this.open)
    this.forget()
  }

  /**
   * Acquires the event's lock, runs the command, and holds the lock until the other hosts have
   * stopped waiting for it.
   */
  private async settle(occasion: Occasion): Promise<void> {
    const asked = performance.now()
    const lock = await this.lockFor(occasion)
    if (lock === undefined) return
    // Occupy an in-flight slot for as long as the winning host does. Otherwise this host would run
    // ahead after `AT_ONCE` events, and release the locks of later events while the other host
    // still waits for them.
    if (lock === 'held') return pause(KEPT_MS - (performance.now() - asked), this.stopping.signal)
    const start = performance.now()
    try {
      const run = this.turn.then(() => this.run(occasion, lock))
      this.turn = run
      if (!(await run)) return
      await pause(KEPT_MS - (performance.now() - start), this.stopping.signal)
      await pause(WAIT_MS - (performance.now() - start), this.leaving.signal)
    } finally {
      await lock.held.release()
    }
  }

  /**
   * Returns the event's lock, 'held' if another host has it, or undefined if the request failed.
   */
  private async lockFor(occasion: Occasion): Promise<AgentLock | 'held' | undefined> {
    const words = eventWords(occasion.event)
    try {
      return await this.locking.acquire({
        url: this.url,
        name: lockNameOf(occasion),
        note: noteOf(occasion.job.command),
        wait: WAIT_MS,
        stop: this.stopping.signal,
        waits: () => undefined,
      })
    } catch (thrown) {
      if (!(thrown instanceof CommandFailure)) throw thrown
      if (thrown.code === 'lock.held') {
        this.says(`${words}: handled by another agent.`)
        return 'held'
      }
      if (!this.stopping.signal.aborted)
        this.says(
          `${words}: not run here. ${renderMessage(thrown.unrendered, this.context.err.style)}`,
        )
      return undefined
    }
  }

  /** @returns whether the event counts as handled; if not, another host should run the command */
  private async run(occasion: Occasion, lock: AgentLock): Promise<boolean> {
    const { context, stopping } = this
    if (stopping.signal.aborted) return false
    const run = (): Promise<number> =>
      this.locking.runGuarded(lock, occasion.job, context, (child) => (this.child = child))
    const status = await runTold(occasion, run, context)
    this.child = undefined
    // A command that failed on its own would fail elsewhere too, whereas an interrupted one might
    // succeed.
    return status === 0 || (status !== null && !stopping.signal.aborted)
  }

  private says(text: string): void {
    this.context.err.write(`${text}\n`)
  }
}

/** Returns undefined if the stream item only reports missed events. */
function occasionOf({ data }: StreamedEvent, command: readonly string[]): Occasion | undefined {
  const event = readEvent(data)
  if (event === undefined) return undefined
  const env = {
    MURMUR_EVENT: event.event,
    MURMUR_NODE: event.node ?? '',
    MURMUR_HOST_ID: event.hostId ?? '',
  }
  return { event, job: { command, env, input: `${data}\n` } }
}

/**
 * Builds a lock name that is the same on all hosts that receive the same event and run the same
 * command. If a node goes down, recovers without a restart and goes down again, both count as one
 * event.
 */
function lockNameOf({ event, job }: Occasion): string {
  return ['on', event.event, ...identityOf(event), digestOf(job.command)].join('/')
}

/**
 * Events that several agents emit, each with its own ID and wording, mapped to the fields that are
 * identical on all agents.
 */
const TOLD_BY_MANY: Readonly<Record<string, readonly string[]>> = {
  'view.changed': ['joined', 'gone'],
  'name.conflict': ['name', 'hostIds'],
  'address.conflict': ['address', 'hostIds'],
  'cluster.foreign': ['address', 'clusterId'],
  'ring.founded': ['clusterId'],
  'ring.foreign': ['clusterId'],
  'clock.differs': ['hostId'],
  'clock.agrees': ['hostId'],
  'service.up': ['hostId', 'serviceId'],
  'service.down': ['hostId', 'serviceId'],
  // Includes `since`, because failing over and back can repeat the same change within a minute.
  'database.primary': ['namespace', 'database', 'primary', 'before', 'since'],
}

/**
 * Events that have an epoch but concern only the emitting agent. Other agents emit their own at the
 * same epoch.
 */
const OF_ONE_AGENT = ['ring.copy', 'ring.drop', 'ring.served', 'ring.decommissioned']

/**
 * Returns values that distinguish an event from others of its kind and are the same on all agents.
 */
function identityOf(event: ToldEvent): readonly string[] {
  const { hostId, generation, epoch, cut, id } = event
  if (event.event.startsWith('member.')) return [String(hostId).slice(0, 8), String(generation)]
  const shared = TOLD_BY_MANY[event.event]?.map((field) => event[field])
  if (shared !== undefined) return [digestOf(shared.map(inOrder))]
  if (OF_ONE_AGENT.includes(event.event)) return [String(id)]
  // The remaining events concern either the ring, or a single agent that alone emits them.
  return [String(cut ?? epoch ?? id)]
}

/** Agents may list the same nodes in different orders. */
function inOrder(value: unknown): unknown {
  return Array.isArray(value) ? value.map((each) => JSON.stringify(each)).sort() : value
}

function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 12)
}

/**
 * Runs the command and prints its outcome.
 * @returns its exit status, or null if it did not run to completion
 */
async function runTold(
  { event, job }: Occasion,
  run: () => Promise<number>,
  { err }: CommandContext,
): Promise<number | null> {
  const start = performance.now()
  const [program = ''] = job.command
  try {
    const status = await run()
    const took = duration(performance.now() - start)
    err.write(`${eventWords(event)}: ${program} exited with ${status} after ${took}.\n`)
    return status
  } catch (thrown) {
    err.write(`${eventWords(event)}: ${errorText(thrown)}\n`)
    return null
  }
}
