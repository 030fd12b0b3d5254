/**
 * Implements `murmur lock`, which runs a command while the agent holds a lock for it. The agent
 * holds the lock for as long as a streaming response stays open, and sends a heartbeat on it every
 * 300 ms. The command inherits that connection. If only `murmur` is killed, the command keeps the
 * lock until it exits, or is terminated when the lock is lost (`watchdog.ts`).
 */
import type { Socket } from 'node:net'
import { constants } from 'node:os'
import { errorMessage } from '../../../base/error-details.js'
import { apiToken } from '../../../agent/api/api-headers.js'
import { escapeDeep, escapeText } from '../../../base/escape-text.js'
import { AgentPool } from '../../../client/agent-pool.js'
import { requestLock, type HeldLock, type LockRequestHooks } from '../../../client/held-lock.js'
import { toCommandFailure } from '../../../cli/client/api.js'
import { abortableSleep } from '../../../client/when-aborted.js'
import { createDedicatedConnection } from './dedicated-connection.js'
import type { CommandContext } from '../../../cli/command-context.js'
import { CommandFailure, EXIT_FAILURE, usageError } from '../../../cli/failure.js'
import type { LockWaitReason } from '../../../client/lock-schemas.js'
import { formatLockWait } from './locks-layout.js'
import { resolveTargetUrl } from '../../../cli/client/target.js'
import {
  JobProcess,
  EXIT_NOT_ACQUIRED,
  EXIT_LOCK_FAILURE,
  EXIT_SIGNAL_BASE,
  type Job,
} from './child.js'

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
const QUORUM_HINT_DELAY_MS = 1000
const NO_QUORUM: LockWaitReason = { event: 'waiting', why: 'majority', holder: null }
/** The delay between attempts while the agent restarts. */
const RETRY_DELAY_MS = 1000
/**
 * Error codes that a restarting agent causes: '' for no response, the others while it shuts down.
 */
const RESTART_ERROR_CODES: ReadonlySet<string> = new Set(['', 'lock.closed', 'lock.lost'])
/** Error codes after which the same request may succeed later. */
const TRANSIENT_ERROR_CODES: ReadonlySet<string> = new Set([
  'lock.held',
  'lock.majority',
  'lock.full',
])

/** Runs a program under a lock. @throws {CommandFailure} with the exit status, unless that is 0 */
export async function runLockCommand(
  name: string,
  command: readonly string[],
  options: LockFlags,
  context: CommandContext,
): Promise<void> {
  const status = await runUnderLock(name, command, options, context).catch((error: unknown) => {
    if (!(error instanceof CommandFailure)) throw error
    const conflictCode = options.conflictExitCode
    // With -E the user expects conflicts, so print no message.
    if (error.exitCode === EXIT_NOT_ACQUIRED && conflictCode !== undefined) return conflictCode
    // The command itself may exit with 1, so failures of `murmur` use a different status.
    const status = error.exitCode === EXIT_FAILURE ? EXIT_LOCK_FAILURE : error.exitCode
    throw new CommandFailure(error.unrendered, status)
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
  const cancelKeep = new AbortController()
  let child: JobProcess | undefined
  const removeStopHandler = context.onStop((signal) => {
    if (child === undefined) stop.abort(signal)
    else child.signal(signal)
    cancelKeep.abort()
  })
  try {
    const lock = await acquireAgentLock({
      url: resolveTargetUrl(options.api, context),
      name,
      stop: stop.signal,
      note: options.note ?? createDefaultNote(command),
      wait: options.try === true ? 0 : options.wait === undefined ? undefined : options.wait * 1000,
      onWaiting: (why) => {
        // Only on a terminal: cron mails everything that a job prints, and waiting is routine.
        if (context.err.terminal) context.err.write(`murmur: ${why}\n`)
      },
    })
    const start = performance.now()
    try {
      if (!stop.signal.aborted) {
        const job = { command, env: {} }
        const status = await runWhileHeld(lock, job, context, (started) => (child = started))
        const remainingMs = (options.keep ?? 0) * 1000 - (performance.now() - start)
        if (remainingMs > 0) await abortableSleep(remainingMs, cancelKeep.signal)
        return status
      }
    } finally {
      await lock.held.release()
    }
  } catch (error) {
    if (!stop.signal.aborted) throw error
  } finally {
    removeStopHandler()
  }
  const signals: Readonly<Record<string, number>> = constants.signals
  return EXIT_SIGNAL_BASE + (signals[String(stop.signal.reason)] ?? 0)
}

/**
 * Identifies the requester to other users of the lock. The command's arguments are omitted, as they
 * may contain secrets.
 */
export function createDefaultNote([program = '']: readonly string[]): string {
  return `pid ${process.pid} ${program}`
}

// ---- Acquiring the lock ----

export interface LockCommandRequest {
  readonly url: string
  readonly name: string
  /** Identifies the requester in lock listings. */
  readonly note: string
  /** The timeout in milliseconds: 0 to try once, undefined to wait forever. */
  readonly wait?: number | undefined
  /** Aborts the wait. It does not release a lock that has been granted. */
  readonly stop: AbortSignal
  /** Called with the reason for waiting, and again whenever the reason changes. */
  readonly onWaiting: (why: string) => void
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
 * @throws {CommandFailure} with status `EXIT_NOT_ACQUIRED` on timeout
 */
export async function acquireAgentLock(request: LockCommandRequest): Promise<AgentLock> {
  const { url, note, stop: signal } = request
  const name = validateLockName(request.name)
  // `fetch` pools and hides its connections, so the command could not inherit one.
  const dedicated = createDedicatedConnection(url)
  const agents = new AgentPool({
    urls: [url],
    token: () => apiToken(),
    transport: dedicated.transport,
  })
  const start = performance.now()
  // Failures count as a restart only after the agent has accepted the request once.
  const requestState = { wasAccepted: false }
  let lastMessage = ''
  const reportObstacle = (obstacle: LockWaitReason): void => {
    clearTimeout(quorumHintTimer)
    const waitMessage = formatLockWait(name, escapeDeep(obstacle))
    if (waitMessage !== lastMessage) request.onWaiting((lastMessage = waitMessage))
  }
  let quorumHintTimer: NodeJS.Timeout | undefined
  const hooks: LockRequestHooks = {
    onAccepted: () => {
      requestState.wasAccepted = true
      quorumHintTimer = setTimeout(reportObstacle, QUORUM_HINT_DELAY_MS, NO_QUORUM)
    },
    onWaiting: reportObstacle,
  }
  for (;;) {
    const remainingMs =
      request.wait === undefined ? undefined : request.wait - (performance.now() - start)
    const options = { note, signal, ...(remainingMs !== undefined && { wait: remainingMs }) }
    try {
      return {
        held: await requestLock(agents, name, options, hooks),
        connection: dedicated.socket(),
      }
    } catch (error) {
      const { message, code } = toCommandFailure(url, error)
      const isRestart = requestState.wasAccepted && RESTART_ERROR_CODES.has(code)
      const isTimedOut = remainingMs !== undefined && remainingMs < RETRY_DELAY_MS
      const status =
        TRANSIENT_ERROR_CODES.has(code) || (isRestart && isTimedOut)
          ? EXIT_NOT_ACQUIRED
          : EXIT_LOCK_FAILURE
      if (!isRestart || isTimedOut || signal.aborted)
        throw new CommandFailure(message, status, code)
      request.onWaiting(`${message} Retrying.`)
      await abortableSleep(RETRY_DELAY_MS, signal)
    } finally {
      clearTimeout(quorumHintTimer)
    }
  }
}

/**
 * Validates a lock name for use in a URL path.
 * @throws {CommandFailure} if a path cannot represent it
 */
export function validateLockName(name: string): string {
  // URLs drop the segments `.` and `..`, even if they are percent-encoded.
  if (['', '.', '..'].includes(name))
    throw usageError(
      `"${name}" is not a valid lock name. Use 1 to 255 bytes, such as nightly-report.`,
    )
  return name
}

// ---- Running the command under the lock ----

/**
 * Runs a command under a lock that is already held.
 *
 * @param onStarted receives the child process, for forwarding signals
 * @returns the command's exit status
 * @throws {CommandFailure} with status `EXIT_LOCK_FAILURE` if the lock was lost, once the command
 *   has been terminated
 */
export async function runWhileHeld(
  { held, connection }: AgentLock,
  job: Job,
  context: CommandContext,
  onStarted: (child: JobProcess) => void,
): Promise<number> {
  const { name, token, signal: lost } = held
  // The exit status of a terminated command is discarded, since it would look like the command's
  // own result.
  const lockLostError = (): CommandFailure =>
    new CommandFailure(
      `${escapeText(errorMessage(lost.reason))} The command was terminated.`,
      EXIT_LOCK_FAILURE,
    )
  if (lost.aborted) throw lockLostError()
  const env = { ...job.env, MURMUR_LOCK: name, MURMUR_TOKEN: String(token) }
  const child = new JobProcess({ ...job, env, ...(connection && { connection }) }, context)
  onStarted(child)
  let termination: Promise<void> | undefined
  const terminate = (): void => void (termination = child.terminate())
  lost.addEventListener('abort', terminate)
  const status = await child.exitStatus
  lost.removeEventListener('abort', terminate)
  if (termination === undefined) return status
  // Processes that the program started may outlive it.
  await termination
  throw lockLostError()
}
