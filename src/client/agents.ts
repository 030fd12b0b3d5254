/**
 * The pool of agents that a client can use. Requests fail over from one agent to the next, starting
 * with the one that responded last.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { answers } from './answers.js'
import { ClientError } from './client-error.js'
import { doorsIn, isGuessed } from './doors.js'
import { MEANT_HOST } from './meant.js'
import { jsonIn, request, type RequestOptions, type Via } from './request.js'
import { viaOf } from './socket.js'

/** How long the list of discovered agents is used before it is refreshed. */
const LEARN_MS = 60_000
/**
 * How long a request is retried while no agent responds, provided that one has responded before. A
 * restarting agent is back within this time.
 */
const AWAY_MS = 10_000
/** The delay between rounds of retries. */
const PAUSE_MS = 100
/**
 * How long to avoid an agent that reported it is shutting down. A connection made while its port
 * closes is reset without a response.
 */
const STOPPING_MS = 1000
/** The timeout of a liveness probe, unless the request has its own timeout. */
const KNOCK_MS = 5000

/** A response, with the URL of the agent that sent it. */
export interface AgentResponse {
  readonly url: string
  readonly response: Response
}

/** Builds the request options for the agent at a given URL. */
export type QuestionTo = (url: string) => RequestOptions

export interface AgentsOptions {
  /** The configured agent URLs; at least one. */
  readonly urls: readonly string[]
  readonly token: () => string | undefined
  readonly fetch?: typeof fetch | undefined
  /** A transport to use instead of `fetch`, for callers that need access to the connection. */
  readonly via?: Via
}

export class Agents {
  private readonly options: AgentsOptions
  /** The URL of the agent that responded last. */
  private last: string | undefined
  /**
   * The host IDs of the agents discovered through gossip, by URL. Bounded by the cluster's members.
   */
  private others: ReadonlyMap<string, string> = new Map()
  /** Whether `others` came from a cluster that has a ring. */
  private knowsRing = false
  /** When `others` was last requested. */
  private learned = -Infinity
  /** When each agent reported that it is shutting down. Bounded by the known agents. */
  private readonly stopping = new Map<string, number>()
  /**
   * When each agent last failed to respond; bounded by the known agents. These are tried last.
   * Otherwise, after a write that cannot be retried, the next write would go to the same dead host.
   */
  private readonly silent = new Map<string, number>()

  constructor(options: AgentsOptions) {
    this.options = options
  }

  /**
   * Sends a request to one agent after another until one responds.
   *
   * @param again whether to retry elsewhere even if an agent may have executed the request
   * @param first the agent to try first
   * @throws {ClientError} if no agent serves the request
   */
  async any(
    path: string,
    question: QuestionTo,
    again: boolean,
    first?: string,
  ): Promise<AgentResponse> {
    const end = performance.now() + AWAY_MS
    const tried = new Set<string>()
    /**
     * The last agent-local error, which is more informative than another agent being unreachable.
     */
    let said: ClientError | undefined
    for (;;) {
      const url = this.next(tried, first)
      if (url === undefined) {
        await sleep(PAUSE_MS)
        tried.clear()
        continue
      }
      tried.add(url)
      const asked = question(url)
      try {
        const response = await this.one(url, path, asked)
        this.last = url
        this.silent.delete(url)
        void this.learn(url)
        return { url, response }
      } catch (error) {
        // Check the signal too: an application may abort with a `ClientError` from another of its
        // calls.
        if (!(error instanceof ClientError) || asked.signal?.aborted === true) throw error
        if (error.code === 'api.closed') this.stopping.set(url, performance.now())
        if (isSilent(error)) this.silent.set(url, performance.now())
        const isOwn = isOwnLack(error)
        if (isOwn) said = error
        else if (!isGone(error, again)) throw error
        const isAwaited = !isOwn && this.last !== undefined && performance.now() < end
        if (!isAwaited && this.next(tried, first) === undefined) throw said ?? error
        this.learned = -Infinity
      }
    }
  }

  /** Returns the next agent to try, or undefined if none is left. */
  next(tried: ReadonlySet<string>, first?: string): string | undefined {
    const since = performance.now() - STOPPING_MS
    const silentAt = (url = ''): number => this.silent.get(url) ?? -1
    const isKnown = (url: string): boolean =>
      this.options.urls.includes(url) || this.others.has(url)
    const all = [this.last, ...this.options.urls, ...this.others.keys()]
    if (this.silent.size > 0) all.sort((a, b) => silentAt(a) - silentAt(b))
    return [first, ...all].find(
      (url) =>
        url !== undefined &&
        isKnown(url) &&
        !tried.has(url) &&
        (this.stopping.get(url) ?? -Infinity) <= since,
    )
  }

  /** Sends a request to the first configured agent, without failover. */
  async first(path: string, question: QuestionTo): Promise<AgentResponse> {
    const [url = ''] = this.options.urls
    return { url, response: await this.one(url, path, question(url)) }
  }

  async one(url: string, path: string, question: RequestOptions): Promise<Response> {
    const token = this.options.token()
    // A token that was read from a file may end with a line break.
    const shown = token === undefined ? {} : { authorization: `Bearer ${token}`.trimEnd() }
    // A discovered address may by now belong to an agent of another cluster, so the request names
    // the expected host ID.
    const hostId = this.options.urls.includes(url) ? undefined : this.others.get(url)
    const meant = hostId === undefined ? {} : { [MEANT_HOST]: hostId }
    const headers = { ...shown, ...meant, ...question.headers }
    const via = this.options.via ?? viaOf(url, this.options.fetch)
    if (token !== undefined && hostId !== undefined && url !== this.last && isGuessed(url))
      await knock(url, via, question)
    try {
      return await request(url, via, path, { ...question, headers })
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'agent.other') throw error
      const message = `The agent at ${url} is gone; a different agent now uses that address.`
      throw new ClientError({ code: 'agent.absent', message }, 0, error)
    }
  }

  /** Discovers the other agents, so that the client can fail over if this one goes away. */
  async learn(url: string): Promise<void> {
    const now = performance.now()
    if (now - this.learned < LEARN_MS) return
    this.learned = now
    try {
      const response = await this.one(url, '/v1/gossip', { patience: 5000 })
      const table = v.parse(answers.gossip, await jsonIn(response))
      const knowsRing = table.members.some(({ ring }) => ring !== null)
      // An agent that was reset has not met the cluster yet. Keep the known agents, which are
      // needed in its place.
      if (this.knowsRing && !knowsRing) return
      this.knowsRing = knowsRing
      this.others = doorsIn(table, url)
    } catch {
      // Discovery is best effort: the configured agents remain usable.
    }
  }
}

/**
 * Checks, without sending the API token, that an agent responds at the URL.
 * @throws {ClientError} if none does
 */
async function knock(
  url: string,
  via: Via,
  { signal, patience = KNOCK_MS }: RequestOptions,
): Promise<void> {
  try {
    await request(url, via, '/livez', { signal, patience, whole: true })
  } catch (error) {
    if (!(error instanceof ClientError) || error.code !== 'agent.silent') throw error
    signal?.throwIfAborted()
    // The actual request was not sent, so another agent may be tried.
    throw new ClientError({ code: 'agent.absent', message: error.message }, 0, error.cause)
  }
}

/**
 * Errors caused by the agent's own condition rather than by the request: it is overloaded, has no
 * ring yet, or stores no rows. The request was not executed, and another agent may serve it.
 */
const OWN: readonly string[] = [
  ...['api.full', 'events.full', 'kv.busy', 'lock.full', 'lock.closed'],
  ...['ring.none', 'lock.ring', 'kv.off', 'repair.none'],
]

export function isOwnLack({ code }: Pick<ClientError, 'code'>): boolean {
  return OWN.includes(code)
}

/**
 * Whether the agent is gone and the request may be sent to another.
 * @param again whether to retry even if this agent may have executed the request
 */
function isGone(error: ClientError, again: boolean): boolean {
  return ['agent.absent', 'api.closed'].includes(error.code) || (again && isSilent(error))
}

/**
 * Whether the agent did not respond. A proxy in front of it then responds with 502 to 504 (RFC
 * 9110, 15.6.3 to 15.6.5).
 */
function isSilent({ code, status }: ClientError): boolean {
  return code === 'agent.silent' || (code === 'answer.strange' && [502, 503, 504].includes(status))
}
