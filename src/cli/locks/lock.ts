/**
 * `murmur lock`: runs a program while the agent holds a lock for it. The agent holds the lock as long as
 * the answer to one request stays open, and sends a beat there every 300 ms. The program inherits this
 * connection: if `murmur` alone is killed, the program keeps the lock until it ends, or is ended with the
 * lock (`guard.ts`).
 */
import type { Socket } from 'node:net'
import { constants } from 'node:os'
import { errorText } from '../../base/thrown.js'
import { apiToken } from '../../agent/api/own-token.js'
import { allShown, shown } from '../../base/shown.js'
import { Agents } from '../../client/agents.js'
import { takeLock, type HeldLock, type WaitListener } from '../../client/held-lock.js'
import { failureOf } from '../client/api.js'
import { pause } from '../../client/when-aborted.js'
import { ownConnection } from '../client/own-connection.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, FAILED, wrongUse } from '../failure.js'
import type { LockObstacle } from '../../client/lock-answers.js'
import { waitingWords } from '../layout/locks.js'
import { targetOf } from '../local/target.js'
import { Child, NOT_ACQUIRED, NOT_DONE, SIGNALLED, type Job } from './child.js'

export interface LockFlags {
  readonly api?: string
  /** Seconds. */
  readonly wait?: number
  readonly try?: true
  /** Seconds. */
  readonly keep?: number
  readonly note?: string
  readonly conflictExitCode?: number
}

/** After so long without an answer of the voters a person is told of them: the agent itself takes seconds to be sure. */
const HINT_MS = 1000
/** Between two attempts while the agent restarts. */
const RETRY_MS = 1000
/** Codes of an agent that restarts: '' where none answers, the others from one that is about to stop. */
const RESTARTING: ReadonlySet<string> = new Set(['', 'lock.closed', 'lock.lost'])
/** Codes of refusals after which the same request may succeed later. */
const TEMPORARY: ReadonlySet<string> = new Set(['lock.held', 'lock.majority', 'lock.full'])

/** Runs a program under a lock. @throws {CommandFailure} with the exit status, unless that is 0 */
export async function lock(
  name: string,
  command: readonly string[],
  options: LockFlags,
  context: CommandContext,
): Promise<void> {
  const status = await runUnderLock(name, command, options, context).catch((thrown: unknown) => {
    if (!(thrown instanceof CommandFailure)) throw thrown
    const given = options.conflictExitCode
    // A status that was asked for with -E is expected: no message.
    if (thrown.exitCode === NOT_ACQUIRED && given !== undefined) return given
    // The program may itself end with 1, so failures of `murmur` have another status.
    const status = thrown.exitCode === FAILED ? NOT_DONE : thrown.exitCode
    throw new CommandFailure(thrown.unrendered, status)
  })
  if (status !== 0) throw new CommandFailure('', status)
}

/** Waits for the lock, and runs the command while it is held. @returns the exit status */
async function runUnderLock(
  name: string,
  command: readonly string[],
  options: LockFlags,
  context: CommandContext,
): Promise<number> {
  const stop = new AbortController()
  /** Aborts at any signal: the lock is then not kept beyond the end of the command. */
  const leave = new AbortController()
  let child: Child | undefined
  const forget = context.onStop((signal) => {
    if (child === undefined) stop.abort(signal)
    else child.signal(signal)
    leave.abort()
  })
  try {
    const lock = await acquire({
      url: targetOf(options.api, context),
      name,
      stop: stop.signal,
      note: options.note ?? noteOf(command),
      wait: options.try === true ? 0 : options.wait === undefined ? undefined : options.wait * 1000,
      waits: (why) => {
        // Cron mails whatever a job prints, and waiting is no news.
        if (context.err.terminal) context.err.write(`murmur: ${why}\n`)
      },
    })
    const start = performance.now()
    try {
      if (!stop.signal.aborted) {
        const job = { command, env: {} }
        const status = await runGuarded(lock, job, context, (started) => (child = started))
        const left = (options.keep ?? 0) * 1000 - (performance.now() - start)
        if (left > 0) await pause(left, leave.signal)
        return status
      }
    } finally {
      await lock.held.release()
    }
  } catch (thrown) {
    if (!stop.signal.aborted) throw thrown
  } finally {
    forget()
  }
  const signals: Readonly<Record<string, number>> = constants.signals
  return SIGNALLED + (signals[String(stop.signal.reason)] ?? 0)
}

/** Who asks, for other users of the lock. The arguments of the program are left out: they may hold secrets. */
export function noteOf([program = '']: readonly string[]): string {
  return `pid ${process.pid} ${program}`
}

// ---- Getting the lock ----

export interface LockRequest {
  readonly url: string
  readonly name: string
  /** Who asks, as others see it. */
  readonly note: string
  /** The longest wait in milliseconds, 0 to try once; undefined to wait for ever. */
  readonly wait?: number | undefined
  /** Ends the wait. A lock that was granted stays. */
  readonly stop: AbortSignal
  /** Is told what the lock waits for, and again when that changes. */
  readonly waits: (why: string) => void
}

/** A lock that the agent holds for this process. */
export interface AgentLock {
  readonly held: HeldLock
  /** The connection that the lock hangs on. A program that inherits it keeps the lock if this process is killed. */
  readonly connection: Socket | undefined
}

/**
 * Waits for a lock, also while its agent restarts.
 *
 * @throws {CommandFailure} with NOT_ACQUIRED when the time is over
 */
export async function acquire(request: LockRequest): Promise<AgentLock> {
  const { url, note, stop: signal } = request
  const name = lockName(request.name)
  // `fetch` shares connections and shows none, so the program could not inherit one.
  const own = ownConnection(url)
  const agents = new Agents({ urls: [url], token: () => apiToken(), via: own.via })
  const start = performance.now()
  // Only an agent that has once taken the request can be one that restarts.
  const asked = { isTaken: false }
  let told = ''
  const tell = (said: LockObstacle): void => {
    clearTimeout(hint)
    const words = waitingWords(name, allShown(said))
    if (words !== told) request.waits((told = words))
  }
  let hint: NodeJS.Timeout | undefined
  const waiting: WaitListener = {
    begun: () => {
      asked.isTaken = true
      hint = setTimeout(tell, HINT_MS, { event: 'waiting', why: 'majority', holder: null })
    },
    waits: tell,
  }
  for (;;) {
    const left = request.wait === undefined ? undefined : request.wait - (performance.now() - start)
    const options = { note, signal, ...(left !== undefined && { wait: left }) }
    try {
      return { held: await takeLock(agents, name, options, waiting), connection: own.socket() }
    } catch (thrown) {
      const { message, code } = failureOf(url, thrown)
      const restarts = asked.isTaken && RESTARTING.has(code)
      const isOver = left !== undefined && left < RETRY_MS
      const status = TEMPORARY.has(code) || (restarts && isOver) ? NOT_ACQUIRED : NOT_DONE
      if (!restarts || isOver || signal.aborted) throw new CommandFailure(message, status, code)
      request.waits(`${message} Retrying.`)
      await pause(RETRY_MS, signal)
    } finally {
      clearTimeout(hint)
    }
  }
}

/** Checks a name that goes into the path of a URL. @throws {CommandFailure} where a path cannot hold it */
export function lockName(name: string): string {
  // URLs drop the segments `.` and `..`, also where they are percent-encoded.
  if (['', '.', '..'].includes(name))
    throw wrongUse(
      `"${name}" is not a valid lock name. Use 1 to 255 bytes, such as nightly-report.`,
    )
  return name
}

// ---- Running the command under it ----

/**
 * Runs a program under a lock that is held.
 *
 * @param started is given the program, to pass on signals
 * @returns its exit status
 * @throws {CommandFailure} with NOT_DONE where the lock was lost, after the program was ended
 */
export async function runGuarded(
  { held, connection }: AgentLock,
  job: Job,
  context: CommandContext,
  started: (child: Child) => void,
): Promise<number> {
  const { name, token, signal: lost } = held
  // The exit status of a program that was ended is not used: it would look like one that it chose.
  const loss = (): CommandFailure =>
    new CommandFailure(`${shown(errorText(lost.reason))} The command was terminated.`, NOT_DONE)
  if (lost.aborted) throw loss()
  const env = { ...job.env, MURMUR_LOCK: name, MURMUR_TOKEN: String(token) }
  const child = new Child({ ...job, env, ...(connection && { connection }) }, context)
  started(child)
  let ending: Promise<void> | undefined
  const end = (): void => void (ending = child.end())
  lost.addEventListener('abort', end)
  const status = await child.ended
  lost.removeEventListener('abort', end)
  if (ending === undefined) return status
  // Processes that the program started may outlive it.
  await ending
  throw loss()
}
