/**
 * Implements `murmur lock`, which runs a command while the agent holds a lock for it. The agent
 * holds the lock for as long as a streaming response stays open, and sends a heartbeat on it every
 * 300 ms. The command inherits that connection. If only `murmur` is killed, the command keeps the
 * lock until it exits, or is terminated when the lock is lost (`guard.ts`).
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
  /** The timeout for acquiring the lock, in seconds. */
  readonly wait?: number
  readonly try?: true
  /** The minimum time to hold the lock, in seconds. */
  readonly keep?: number
  readonly note?: string
  readonly conflictExitCode?: number
}

/**
 * After this long without a reply from the voters, the user is told that a quorum is missing. The
 * agent itself takes seconds to be sure.
 */
const HINT_MS = 1000
/** The delay between attempts while the agent restarts. */
const RETRY_MS = 1000
/**
 * Error codes that a restarting agent causes: '' for no response, the others while it shuts down.
 */
const RESTARTING: ReadonlySet<string> = new Set(['', 'lock.closed', 'lock.lost'])
/** Error codes after which the same request may succeed later. */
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
    // With -E the user expects conflicts, so print no message.
    if (thrown.exitCode === NOT_ACQUIRED && given !== undefined) return given
    // The command itself may exit with 1, so failures of `murmur` use a different status.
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
  /** Aborted by any signal, so that --keep does not hold the lock after the command exits. */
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
        // Only on a terminal: cron mails everything that a job prints, and waiting is routine.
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

/**
 * Identifies the requester to other users of the lock. The command's arguments are omitted, as they
 * may contain secrets.
 */
export function noteOf([program = '']: readonly string[]): string {
  return `pid ${process.pid} ${program}`
}

// ---- Acquiring the lock ----

export interface LockRequest {
  readonly url: string
  readonly name: string
  /** Identifies the requester in lock listings. */
  readonly note: string
  /** The timeout in milliseconds: 0 to try once, undefined to wait forever. */
  readonly wait?: number | undefined
  /** Aborts the wait. It does not release a lock that has been granted. */
  readonly stop: AbortSignal
  /** Called with the reason for waiting, and again whenever the reason changes. */
  readonly waits: (why: string) => void
}

/** A lock that the agent holds for this process. */
export interface AgentLock {
  readonly held: HeldLock
  /**
   * The connection that keeps the lock held. A child that inherits it keeps the lock if this
   * process is killed.
   */
  readonly connection: Socket | undefined
}

/**
 * Waits for a lock, retrying if the agent restarts.
 *
 * @throws {CommandFailure} with status `NOT_ACQUIRED` on timeout
 */
export async function acquire(request: LockRequest): Promise<AgentLock> {
  const { url, note, stop: signal } = request
  const name = lockName(request.name)
  // `fetch` pools and hides its connections, so the command could not inherit one.
  const own = ownConnection(url)
  const agents = new Agents({ urls: [url], token: () => apiToken(), via: own.via })
  const start = performance.now()
  // Failures count as a restart only after the agent has accepted the request once.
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

/**
 * Validates a lock name for use in a URL path.
 * @throws {CommandFailure} if a path cannot represent it
 */
export function lockName(name: string): string {
  // URLs drop the segments `.` and `..`, even if they are percent-encoded.
  if (['', '.', '..'].includes(name))
    throw wrongUse(
      `"${name}" is not a valid lock name. Use 1 to 255 bytes, such as nightly-report.`,
    )
  return name
}

// ---- Running the command under the lock ----

/**
 * Runs a command under a lock that is already held.
 *
 * @param started receives the child process, for forwarding signals
 * @returns the command's exit status
 * @throws {CommandFailure} with status `NOT_DONE` if the lock was lost, once the command has been
 *   terminated
 */
export async function runGuarded(
  { held, connection }: AgentLock,
  job: Job,
  context: CommandContext,
  started: (child: Child) => void,
): Promise<number> {
  const { name, token, signal: lost } = held
  // The exit status of a terminated command is discarded, since it would look like the command's
  // own result.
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
