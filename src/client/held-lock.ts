/**
 * Client-side locks. An agent holds a lock for the client for as long as a streaming response stays
 * open.
 */
import * as v from 'valibot'
import { parsedJson } from '../base/json.js'
import { isOwnLack, type Agents } from './agents.js'
import { ClientError, refusalOf } from './client-error.js'
import { checkNames } from './fitting.js'
import { lockAnswers, type LockObstacle } from './lock-answers.js'
import { linesOf } from './open-text.js'
import { questionFor } from './question.js'
import { pause, whenAborted } from './when-aborted.js'

/** The lock is lost after this long without data. The agent sends a heartbeat every 300 ms. */
const SILENCE_MS = 1000
/**
 * The time within which the response must begin. An attempt with `wait: 0` gets its response only
 * after the voters have replied.
 */
const PATIENCE_MS = 15_000
/**
 * The timeout of the release request. The stream is closed afterwards, which also releases the
 * lock.
 */
const RETURN_MS = 2000
/**
 * Agents accept a wait of at most twelve digits, or 31 years. Longer waits are sent as unlimited.
 */
const FOR_EVER_MS = 1e12
/** Agents store only this much of a note, and reject a URL with a very long one. */
const NOTE_BYTES = 200

export interface LockWish {
  /** Milliseconds to wait for the lock, or 0 to try once. The default is to wait forever. */
  readonly wait?: number | undefined
  /** A description of the holder, shown in lock listings. */
  readonly note?: string | undefined
  /** Aborts the wait. It does not release a lock that has been granted. */
  readonly signal?: AbortSignal | undefined
}

/** Routing options and progress callbacks for one lock request. */
export interface WaitListener {
  /** Allow any agent, rather than only the first configured one. */
  readonly anywhere?: true
  /** The agent to try first. */
  readonly first?: string | undefined
  /** Milliseconds within which the agent must accept the request, if shorter than the default. */
  readonly timeout?: number | undefined
  /** Called once an agent has accepted the request and is waiting for the lock. */
  readonly begun: (url: string) => void
  /** Called with the reason for waiting, and again when it changes. Throwing closes the stream. */
  readonly waits: (said: LockObstacle) => void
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
  private readonly giveBack: () => Promise<void>

  constructor(name: string, token: number, signal: AbortSignal, giveBack: () => Promise<void>) {
    this.name = name
    this.token = token
    this.signal = signal
    this.giveBack = giveBack
  }

  /** Releases the lock, so that others can acquire it. */
  async release(): Promise<void> {
    await this.giveBack()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release()
  }
}

/** The delay before waiting at another agent. */
const PAUSE_MS = 200

/**
 * Waits for a lock at any agent, and fails over if that agent goes away. This is safe, because a
 * waiter holds nothing yet.
 *
 * @param timeout the client's response timeout
 * @throws {ClientError} `lock.held` on timeout, or another code if the request is rejected
 */
export async function waitForLock(
  agents: Agents,
  name: string,
  wish: LockWish,
  timeout: number | undefined,
): Promise<HeldLock> {
  const { wait, signal } = wish
  const start = performance.now()
  /**
   * The agents tried so far; bounded by the known agents. An agent that cannot grant locks reports
   * that inside its stream, so failover has to happen here.
   */
  const tried = new Set<string>()
  let first: string | undefined
  for (;;) {
    const left = wait === undefined ? undefined : wait - (performance.now() - start)
    const course = { hasWaited: false }
    const begun = (url: string): void => void tried.add(url)
    const waits = ({ why }: LockObstacle): void => {
      course.hasWaited = true
      if (why === 'ring' && agents.next(tried) !== undefined)
        throw new Error('its agent is not a member of a ring.')
    }
    try {
      const waiting = { anywhere: true, first, timeout, begun, waits } as const
      return await takeLock(agents, name, { ...wish, wait: left }, waiting)
    } catch (error) {
      signal?.throwIfAborted()
      if (!isOfAgent(error)) throw error
      first = agents.next(tried)
      if (first !== undefined) tried.add(first)
      else if (!isCutOff(error, course.hasWaited)) throw error
    }
    await pause(PAUSE_MS, signal)
  }
}

/**
 * Whether the stream ended without a grant because of the agent's own condition, so that another
 * agent may succeed.
 */
function isOfAgent(error: unknown): error is ClientError {
  if (!(error instanceof ClientError) || error.status !== 0) return false
  return error.code === 'lock.lost' || isOwnLack(error)
}

/**
 * Whether to retry after all agents have been tried. A stream that breaks before any `waiting`
 * message would break again every time. Retrying after `lock.closed` cannot loop, since a stopping
 * agent accepts no new request.
 */
function isCutOff({ code }: ClientError, hasWaited: boolean): boolean {
  return code === 'lock.closed' || (code === 'lock.lost' && hasWaited)
}

/**
 * Makes one request for a lock.
 * @throws {ClientError} `lock.held` on timeout, or another code if the request is rejected
 */
export async function takeLock(
  agents: Agents,
  name: string,
  wish: LockWish,
  waiting: WaitListener,
): Promise<HeldLock> {
  const { wait, signal } = wish
  const note = typeof wish.note === 'string' ? wish.note.slice(0, NOTE_BYTES) : wish.note
  const millis =
    wait === undefined || wait >= FOR_EVER_MS ? undefined : Math.max(0, Math.round(wait))
  checkNames('POST /v1/locks/:name', { name })
  const { path, method } = questionFor('POST /v1/locks/:name', { name, wait: millis, note })
  const end = new AbortController()
  const giveUp = (): void => end.abort(signal?.reason)
  signal?.throwIfAborted()
  const forget = signal && whenAborted(signal, giveUp)
  try {
    const patience = millis === 0 ? PATIENCE_MS : Math.min(waiting.timeout ?? Infinity, PATIENCE_MS)
    const question = { method, signal: end.signal, patience }
    const { url, response } = await (waiting.anywhere === true
      ? agents.any(path, () => question, true, waiting.first)
      : agents.first(path, () => question))
    waiting.begun(url)
    const [lost, returned] = [new AbortController(), new AbortController()]
    const token = await granted(response, name, lost, returned.signal, waiting)
    const giveBack = async (): Promise<void> => {
      returned.abort()
      const given = questionFor('DELETE /v1/locks/:name', { name, token })
      // If the lock is already lost, there is nothing to release.
      if (!lost.signal.aborted)
        await agents
          .one(url, given.path, { method: given.method, patience: RETURN_MS })
          .catch(() => undefined)
      end.abort()
    }
    return new HeldLock(name, token, lost.signal, giveBack)
  } catch (error) {
    end.abort()
    signal?.throwIfAborted()
    throw error
  } finally {
    forget?.()
  }
}

/**
 * Resolves to the fencing token, then keeps reading the stream until the lock is lost or released.
 */
function granted(
  response: Response,
  name: string,
  lost: AbortController,
  returned: AbortSignal,
  waiting: WaitListener,
): Promise<number> {
  return new Promise((resolve, reject) => {
    const lose = (message: string): void => {
      const error = new ClientError({ code: 'lock.lost', message })
      reject(error)
      // Do not signal a loss after the caller has released the lock.
      if (!returned.aborted) lost.abort(error)
    }
    const hear = async (): Promise<void> => {
      for await (const line of linesOf(response, SILENCE_MS)) {
        const { success, output: said } = v.safeParse(lockAnswers.line, parsedJson(line))
        if (!success) continue
        if (said.event === 'waiting') waiting.waits(said)
        if (said.event === 'granted') resolve(said.token)
        if (said.event === 'refused') reject(refusalOf(said))
        // Keep the stream open: closing it would tell the agent that the protected work has
        // stopped.
        if (said.event === 'lost') lose(said.why)
      }
      lose(`The lock ${name} was lost: the agent closed the connection.`)
    }
    hear().catch((error: unknown) => {
      const why = error instanceof Error ? error.message : String(error)
      lose(`The lock ${name} was lost: ${why}`)
    })
  })
}
