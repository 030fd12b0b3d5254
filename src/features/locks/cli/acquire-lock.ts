/** Acquires a lock from the local agent for a command, and reports why the command waits. */
import type { Socket } from 'node:net'
import { apiToken } from '../../../agent/api/api-headers.ts'
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { AgentPool } from '../../../client/agent-pool.ts'
import { requestLock, type HeldLock, type LockRequestHooks } from '../../../client/held-lock.ts'
import { toCommandFailure } from '../../../cli/client/api.ts'
import { abortableSleep } from '../../../client/when-aborted.ts'
import { createDedicatedConnection } from './dedicated-connection.ts'
import { CommandFailure, usageError } from '../../../cli/failure.ts'
import type { LockWaitReason } from '../../../client/api/lock-schemas.ts'
import { formatLockWait } from './locks-layout.ts'
import { EXIT_NOT_ACQUIRED, EXIT_LOCK_FAILURE } from './exit-codes.ts'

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
  /** Whether the holder may rely on the end of the lease that the heartbeats name. */
  readonly isDirect: boolean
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
    getTransport: () => dedicated.transport,
  })
  const start = performance.now()
  const progress = new WaitProgress(name, request.onWaiting)
  for (;;) {
    const remainingMs =
      request.wait === undefined ? undefined : request.wait - (performance.now() - start)
    const options = { note, signal, ...(remainingMs !== undefined && { wait: remainingMs }) }
    try {
      return {
        held: await requestLock(agents, name, options, progress),
        connection: dedicated.socket(),
        isDirect: progress.isDirect,
      }
    } catch (error) {
      const { message, code } = toCommandFailure(url, error)
      // Failures count as a restart only after the agent has accepted the request once.
      const isRestart = progress.wasAccepted && RESTART_ERROR_CODES.has(code)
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
      progress.cancelQuorumHint()
    }
  }
}

/** Follows the requests for one lock, and reports each new reason for waiting. */
class WaitProgress implements LockRequestHooks {
  /** Whether the agent has accepted any of the requests. */
  wasAccepted = false
  isDirect = false
  private readonly name: string
  private readonly report: (why: string) => void
  private lastMessage = ''
  private quorumHintTimer: NodeJS.Timeout | undefined

  constructor(name: string, report: (why: string) => void) {
    this.name = name
    this.report = report
  }

  onAccepted(): void {
    this.wasAccepted = true
    this.quorumHintTimer = setTimeout(() => this.onWaiting(NO_QUORUM), QUORUM_HINT_DELAY_MS)
  }

  onWaiting(reason: LockWaitReason): void {
    this.cancelQuorumHint()
    const message = formatLockWait(this.name, escapeDeep(reason))
    if (message === this.lastMessage) return
    this.lastMessage = message
    this.report(message)
  }

  onDirect(): void {
    this.isDirect = true
  }

  cancelQuorumHint(): void {
    clearTimeout(this.quorumHintTimer)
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
