/** A lock that an agent holds for this program, for as long as a stream between them stands. */
import * as v from 'valibot'
import { parsedJson } from '../base/json.js'
import { isOwnLack, type Agents } from './agents.js'
import { ClientError, refusalOf } from './client-error.js'
import { checkNames } from './fitting.js'
import { lockAnswers, type LockObstacle } from './lock-answers.js'
import { linesOf } from './open-text.js'
import { questionFor } from './question.js'
import { pause, whenAborted } from './when-aborted.js'

/**
 * The lock is lost after so long without a word of the agent, which says something every 300 ms.
 */
const SILENCE_MS = 1000
/**
 * Until the agent must have begun to answer: a try without waiting lasts until the voters have
 * answered.
 */
const PATIENCE_MS = 15_000
/**
 * How long giving the lock back may take. The stream ends after that, which tells the agent as
 * well.
 */
const RETURN_MS = 2000
/** Agents take a wait of twelve digits at most: 31 years. */
const FOR_EVER_MS = 1e12
/** Agents keep so many bytes of a note, and refuse a path with a very long one. */
const NOTE_BYTES = 200

export interface LockWish {
  /** Milliseconds to wait for it, 0 to try once; for ever where it is absent. */
  readonly wait?: number | undefined
  /** What others see of who has it. */
  readonly note?: string | undefined
  /** Gives up waiting; a lock that was granted stays. */
  readonly signal?: AbortSignal | undefined
}

/** What whoever waits is told besides. */
export interface WaitListener {
  /** Any agent may be asked, and not only the first that was named. */
  readonly anywhere?: true
  /** Whom of them to ask before all others. */
  readonly first?: string | undefined
  /** Milliseconds until an agent must have begun to wait, where that is to be sooner than usual. */
  readonly timeout?: number | undefined
  /** The agent has begun to wait: from now on the lock may be had later, whatever breaks. */
  readonly begun: (url: string) => void
  /** What is waited for, and again when that changes. If it throws, the stream is cut off. */
  readonly waits: (said: LockObstacle) => void
}

/** End what it guards when `signal` aborts, and give it back with `release`. */
export class HeldLock implements AsyncDisposable {
  readonly name: string
  /** Grows from grant to grant: a store that keeps the highest refuses whoever came before. */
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

  /** Others may have it from now on. */
  async release(): Promise<void> {
    await this.giveBack()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release()
  }
}

/** Between two agents that are asked to wait. */
const PAUSE_MS = 200

/**
 * Waits for a lock at any agent, and at another one when that goes: whoever waits has lost nothing by it.
 *
 * @param timeout of the client
 * @throws {ClientError} lock.held when the time is over, and for other refusals
 */
export async function waitForLock(
  agents: Agents,
  name: string,
  wish: LockWish,
  timeout: number | undefined,
): Promise<HeldLock> {
  const { wait, signal } = wish
  const start = performance.now()
  /** Agents that were turned to: one that cannot grant locks says so within its stream. Bounded by those that are known. */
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

/** Whether the stream ended without the lock for a reason of its agent, so that another one may grant it. */
function isOfAgent(error: unknown): error is ClientError {
  if (!(error instanceof ClientError) || error.status !== 0) return false
  return error.code === 'lock.lost' || isOwnLack(error)
}

/**
 * Whether it is worth asking once more where all agents were asked. What cuts off a stream before the agent
 * has said what the lock waits for would do so for ever; an agent that says that it stops takes no further request.
 */
function isCutOff({ code }: ClientError, hasWaited: boolean): boolean {
  return code === 'lock.closed' || (code === 'lock.lost' && hasWaited)
}

/**
 * @throws {ClientError} lock.held when the time is over, and for other refusals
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
      // Where the agent has gone there is nobody to give it back to.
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

/** Resolves with the token, and goes on to listen until the lock is lost or given back. */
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
      // Whoever gave it back knows.
      if (!returned.aborted) lost.abort(error)
    }
    const hear = async (): Promise<void> => {
      for await (const line of linesOf(response, SILENCE_MS)) {
        const { success, output: said } = v.safeParse(lockAnswers.line, parsedJson(line))
        if (!success) continue
        if (said.event === 'waiting') waiting.waits(said)
        if (said.event === 'granted') resolve(said.token)
        if (said.event === 'refused') reject(refusalOf(said))
        // The stream stays open: its end would say that what the lock guards has ended.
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
