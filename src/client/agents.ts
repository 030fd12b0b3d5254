/** The agents that a client may ask: one after the other, beginning with the one that answered last. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { answers } from './answers.js'
import { ClientError } from './client-error.js'
import { doorsIn, isGuessed } from './doors.js'
import { MEANT_HOST } from './meant.js'
import { jsonIn, request, type RequestOptions, type Via } from './request.js'
import { viaOf } from './socket.js'

/** How long the list of other agents is used before one is asked for it again. */
const LEARN_MS = 60_000
/**
 * How long a request is tried again while no agent answers, if one did before: an agent that
 * restarts is back by then.
 */
const AWAY_MS = 10_000
/** Between two rounds of such tries. */
const PAUSE_MS = 100
/**
 * An agent that said it stops is not asked for so long: a connection made while its port closes is
 * cut off unheard.
 */
const STOPPING_MS = 1000
/** Until an agent must have said that it is there, unless the request has a time of its own. */
const KNOCK_MS = 5000

/** An answer, and whose it is. */
export interface AgentResponse {
  readonly url: string
  readonly response: Response
}

/** What is asked, by the agent that is asked. */
export type QuestionTo = (url: string) => RequestOptions

export interface AgentsOptions {
  /** URLs; at least one. */
  readonly urls: readonly string[]
  readonly token: () => string | undefined
  readonly fetch?: typeof fetch | undefined
  /** In place of `fetch`, for whoever wants more of the connection. */
  readonly via?: Via
}

export class Agents {
  private readonly options: AgentsOptions
  /** The one that answered last. */
  private last: string | undefined
  /** The host ids of the other agents by their URLs, as the cluster tells them; bounded by its members. */
  private others: ReadonlyMap<string, string> = new Map()
  /** Whether `others` are those of a cluster with a ring. */
  private knowsRing = false
  /** When `others` was last asked for. */
  private learned = -Infinity
  /** When agents said that they stop; bounded by those that are known. */
  private readonly stopping = new Map<string, number>()
  /**
   * When agents last gave no answer, bounded likewise. They are asked last: a write that is not repeated would
   * otherwise be followed by the next one to the same dead host.
   */
  private readonly silent = new Map<string, number>()

  constructor(options: AgentsOptions) {
    this.options = options
  }

  /**
   * Asks whoever answers.
   *
   * @param again whether another may be asked when one has perhaps done it
   * @param first whom to ask before all others
   * @throws {ClientError} of the last one, when none answers
   */
  async any(
    path: string,
    question: QuestionTo,
    again: boolean,
    first?: string,
  ): Promise<AgentResponse> {
    const end = performance.now() + AWAY_MS
    const tried = new Set<string>()
    /** What an agent had against itself: it says more than that another one is gone. */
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
        // A program may abort with the very error that another of its calls ended with.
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

  /** Whom to ask next, undefined where nobody is left. */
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

  /** Asks the first agent that was named, and no other. */
  async first(path: string, question: QuestionTo): Promise<AgentResponse> {
    const [url = ''] = this.options.urls
    return { url, response: await this.one(url, path, question(url)) }
  }

  async one(url: string, path: string, question: RequestOptions): Promise<Response> {
    const token = this.options.token()
    // A token that was read from a file ends with its line.
    const shown = token === undefined ? {} : { authorization: `Bearer ${token}`.trimEnd() }
    // An address that the cluster has told may be that of another cluster's agent by now.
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

  /** Asks where the other agents are, so that some are known when this one is gone. */
  async learn(url: string): Promise<void> {
    const now = performance.now()
    if (now - this.learned < LEARN_MS) return
    this.learned = now
    try {
      const response = await this.one(url, '/v1/gossip', { patience: 5000 })
      const table = v.parse(answers.gossip, await jsonIn(response))
      const knowsRing = table.members.some(({ ring }) => ring !== null)
      // An agent that was set up anew has not met the cluster, and the others are needed in its place.
      if (this.knowsRing && !knowsRing) return
      this.knowsRing = knowsRing
      this.others = doorsIn(table, url)
    } catch {
      // Those that were named are known all the same.
    }
  }
}

/** Asks without a token whether an agent answers there. @throws {ClientError} */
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
    // The request itself was not sent, so another agent may be asked.
    throw new ClientError({ code: 'agent.absent', message: error.message }, 0, error.cause)
  }
}

/**
 * Refusals for what the asked agent lacks, and not for what is wrong with the request: it has done nothing, and another
 * agent may. It has no room, or is in no ring yet, or keeps no rows.
 */
const OWN: readonly string[] = [
  ...['api.full', 'events.full', 'kv.busy', 'lock.full', 'lock.closed'],
  ...['ring.none', 'lock.ring', 'kv.off', 'repair.none'],
]

export function isOwnLack({ code }: Pick<ClientError, 'code'>): boolean {
  return OWN.includes(code)
}

/**
 * Whether the agent is gone, so that another may be asked.
 * @param again whether another may be asked even if this one has perhaps done it
 */
function isGone(error: ClientError, again: boolean): boolean {
  return ['agent.absent', 'api.closed'].includes(error.code) || (again && isSilent(error))
}

/** Whether the agent gave no answer. A proxy before it then gives one of its own (RFC 9110, 15.6.3 to 15.6.5). */
function isSilent({ code, status }: ClientError): boolean {
  return code === 'agent.silent' || (code === 'answer.strange' && [502, 503, 504].includes(status))
}
