/**
 * `murmur on`: runs a program for each event of an agent.
 *
 * With `--once` only one host runs it. Each `murmur on` that hears of an event asks for the same lock. The
 * one that gets it runs the program, and then keeps the lock for longer than the others wait.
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

/** How long the others wait for the lock. If its holder is gone by then, another one runs the program. */
const WAIT_MS = 30_000
/** How long the lock is kept: longer than WAIT_MS, because some hosts hear of an event later. */
const KEPT_MS = 60_000
/** Events under way at a time. For most of them the program has ended, and only the lock is kept. */
const AT_ONCE = 256

/** An event, and the program to run for it. */
interface Occasion {
  readonly event: ToldEvent
  readonly job: Job
}

/** Runs until Ctrl-C. @throws {CommandFailure} when no agent answers at first */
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
    // No more than a warning: a newer agent may have such an event.
    context.err.write(`murmur: Unknown event ${shown(name)}: ${hint}\n`)
  }
  const url = targetOf(options.api, context)
  const runner = options.once === true ? new OnOneHost(url, context) : new OnEachHost(context)
  const path = `/v1/events?types=${encodeURIComponent(events)}`
  try {
    // Events that come while the program runs wait at the agent, which keeps thousands.
    for await (const arrival of followUntilStopped(context, { url, path })) {
      const occasion = occasionOf(arrival, command)
      if (occasion !== undefined) await runner.take(occasion)
      else context.err.write(MISSED)
    }
  } finally {
    await runner.end()
  }
}

/** Runs the program for every event, one at a time. */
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

/** How locks are had and used. */
interface Locking {
  readonly acquire: typeof acquire
  readonly runGuarded: typeof runGuarded
}

/** Runs the program for those events whose lock this process gets. */
export class OnOneHost {
  private readonly locking: Locking
  private readonly url: string
  private readonly context: CommandContext
  private readonly forget: () => void
  /** Aborts at the first signal: no further program is started. */
  private readonly stopping = new AbortController()
  /** Aborts at the second signal: locks are released at once. */
  private readonly leaving = new AbortController()
  /** The events under way; at most AT_ONCE. */
  private readonly open = new Set<Promise<void>>()
  /** Resolves when the program of the event before has ended: they run one at a time. */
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

  /** Waits until no other host would run the program again for an event that is done here. */
  async end(): Promise<void> {
    this.stopping.abort()
    if (this.open.size > 0)
      this.says(
        'Waiting up to 30 s so that no other agent repeats the command. Press Ctrl-C to skip.',
      )
    await Promise.all(this.open)
    this.forget()
  }

  /** Gets the lock of an event, runs the program, and keeps the lock until no other host waits for it. */
  private async settle(occasion: Occasion): Promise<void> {
    const asked = performance.now()
    const lock = await this.lockFor(occasion)
    if (lock === undefined) return
    // The event takes up a place for as long as at the host that runs it. Otherwise this host would be ahead of that one
    // after AT_ONCE events, and release the locks of later ones while that one still waits for them.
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

  /** The lock of an event; 'held' where another host has it, undefined where it cannot be had. */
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

  /** @returns whether the event is done; otherwise another host is to run the program */
  private async run(occasion: Occasion, lock: AgentLock): Promise<boolean> {
    const { context, stopping } = this
    if (stopping.signal.aborted) return false
    const run = (): Promise<number> =>
      this.locking.runGuarded(lock, occasion.job, context, (child) => (this.child = child))
    const status = await runTold(occasion, run, context)
    this.child = undefined
    // A program that failed by itself would fail elsewhere too; one that was interrupted may not.
    return status === 0 || (status !== null && !stopping.signal.aborted)
  }

  private says(text: string): void {
    this.context.err.write(`${text}\n`)
  }
}

/** What to do for an arrival; undefined where the agent only says that some events were missed. */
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
 * The name of the lock: the same on all hosts that hear of one event and run the same program. A node
 * that goes down, comes back without a restart and goes down again counts as one event.
 */
function lockNameOf({ event, job }: Occasion): string {
  return ['on', event.event, ...identityOf(event), digestOf(job.command)].join('/')
}

/** Events that several agents tell, each with an id of its own and in words of its own, and what is the same in all. */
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
  // After two changes back and forth the same one may come again within a minute.
  'database.primary': ['namespace', 'database', 'primary', 'before', 'since'],
}

/** Events that have an epoch, but are about the agent that tells them: others have their own at the same epoch. */
const OF_ONE_AGENT = ['ring.copy', 'ring.drop', 'ring.served', 'ring.decommissioned']

/** What tells an event from others of its kind, and is the same on all agents. */
function identityOf(event: ToldEvent): readonly string[] {
  const { hostId, generation, epoch, cut, id } = event
  if (event.event.startsWith('member.')) return [String(hostId).slice(0, 8), String(generation)]
  const shared = TOLD_BY_MANY[event.event]?.map((field) => event[field])
  if (shared !== undefined) return [digestOf(shared.map(inOrder))]
  if (OF_ONE_AGENT.includes(event.event)) return [String(id)]
  // Other events are about the ring, or about one agent, which alone tells of them.
  return [String(cut ?? epoch ?? id)]
}

/** Agents may list the same nodes in different orders. */
function inOrder(value: unknown): unknown {
  return Array.isArray(value) ? value.map((each) => JSON.stringify(each)).sort() : value
}

function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 12)
}

/** Runs the program and says how it ended. @returns its exit status, null where it was not run to its end */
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
