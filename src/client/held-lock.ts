/**
 * Client-side locks. An agent holds a lock for the client for as long as a streaming response stays
 * open.
 */
import * as v from 'valibot'
import { tryParseJson } from '../base/wire/json.ts'
import { isAgentLocalError, type AgentPool } from './agent-pool.ts'
import { ClientError, toClientError } from './client-error.ts'
import { validatePathParams } from './request-validation.ts'
import {
  CONNECTED_TO_HEADER,
  HEARTBEAT_TIMEOUT_MS,
  LockDeadline,
  formatConnectedTo,
  readHostClock,
} from './lock-deadline.ts'
import { lockSchemas, type LockWaitReason } from './api/lock-schemas.ts'
import { streamLines, type TransportResponse } from './response-stream.ts'
import { buildHttpRequest } from './api/route-types.ts'
import { abortableSleep, onAbort } from './when-aborted.ts'

/**
 * The time within which the response must begin. An attempt with `wait: 0` gets its response only
 * after the voters have replied.
 */
const RESPONSE_TIMEOUT_MS = 15_000
/**
 * The timeout of the release request. The stream is closed afterwards, which also releases the
 * lock.
 */
const RELEASE_TIMEOUT_MS = 2000
/**
 * Agents accept a wait of at most twelve digits, or 31 years. Longer waits are sent as unlimited.
 */
const UNLIMITED_WAIT_MS = 1e12
/** Agents store only this much of a note, and reject a URL with a very long one. */
const MAX_NOTE_BYTES = 200

const lockStreamLine = v.variant('event', [lockSchemas.timedHeartbeat, lockSchemas.streamMessage])

/** Options of `Client.lock`. */
export interface ClientLockOptions {
  /** Milliseconds to wait for the lock, or 0 to try once. The default is to wait forever. */
  readonly wait?: number | undefined
  /** A description of the holder, shown in lock listings. */
  readonly note?: string | undefined
  /** Aborts the wait. It does not release a lock that has been granted. */
  readonly signal?: AbortSignal | undefined
}

/** Routing options and progress callbacks for one lock request. */
export interface LockRequestHooks {
  /** Allow any agent, rather than only the first configured one. */
  readonly allowsFailover?: true
  /** The agent to try first. */
  readonly preferredUrl?: string | undefined
  /** Milliseconds within which the agent must accept the request, if shorter than the default. */
  readonly timeout?: number | undefined
  /** Called once an agent has accepted the request and is waiting for the lock. */
  readonly onAccepted: (url: string) => void
  /** Called with the reason for waiting, and again when it changes. Throwing closes the stream. */
  readonly onWaiting: (update: LockWaitReason) => void
  /** Called before the grant is returned, if the client may rely on the whole lease. */
  readonly onDirect?: () => void
}

/**
 * A lock held by this client. Stop the protected work when `signal` aborts, and call `release` when
 * done.
 */
export class HeldLock implements AsyncDisposable {
  readonly name: string
  /**
   * The fencing token. It increases with every grant, so a store that remembers the highest can
   * reject former holders.
   */
  readonly token: number
  /** Aborts with the reason when the lock is lost. */
  readonly signal: AbortSignal
  private readonly doRelease: () => Promise<void>

  constructor(name: string, token: number, signal: AbortSignal, doRelease: () => Promise<void>) {
    this.name = name
    this.token = token
    this.signal = signal
    this.doRelease = doRelease
  }

  /** Releases the lock, so that others can acquire it. */
  async release(): Promise<void> {
    await this.doRelease()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release()
  }
}

/** The delay before waiting at another agent. */
const RETRY_DELAY_MS = 200

/**
 * Waits for a lock at any agent, and fails over if that agent goes away. This is safe, because a
 * waiter holds nothing yet.
 *
 * @param timeout the client's response timeout
 * @throws {ClientError} `lock.held` on timeout, or another code if the request is rejected
 */
export async function waitForLock(
  agents: AgentPool,
  name: string,
  options: ClientLockOptions,
  timeout: number | undefined,
): Promise<HeldLock> {
  const { wait, signal } = options
  const start = performance.now()
  /**
   * The agents tried so far; bounded by the known agents. An agent that cannot grant locks reports
   * that inside its stream, so failover has to happen here.
   */
  const tried = new Set<string>()
  let preferredUrl: string | undefined
  for (;;) {
    const remainingMs = wait === undefined ? undefined : wait - (performance.now() - start)
    const progress = { hasWaited: false }
    const onAccepted = (url: string): void => void tried.add(url)
    const onWaiting = ({ why }: LockWaitReason): void => {
      progress.hasWaited = true
      if (why === 'ring' && agents.pickNext(tried) !== undefined)
        throw new Error('its agent is not a member of a ring.')
    }
    try {
      const hooks = { allowsFailover: true, preferredUrl, timeout, onAccepted, onWaiting } as const
      return await requestLock(agents, name, { ...options, wait: remainingMs }, hooks)
    } catch (error) {
      signal?.throwIfAborted()
      if (!isAgentFailure(error)) throw error
      preferredUrl = agents.pickNext(tried)
      if (preferredUrl !== undefined) tried.add(preferredUrl)
      else if (!isWorthRetrying(error, progress.hasWaited)) throw error
    }
    await abortableSleep(RETRY_DELAY_MS, signal)
  }
}

/**
 * Whether the stream ended without a grant because of the agent's own condition, so that another
 * agent may succeed.
 */
function isAgentFailure(error: unknown): error is ClientError {
  if (!(error instanceof ClientError) || error.status !== 0) return false
  return error.code === 'lock.lost' || isAgentLocalError(error)
}

/**
 * Whether to retry after all agents have been tried. A stream that breaks before any `waiting`
 * message would break again every time. Retrying after `lock.closed` cannot loop, since a stopping
 * agent accepts no new request.
 */
function isWorthRetrying({ code }: ClientError, hasWaited: boolean): boolean {
  return code === 'lock.closed' || (code === 'lock.lost' && hasWaited)
}

/**
 * Makes one request for a lock.
 * @throws {ClientError} `lock.held` on timeout, or another code if the request is rejected
 */
export async function requestLock(
  agents: AgentPool,
  name: string,
  options: ClientLockOptions,
  hooks: LockRequestHooks,
): Promise<HeldLock> {
  const { signal } = options
  const { note, waitMs } = clampOptions(options)
  validatePathParams('POST /v1/locks/:name', { name })
  const { path, method } = buildHttpRequest('POST /v1/locks/:name', { name, wait: waitMs, note })
  const stream = new AbortController()
  const abortRequest = (): void => stream.abort(signal?.reason)
  signal?.throwIfAborted()
  const unsubscribe = signal && onAbort(signal, abortRequest)
  try {
    const timeoutMs =
      waitMs === 0 ? RESPONSE_TIMEOUT_MS : Math.min(hooks.timeout ?? Infinity, RESPONSE_TIMEOUT_MS)
    let requestedAt = 0
    const createOptions = (url: string) => {
      requestedAt = readHostClock()
      const headers = { [CONNECTED_TO_HEADER]: formatConnectedTo(url) }
      return { method, signal: stream.signal, timeoutMs, headers }
    }
    const { url, response } = await (hooks.allowsFailover === true
      ? agents.requestAny(path, createOptions, true, hooks.preferredUrl)
      : agents.requestFirst(path, createOptions))
    hooks.onAccepted(url)
    const lost = new AbortController()
    const released = new AbortController()
    const deadline = new LockDeadline(requestedAt)
    const token = await waitForGrant({ response, deadline }, name, lost, released.signal, hooks)
    if (deadline.isDirect) hooks.onDirect?.()
    const doRelease = async (): Promise<void> => {
      released.abort()
      // If the lock is already lost, there is nothing to release.
      if (!lost.signal.aborted) await sendRelease(agents, url, name, token)
      stream.abort()
    }
    return new HeldLock(name, token, lost.signal, doRelease)
  } catch (error) {
    stream.abort()
    signal?.throwIfAborted()
    throw error
  } finally {
    unsubscribe?.()
  }
}

/** Fits the note and the wait into what agents accept. An undefined wait is unlimited. */
function clampOptions({ note, wait }: ClientLockOptions) {
  const isUnlimited = wait === undefined || wait >= UNLIMITED_WAIT_MS
  return {
    note: typeof note === 'string' ? note.slice(0, MAX_NOTE_BYTES) : note,
    waitMs: isUnlimited ? undefined : Math.max(0, Math.round(wait)),
  }
}

/** Ignores a failure, because closing the stream also releases the lock. */
async function sendRelease(
  agents: AgentPool,
  url: string,
  name: string,
  token: number,
): Promise<void> {
  const { path, method } = buildHttpRequest('DELETE /v1/locks/:name', { name, token })
  await agents
    .requestFrom(url, path, { method, timeoutMs: RELEASE_TIMEOUT_MS })
    .catch(() => undefined)
}

/**
 * Resolves to the fencing token, then keeps reading the stream until the lock is lost or released.
 */
function waitForGrant(
  { response, deadline }: { readonly response: TransportResponse; readonly deadline: LockDeadline },
  name: string,
  lost: AbortController,
  released: AbortSignal,
  hooks: LockRequestHooks,
): Promise<number> {
  return new Promise((resolve, reject) => {
    const handleLoss = (message: string): void => {
      const error = new ClientError({ code: 'lock.lost', message })
      reject(error)
      // Do not signal a loss after the caller has released the lock.
      if (!released.aborted) lost.abort(error)
    }
    let token: number | undefined
    const getRemainingMs = (): number =>
      token === undefined || deadline.endsAt === undefined
        ? HEARTBEAT_TIMEOUT_MS
        : Math.max(0, deadline.endsAt - readHostClock())
    const readStream = async (): Promise<void> => {
      for await (const line of streamLines(response, getRemainingMs)) {
        const { success, output: update } = v.safeParse(lockStreamLine, tryParseJson(line))
        if (!success) continue
        if (update.event === 'beat' && update.now !== undefined)
          deadline.addHeartbeat({ now: update.now, until: update.until }, readHostClock())
        if (update.event === 'waiting') hooks.onWaiting(update)
        if (update.event === 'granted') token = update.token
        if (update.event === 'refused') reject(toClientError(update))
        // Keep the stream open: closing it would tell the agent that the protected work has
        // stopped.
        if (update.event === 'lost') handleLoss(update.why)
        // A grant that is read late counts only once a heartbeat confirms it.
        if (token !== undefined && getRemainingMs() > 0) resolve(token)
      }
      handleLoss(`The lock ${name} was lost: the agent closed the connection.`)
    }
    readStream().catch((error: unknown) => {
      const why = error instanceof Error ? error.message : String(error)
      const isOverdue = getRemainingMs() === 0
      handleLoss(
        `The lock ${name} was lost: ${isOverdue ? 'the agent did not confirm it in time.' : why}`,
      )
    })
  })
}
