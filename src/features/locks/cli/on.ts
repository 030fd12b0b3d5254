/**
 * Implements `murmur on`, which runs a command for each matching event of an agent.
 *
 * With `--once` only one host runs it. Every `murmur on` that receives the event requests the same
 * lock. The winner runs the command, then holds the lock for longer than the others wait.
 */
import { renderMessage } from '../../../base/text/message.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { escapeText } from '../../../base/text/escape-text.ts'
import type { StreamedEvent } from '../../../client/event-parser.ts'
import { followUntilStopped, MISSED_EVENTS_WARNING } from '../../../cli/client/follow.ts'
import { abortableSleep } from '../../../client/when-aborted.ts'
import { type CommandContext, printLine } from '../../../cli/command-context.ts'
import { CommandFailure } from '../../../cli/failure.ts'
import {
  formatEventSummary,
  parseDisplayEvent,
  type DisplayEvent,
} from '../../../cli/layout/event-text.ts'
import { formatElapsed } from '../../../cli/layout/time.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import { checkExecutable, JobProcess, type Job } from './child.ts'
import { matchesKnownEvent, suggestEventName } from '../../../agent/events/event-names.ts'
import { acquireAgentLock, type AgentLock } from './acquire-lock.ts'
import { createDefaultNote, runWhileHeld } from './lock.ts'
import { buildLockName } from './event-lock-name.ts'

export interface OnOptions {
  readonly api?: string
  readonly once?: true
}

/**
 * How long the other hosts wait for the lock. If the holder dies within this time, one of them runs
 * the command.
 */
const LOCK_WAIT_MS = 30_000
/**
 * How long the winner holds the lock. It exceeds `LOCK_WAIT_MS`, because some hosts receive an
 * event late.
 */
const LOCK_HOLD_MS = 60_000
/** For most events in flight the command has already finished, and only the lock is still held. */
const MAX_EVENTS_IN_FLIGHT = 256

/** An event and the command to run for it. */
interface EventTask {
  readonly event: DisplayEvent
  readonly job: Job
}

/**
 * Runs until Ctrl-C.
 * @throws {CommandFailure} if the first connection to the agent fails
 */
export async function runOnEvents(
  events: string,
  command: readonly string[],
  options: OnOptions,
  context: CommandContext,
): Promise<void> {
  checkExecutable(command, context)
  for (const name of events.split(',')) {
    if (matchesKnownEvent(name)) continue
    const suggestion = suggestEventName(name)
    const hint =
      suggestion === undefined ? 'docs/api.md lists the events.' : `did you mean ${suggestion}?`
    // Only a warning, because a newer agent may have such an event.
    context.err.write(`murmur: Unknown event ${escapeText(name)}: ${hint}\n`)
  }
  const url = resolveTargetUrl(options.api, context)
  const runner =
    options.once === true ? new OncePerClusterRunner(url, context) : createEveryEventRunner(context)
  const path = `/v1/events?types=${encodeURIComponent(events)}`
  try {
    // Events that arrive while the command runs are buffered by the agent, which holds thousands.
    for await (const arrival of followUntilStopped(context, { url, path })) {
      const task = createEventTask(arrival, command)
      if (task !== undefined) await runner.handle(task)
      else context.err.write(MISSED_EVENTS_WARNING)
    }
  } finally {
    await runner.close()
  }
}

interface EventRunner {
  handle(task: EventTask): Promise<void>
  close(): Promise<void> | void
}

/** Runs the command for every event, one at a time. */
function createEveryEventRunner(context: CommandContext): EventRunner {
  let child: JobProcess | undefined
  const removeStopHandler = context.onStop((signal) => child?.signal(signal))
  return {
    async handle(task) {
      const run = (): Promise<number> => {
        child = new JobProcess(task.job, context)
        return child.exitStatus
      }
      await runAndReport(task, run, context)
      child = undefined
    },
    close: removeStopHandler,
  }
}

/** The lock operations, injectable for tests. */
interface LockDeps {
  readonly acquire: typeof acquireAgentLock
  readonly runGuarded: typeof runWhileHeld
}

type LockOutcome =
  | { readonly kind: 'acquired'; readonly lock: AgentLock }
  | { readonly kind: 'held-elsewhere' }
  | { readonly kind: 'failed' }

/** Runs the command only for the events whose lock this process acquires. */
export class OncePerClusterRunner implements EventRunner {
  private readonly locking: LockDeps
  private readonly url: string
  private readonly context: CommandContext
  private readonly removeStopHandler: () => void
  /** Aborted by the first signal: no further command is started. */
  private readonly stopping = new AbortController()
  /** Aborted by the second signal: locks are released immediately. */
  private readonly forceRelease = new AbortController()
  /** The events being processed; at most `MAX_EVENTS_IN_FLIGHT`. */
  private readonly inFlight = new Set<Promise<void>>()
  /**
   * Resolves when the command of the previous event has finished, so that commands run one at a
   * time.
   */
  private previousRun: Promise<unknown> = Promise.resolve()
  private child: JobProcess | undefined

  constructor(
    url: string,
    context: CommandContext,
    locking: LockDeps = { acquire: acquireAgentLock, runGuarded: runWhileHeld },
  ) {
    this.locking = locking
    this.url = url
    this.context = context
    this.removeStopHandler = context.onStop((signal) => {
      this.child?.signal(signal)
      if (this.stopping.signal.aborted) this.forceRelease.abort()
      this.stopping.abort()
    })
  }

  async handle(task: EventTask): Promise<void> {
    const processing = this.processEvent(task).finally(() => this.inFlight.delete(processing))
    this.inFlight.add(processing)
    if (this.inFlight.size >= MAX_EVENTS_IN_FLIGHT) await Promise.race(this.inFlight)
  }

  /** Waits until no other host would repeat the command for an event that was handled here. */
  async close(): Promise<void> {
    this.stopping.abort()
    if (this.inFlight.size > 0)
      printLine(
        this.context.err,
        'Waiting up to 30 s so that no other agent repeats the command. Press Ctrl-C to skip.',
      )
    await Promise.all(this.inFlight)
    this.removeStopHandler()
  }

  /**
   * Acquires the event's lock, runs the command, and holds the lock until the other hosts have
   * stopped waiting for it.
   */
  private async processEvent(task: EventTask): Promise<void> {
    const requestedAt = performance.now()
    const outcome = await this.acquireEventLock(task)
    if (outcome.kind === 'failed') return
    // Occupy an in-flight slot for as long as the winning host does. Otherwise this host would run
    // ahead after `MAX_EVENTS_IN_FLIGHT` events, and release the locks of later events while the
    // other host still waits for them.
    if (outcome.kind === 'held-elsewhere')
      return abortableSleep(LOCK_HOLD_MS - (performance.now() - requestedAt), this.stopping.signal)
    const { lock } = outcome
    const start = performance.now()
    try {
      const wasHandled = this.previousRun.then(() => this.run(task, lock))
      this.previousRun = wasHandled
      if (!(await wasHandled)) return
      await abortableSleep(LOCK_HOLD_MS - (performance.now() - start), this.stopping.signal)
      await abortableSleep(LOCK_WAIT_MS - (performance.now() - start), this.forceRelease.signal)
    } finally {
      await lock.held.release()
    }
  }

  private async acquireEventLock(task: EventTask): Promise<LockOutcome> {
    const summary = formatEventSummary(task.event)
    try {
      const lock = await this.locking.acquire({
        url: this.url,
        name: buildLockName(task.event, task.job.command),
        note: createDefaultNote(task.job.command),
        wait: LOCK_WAIT_MS,
        stop: this.stopping.signal,
        onWaiting: () => undefined,
      })
      return { kind: 'acquired', lock }
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error
      if (error.code === 'lock.held') {
        printLine(this.context.err, `${summary}: handled by another agent.`)
        return { kind: 'held-elsewhere' }
      }
      if (!this.stopping.signal.aborted)
        printLine(
          this.context.err,
          `${summary}: not run here. ${renderMessage(error.unrendered, this.context.err.style)}`,
        )
      return { kind: 'failed' }
    }
  }

  /** @returns whether the event counts as handled; if not, another host should run the command */
  private async run(task: EventTask, lock: AgentLock): Promise<boolean> {
    const { context, stopping } = this
    if (stopping.signal.aborted) return false
    const run = (): Promise<number> =>
      this.locking.runGuarded(lock, task.job, context, (child) => (this.child = child))
    const status = await runAndReport(task, run, context)
    this.child = undefined
    // A command that failed on its own would fail elsewhere too, whereas an interrupted one might
    // succeed.
    return status === 0 || (status !== null && !stopping.signal.aborted)
  }
}

/** Returns undefined if the stream item only reports missed events. */
function createEventTask(
  { data }: StreamedEvent,
  command: readonly string[],
): EventTask | undefined {
  const event = parseDisplayEvent(data)
  if (event === undefined) return undefined
  const env = {
    MURMUR_EVENT: event.event,
    MURMUR_NODE: event.node ?? '',
    MURMUR_HOST_ID: event.hostId ?? '',
  }
  return { event, job: { command, env, input: `${data}\n` } }
}

/**
 * Runs the command and prints its outcome.
 * @returns its exit status, or null if it did not run to completion
 */
async function runAndReport(
  { event, job }: EventTask,
  run: () => Promise<number>,
  { err }: CommandContext,
): Promise<number | null> {
  const start = performance.now()
  const [program = ''] = job.command
  try {
    const status = await run()
    const took = formatElapsed(performance.now() - start)
    err.write(`${formatEventSummary(event)}: ${program} exited with ${status} after ${took}.\n`)
    return status
  } catch (error) {
    err.write(`${formatEventSummary(event)}: ${errorMessage(error)}\n`)
    return null
  }
}
