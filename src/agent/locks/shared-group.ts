/**
 * One shared group that the local application has joined. The ring and the set of participants
 * determine which node is assigned each shard, and the shard's lock determines which node owns it.
 *
 * - The agent acquires the lock of each shard assigned to it. The application owns the shard from
 *   `start`
 *   to `stop`, both within the lifetime of the lock, so a shard is handed over only after it has stopped.
 *   If the lock is lost, the shard stops at once and any response that completes later is discarded.
 * - A request goes to the node that is assigned its shard. Until it times out, it follows redirects
 *   and
 *   is retried if it was certainly not executed. A request that may have been executed is retried only
 *   if the application marks it as repeatable.
 */
import type { Address, Millis } from '../../base/machine.js'
import { anySignal } from '../../client/any-signal.js'
import { RpcError } from '../../base/rpc.js'
import { NOBODY, ownersOfParts, partOf } from '../../cluster/locks/sharing.js'
import type { HostId } from '../../gossip/identity.js'
import type { Ring } from '../../ring/ring.js'
import type { ProgramNode } from '../programs/channels.js'
import { monotonic } from '../system/clock.js'
import { Condition, deferred, within, type Deferred } from '../system/deferred.js'
import { described } from '../../base/described.js'
import { mistaken } from '../../client/mistaken.js'
import { pause } from '../../client/when-aborted.js'
import { errorText } from '../../base/thrown.js'
import { ENDING } from '../../cluster/locks/times.js'
import { LockError } from './lock-error.js'
import type { AgentLocks, GrantedLock } from './locks.js'
import { ASK_MAX, KEY_MAX, type ShareAsk, type ShareReply } from './share-bytes.js'
import { ShareError } from './share-error.js'

/** The shard count and the callbacks with which an application joins a group. */
export interface ShareOptions {
  /** Number of shards: a power of two up to 4096, the same for every participant. */
  readonly parts: number
  /**
   * Called when this instance becomes the owner of a shard. Requests are served once it has
   * completed.
   */
  start?(part: number, tenure: Tenure): unknown
  /**
   * Called before a shard is handed over, which happens once it has completed. No request for the
   * shard is still in flight, unless its lock was lost. In that case another instance may start the
   * shard after one second.
   */
  stop?(part: number): unknown
  /** Handles a request that any participant sent with `ask`, for a shard owned by this instance. */
  answer?(
    part: number,
    key: string,
    bytes: Uint8Array,
    from: Address,
  ): Promise<Uint8Array> | Uint8Array
}

/**
 * A group that this application has joined. Each of its shards is owned by exactly one participant.
 *
 * @example
 *   const texts = new Map<string, string>()
 *   const rooms = await agent.share('rooms', {
 *     parts: 256,
 *     answer: (_part, room, line) => {
 *       texts.set(room, `${texts.get(room) ?? ''}${new TextDecoder().decode(line)};`)
 *       return new TextEncoder().encode(texts.get(room))
 *     },
 *   })
 *   await rooms.ask('lobby', new TextEncoder().encode('hello'))
 */
export interface Share extends AsyncDisposable {
  readonly group: string
  readonly parts: number
  /** The shards that this instance currently owns, in ascending order. */
  readonly own: readonly number[]
  /** Returns the shard that contains a key. */
  partOf(key: string): number
  /**
   * Returns the node that is assigned the key's shard according to the local view, or undefined if
   * the group has no participants. The previous owner may briefly still hold the shard.
   */
  owner(key: string): ProgramNode | undefined
  /**
   * Sends a request to the owner of the key's shard, which may be this instance.
   * @throws {ShareError}
   */
  ask(key: string, bytes: Uint8Array, options?: AskOptions): Promise<Uint8Array>
  /**
   * Leaves the group. Resolves once all local shards have stopped and others can take them over.
   */
  close(): Promise<void>
}

/** What a group needs from the agent. */
export interface GroupHost {
  readonly hostId: HostId
  readonly address: Address
  readonly locks: Pick<AgentLocks, 'lock'>
  endpoint(hostId: HostId): ProgramNode | undefined
  /** Sends a request to another participant. */
  send(to: HostId, ask: ShareAsk, timeout: number): Promise<ShareReply>
  /** Recomputes the shard assignment immediately, instead of at the end of this event loop tick. */
  look(): void
  warn(text: string): void
}

/**
 * Minimum interval between two warnings of a group, because many shards may fail for the same
 * reason.
 */
const WARNINGS: Millis = 1000
/** Consequence of passing a string or a wider typed array instead of a Uint8Array. */
const OTHERS = 'A remote instance will receive different bytes.'

export class SharedGroup implements Share {
  readonly group: string
  readonly parts: number
  private readonly host: GroupHost
  private readonly options: ShareOptions
  private readonly onClose: () => void
  /** Bounded by the shard count. */
  private readonly all: readonly Part[]
  private ring: Ring | undefined
  /** For each shard, the index of its assigned owner among the members of `ring`, or `NOBODY`. */
  private owners: Uint16Array
  /**
   * Notified when the assignment is recomputed, so that requests for a dead owner retry without
   * finishing their backoff.
   */
  private readonly change = new Condition()
  /** The error with which requests are rejected once the application has left the group. */
  private closed: ShareError | undefined
  private warnedAt = -WARNINGS
  /** Number of times that a shard was acquired since the application joined the group. */
  taken = 0

  constructor(group: string, options: ShareOptions, host: GroupHost, onClose: () => void) {
    this.group = group
    this.parts = options.parts
    this.options = options
    this.host = host
    this.onClose = onClose
    this.owners = new Uint16Array(this.parts).fill(NOBODY)
    const work = {
      lock: (part: number, signal: AbortSignal) => host.locks.lock(`${group}/${part}`, { signal }),
      start: (part: number, tenure: Tenure) => {
        this.taken++
        return options.start?.(part, tenure)
      },
      stop: (part: number) => options.stop?.(part),
      warn: (text: string) => this.warn(text),
    }
    this.all = Array.from({ length: this.parts }, (_, part) => new Part(part, work))
  }

  get own(): readonly number[] {
    return [...this.all.keys()].filter((part) => this.all[part]?.isHere)
  }

  partOf(key: string): number {
    return partOf(key, this.parts)
  }

  owner(key: string): ProgramNode | undefined {
    if (this.ring === undefined) this.host.look()
    const hostId = this.ownerOf(this.partOf(key))
    return hostId === undefined ? undefined : this.host.endpoint(hostId)
  }

  async ask(key: string, bytes: Uint8Array, options: AskOptions = {}): Promise<Uint8Array> {
    if (!(bytes instanceof Uint8Array))
      mistaken('question', `A request must be a Uint8Array, not ${described(bytes)}. ${OTHERS}`)
    if (bytes.length > ASK_MAX || Buffer.byteLength(key) > KEY_MAX) {
      const message = `The request is too large: the limits are ${KEY_MAX} bytes for the key and ${ASK_MAX} for the payload.`
      throw new ShareError('share.long', message)
    }
    const part = this.partOf(key)
    const owner = (): HostId | undefined => {
      if (this.closed !== undefined) throw this.closed
      return this.ownerOf(part)
    }
    const send = async (to: HostId, patience: number, timeout: number): Promise<ShareReply> => {
      const ask = { group: this.group, key, patience, bytes }
      if (to !== this.host.hostId) return this.host.send(to, ask, timeout)
      const reply = await within(this.answer(ask, this.host.address), timeout)
      if (reply === undefined) throw new RpcError('timeout', '`answer` did not return in time')
      return reply
    }
    try {
      return await forward({ owner, send, pause: (most) => this.change.wait(most) }, options)
    } catch (error) {
      const why = this.all[part]?.failure
      if (why === undefined || !(error instanceof ShareError) || error.code !== 'share.late')
        throw error
      throw new ShareError('share.late', `${error.message} ${why}`, error)
    }
  }

  /** Handles a request from any participant, including this one. */
  async answer({ key, bytes, patience }: ShareAsk, from: Address): Promise<ShareReply> {
    const number = this.partOf(key)
    const answer = (): Promise<ShareReply> => this.answered(number, key, bytes, from)
    const reply = await this.all[number]?.answer(patience, answer)
    return reply ?? { kind: 'elsewhere', owner: this.ownerOf(number) ?? '' }
  }

  /**
   * Recomputes the shard assignment after the ring or the participants may have changed.
   *
   * @param features the ring's feature level
   */
  look(ring: Ring, features: number, participants: ReadonlySet<HostId>): void {
    if (this.closed !== undefined) return
    this.ring = ring
    this.owners = ownersOfParts(ring, this.parts, features, ({ id }) => participants.has(id))
    this.change.notify()
    const own = ring.indexOf(this.host.hostId) ?? NOBODY
    this.owners.forEach((owner, number) => {
      if (owner === own && own !== NOBODY) this.all[number]?.take()
      else void this.all[number]?.leave()
    })
  }

  async close(): Promise<void> {
    await this.end(
      new ShareError('share.closed', `This instance has left the group ${this.group}.`),
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Leaves the group.
   * @param why the error with which requests are rejected from now on
   */
  async end(why: ShareError): Promise<void> {
    if (this.closed === undefined) {
      this.closed = why
      // Announce the departure before releasing the locks, so that the next owners are already
      // waiting for them.
      this.onClose()
    }
    await Promise.all(this.all.map((part) => part.leave()))
  }

  /** Calls the application's handler for an owned shard, and converts the result to a reply. */
  private async answered(
    part: number,
    key: string,
    asked: Uint8Array,
    from: Address,
  ): Promise<ShareReply> {
    try {
      if (this.options.answer === undefined)
        return { kind: 'failed', why: 'it joined the group without an `answer` function' }
      const bytes = await this.options.answer(part, key, asked, from)
      if (typeof bytes !== 'string' && !ArrayBuffer.isView(bytes))
        return {
          kind: 'failed',
          why: `\`answer\` returned ${described(bytes)} instead of a Uint8Array`,
        }
      if (!(bytes instanceof Uint8Array))
        mistaken('answer', `A response must be a Uint8Array, not ${described(bytes)}. ${OTHERS}`)
      if (bytes.length <= ASK_MAX) return { kind: 'answered', bytes }
      return {
        kind: 'failed',
        why: `the response has ${bytes.length} bytes; the limit is ${ASK_MAX}`,
      }
    } catch (error) {
      return { kind: 'failed', why: errorText(error) }
    }
  }

  private ownerOf(part: number): HostId | undefined {
    return this.ring?.members[this.owners[part] ?? NOBODY]?.id
  }

  private warn(text: string): void {
    const now = monotonic()
    if (now - this.warnedAt < WARNINGS) return
    this.warnedAt = now
    this.host.warn(`Shard group ${this.group}: ${text}`)
  }
}

// ---- Shard ownership ----

/** One period during which this instance owns a shard. */
export interface Tenure {
  /** The name of the shard's lock. */
  readonly lock: string
  /**
   * The fencing token. It increases with each owner, so a protected resource can reject late writes
   * from a previous owner.
   */
  readonly token: number
  /**
   * Aborts when the shard is reassigned or its lock is lost. Background work on the shard must then
   * stop.
   */
  readonly signal: AbortSignal
}

/** The operations that a shard needs from its group. */
interface PartWork {
  lock(part: number, signal: AbortSignal): Promise<GrantedLock>
  start(part: number, tenure: Tenure): unknown
  stop(part: number): unknown
  warn(text: string): void
}

/**
 * Delay before a failed shard is retried: long enough not to flood the log, and short enough for
 * waiting requests.
 */
const RETRY: Millis = 1000

/** The local state of one shard of a group. */
class Part {
  private readonly number: number
  private readonly work: PartWork
  /** Set while the shard is assigned to this instance, and aborted when the assignment ends. */
  private wish: AbortController | undefined
  /** Pending while the shard is assigned to this instance or is being released. */
  private life: Promise<void> | undefined
  /** The shard's lock, set while requests are being served. */
  private open: GrantedLock | undefined
  /** Requests that the application is currently handling; bounded by the requesters. */
  private readonly answers = new Set<Deferred<ShareReply>>()
  /** Notified when the shard starts or stops serving, is unassigned, or completes a request. */
  private readonly change = new Condition()
  /** Why the application's last `start` failed, as a sentence. */
  failure: string | undefined

  constructor(number: number, work: PartWork) {
    this.number = number
    this.work = work
  }

  /** Whether this instance owns the shard and serves its requests. */
  get isHere(): boolean {
    return this.open !== undefined
  }

  private get isWanted(): boolean {
    return this.wish !== undefined
  }

  /** Starts acquiring the shard, and keeps it until `leave` is called. */
  take(): void {
    this.wish ??= new AbortController()
    this.life ??= this.live()
  }

  /** Gives up the shard. Resolves once all local work on it has ended. */
  async leave(): Promise<void> {
    this.wish?.abort()
    this.wish = undefined
    this.change.notify()
    await this.life
  }

  /**
   * Runs a request once this instance owns the shard. While the lock is held, `stop` waits for the
   * response.
   *
   * @returns undefined if the shard is not owned here within `patience`
   */
  async answer(patience: Millis, act: () => Promise<ShareReply>): Promise<ShareReply | undefined> {
    const end = monotonic() + patience
    for (let left = patience; !this.isHere && this.isWanted && left > 0; left = end - monotonic())
      await this.change.wait(left)
    const lock = this.open
    if (lock === undefined || !isHeld(lock)) return undefined
    const answer = deferred<ShareReply>()
    this.answers.add(answer)
    void act().then((reply) => {
      answer.resolve(isHeld(lock) ? reply : UNSURE)
      this.answers.delete(answer)
      this.change.notify()
    })
    return answer.promise
  }

  private async live(): Promise<void> {
    while (this.wish !== undefined) await this.own(this.wish.signal)
    this.life = undefined
  }

  private async own(wish: AbortSignal): Promise<void> {
    const lock = await this.locked(wish)
    if (lock === undefined) return
    const signal = anySignal([wish, lock.signal])
    const begun = await this.tried('start', () =>
      this.work.start(this.number, { lock: lock.name, token: lock.token, signal }),
    )
    if (begun) {
      this.failure = undefined
      await this.serve(lock, signal)
      if (lock.left() > 0) await this.tried('stop', () => this.work.stop(this.number))
      else this.work.warn(`the lock of shard ${this.number} was lost before \`stop\` could run`)
    }
    await lock.release()
    // Requests that are still running belong to the previous term, and must finish before the shard
    // starts again.
    while (this.answers.size > 0) await this.change.wait()
    if (!begun) await pause(RETRY, wish)
  }

  private async locked(wish: AbortSignal): Promise<GrantedLock | undefined> {
    try {
      return await this.work.lock(this.number, wish)
    } catch (error) {
      if (wish.aborted) return undefined
      const next = error instanceof LockError ? ` ${error.next}` : ''
      this.work.warn(`a shard is waiting for its lock: ${errorText(error)}${next}`)
      await pause(RETRY, wish)
      return undefined
    }
  }

  /**
   * Serves requests until `signal` aborts, then waits for those in flight as long as the lock is
   * held.
   */
  private async serve(lock: GrantedLock, signal: AbortSignal): Promise<void> {
    if (!signal.aborted) {
      this.open = lock
      this.change.notify()
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      this.open = undefined
    }
    lock.signal.addEventListener('abort', () => this.change.notify())
    this.change.notify()
    while (this.answers.size > 0 && !lock.signal.aborted) await this.change.wait()
    for (const answer of this.answers) answer.resolve(UNSURE)
  }

  /**
   * Runs a callback of the application, and logs a warning if it throws.
   * @returns whether it succeeded
   */
  private async tried(what: 'start' | 'stop', act: () => unknown): Promise<boolean> {
    try {
      await act()
      return true
    } catch (error) {
      const why = `\`${what}\` of shard ${this.number} failed: ${errorText(error)}`
      if (what === 'start') this.failure = `${why}.`
      this.work.warn(why)
      return false
    }
  }
}

/** The reply to a request whose shard was lost before the handler finished. */
const UNSURE: ShareReply = { kind: 'unsure' }

/**
 * Whether the lock is held right now. Also detects an expired lease whose signal has not aborted
 * yet.
 */
function isHeld(lock: GrantedLock): boolean {
  return !lock.signal.aborted && lock.left() >= ENDING
}

// ---- Request forwarding ----

/** Timeout and retry options for a request to a shard owner. */
export interface AskOptions {
  /**
   * Total timeout in milliseconds. The default of 15,000 is longer than a failover from a dead
   * owner takes.
   */
  readonly wait?: Millis | undefined
  /**
   * Whether the request is safe to execute twice. If so, it is retried when its outcome is unknown,
   * for example after a broken connection. Otherwise a `ShareError` with code `share.unsure` is
   * thrown.
   */
  readonly repeatable?: boolean | undefined
}

const WAIT: Millis = 15_000
/**
 * Maximum time that a node holds a request for a shard that it does not own yet. By then the shard
 * may be assigned elsewhere.
 */
const HOLD: Millis = 2000
/** Range of the exponential backoff between failed attempts. */
const FIRST_PAUSE: Millis = 20
const LONGEST_PAUSE: Millis = 500

/** How to reach the owner of one shard. */
interface Forwarder {
  /** Returns the node that is assigned the shard according to the local view. */
  owner(): HostId | undefined
  /** @throws {RpcError} if no complete response was received */
  send(to: HostId, patience: Millis, timeout: Millis): Promise<ShareReply>
  /** Waits for the given time, or until the assignment may have changed. */
  pause(most: Millis): Promise<void>
}

/** Sends a request to the owner of a shard, following redirects and retrying until the timeout. */
export async function forward(
  to: Forwarder,
  { wait = WAIT, repeatable = false }: AskOptions,
): Promise<Uint8Array> {
  const end = monotonic() + wait
  if (Number.isNaN(end)) {
    mistaken('wait', `wait must be a number of milliseconds, not ${wait}. Using ${WAIT} ms.`)
    return forward(to, { repeatable })
  }
  /**
   * The owner that the last node redirected to. Only one redirect is followed, because two nodes
   * may redirect to each other.
   */
  let named: HostId | undefined
  let last = to.owner()
  for (let pause = FIRST_PAUSE; ; pause = Math.min(pause * 2, LONGEST_PAUSE)) {
    const left = end - monotonic()
    if (left <= 0) throw new ShareError('share.late', `No shard owner responded within ${wait} ms.`)
    const owner = to.owner()
    // A new owner may not know of its assignment yet, but soon will, so restart the backoff.
    if (owner !== last) pause = FIRST_PAUSE
    last = owner
    const host = named ?? owner
    const patience = Math.floor(Math.min(HOLD, left / 2))
    const reply =
      host === undefined ? undefined : await sent(to.send(host, patience, left), repeatable)
    if (reply?.kind === 'answered') return reply.bytes
    if (reply?.kind === 'unsure') {
      if (!repeatable) throw unsure('the owner lost the shard')
      continue
    }
    if (reply?.kind === 'failed')
      throw new ShareError(
        'share.failed',
        `The shard owner could not handle the request: ${reply.why}`,
      )
    const next = reply?.owner === host || reply?.owner === '' ? undefined : reply?.owner
    named = named === undefined ? next : undefined
    if (named === undefined) await to.pause(Math.min(pause, left))
  }
}

/**
 * @returns the reply, or undefined if the request can be retried because it was not executed or is
 *   repeatable
 */
async function sent(
  reply: Promise<ShareReply>,
  repeatable: boolean,
): Promise<ShareReply | undefined> {
  try {
    return await reply
  } catch (error) {
    if (!(error instanceof RpcError)) throw error
    if (error.trouble === 'closed') throw new ShareError('share.closed', 'The agent has stopped.')
    const isUnsure = error.trouble === 'broken' || error.trouble === 'timeout'
    if (!isUnsure || repeatable) return undefined
    throw unsure(error.message, error)
  }
}

function unsure(why: string, cause?: unknown): ShareError {
  const message = `The outcome of the request is unknown (${why}). The shard owner may have executed it.`
  return new ShareError('share.unsure', message, cause)
}
