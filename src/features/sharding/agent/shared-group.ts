/**
 * One shared group that the local application has joined. The ring and the set of participants
 * determine which node is assigned each shard, and the shard's lock determines which node owns it.
 *
 * The public API calls a shard a `part`.
 *
 * - The agent acquires the lock of each shard assigned to it. The application owns the shard from
 *   `start` to `stop`, both within the lifetime of the lock, so a shard is handed over only after
 *   it has stopped. If the lock is lost, the shard stops at once and any response that completes
 *   later is discarded.
 * - A request goes to the node that is assigned its shard. Until it times out, it follows redirects
 *   and is retried if it was certainly not executed. A request that may have been executed is
 *   retried only if the application marks it as repeatable.
 */
import type { Address, Millis } from '../../../base/machine.js'
import { anySignal } from '../../../client/any-signal.js'
import { RpcError } from '../../../base/rpc.js'
import { NO_OWNER, assignShards, computeShard } from './shard-assignment.js'
import type { HostId } from '../../../gossip/identity.js'
import type { Ring } from '../../../ring/ring.js'
import type { ProgramNode } from '../../../agent/key-owners.js'
import { monotonic } from '../../../agent/system/clock.js'
import { Condition, deferred, within, type Deferred } from '../../../agent/system/deferred.js'
import { describeValue } from '../../../base/describe-value.js'
import { warnOnce } from '../../../client/warn-once.js'
import { abortableSleep } from '../../../client/when-aborted.js'
import { errorMessage } from '../../../base/error-details.js'
import { WORK_STOP_MS } from '../../../cluster/locks/timing.js'
import { LockError } from '../../locks/agent/lock-error.js'
import type { AgentLocks, GrantedLock } from '../../locks/agent/locks.js'
import {
  MAX_SHARE_PAYLOAD_BYTES,
  MAX_SHARE_KEY_BYTES,
  type ShareRequest,
  type ShareReply,
} from './share-messages.js'
import { ShareError } from './share-error.js'

/** The shard count and the callbacks with which an application joins a group. */
export interface ShareOptions {
  /** Number of shards: a power of two up to 4096, the same for every participant. */
  readonly parts: number
  /**
   * Called when this instance becomes the owner of a shard. Requests are served once it has
   * completed.
   */
  start?(part: number, lease: ShardLease): unknown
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
  send(to: HostId, request: ShareRequest, timeout: number): Promise<ShareReply>
  /** Recomputes the shard assignment immediately, instead of at the end of this event loop tick. */
  refreshOwners(): void
  warn(text: string): void
}

/**
 * Minimum interval between two warnings of a group, because many shards may fail for the same
 * reason.
 */
const WARNING_INTERVAL_MS: Millis = 1000
/** Consequence of passing a string or a wider typed array instead of a Uint8Array. */
const NOT_BYTES_WARNING = 'A remote instance will receive different bytes.'

export class SharedGroup implements Share {
  readonly group: string
  readonly parts: number
  private readonly host: GroupHost
  private readonly options: ShareOptions
  private readonly onClose: () => void
  /** Bounded by the shard count. */
  private readonly shards: readonly LocalShard[]
  private ring: Ring | undefined
  /** For each shard, the index of its assigned owner among the members of `ring`, or `NO_OWNER`. */
  private owners: Uint16Array
  /**
   * Notified when the assignment is recomputed, so that requests for a dead owner retry without
   * finishing their backoff.
   */
  private readonly ownersChanged = new Condition()
  /** The error with which requests are rejected once the application has left the group. */
  private closedError: ShareError | undefined
  private warnedAt = -WARNING_INTERVAL_MS
  /** Number of times that a shard was acquired since the application joined the group. */
  acquiredCount = 0

  constructor(group: string, options: ShareOptions, host: GroupHost, onClose: () => void) {
    this.group = group
    this.parts = options.parts
    this.options = options
    this.host = host
    this.onClose = onClose
    this.owners = new Uint16Array(this.parts).fill(NO_OWNER)
    const callbacks = {
      lock: (part: number, signal: AbortSignal) => host.locks.lock(`${group}/${part}`, { signal }),
      start: (part: number, lease: ShardLease) => {
        this.acquiredCount++
        return options.start?.(part, lease)
      },
      stop: (part: number) => options.stop?.(part),
      warn: (text: string) => this.warn(text),
    }
    this.shards = Array.from({ length: this.parts }, (_, part) => new LocalShard(part, callbacks))
  }

  get own(): readonly number[] {
    return [...this.shards.keys()].filter((part) => this.shards[part]?.isOwned)
  }

  partOf(key: string): number {
    return computeShard(key, this.parts)
  }

  owner(key: string): ProgramNode | undefined {
    if (this.ring === undefined) this.host.refreshOwners()
    const hostId = this.findOwner(this.partOf(key))
    return hostId === undefined ? undefined : this.host.endpoint(hostId)
  }

  async ask(key: string, bytes: Uint8Array, options: AskOptions = {}): Promise<Uint8Array> {
    if (!(bytes instanceof Uint8Array))
      warnOnce(
        'question',
        `A request must be a Uint8Array, not ${describeValue(bytes)}. ${NOT_BYTES_WARNING}`,
      )
    if (bytes.length > MAX_SHARE_PAYLOAD_BYTES || Buffer.byteLength(key) > MAX_SHARE_KEY_BYTES) {
      const message = `The request is too large: the limits are ${MAX_SHARE_KEY_BYTES} bytes for the key and ${MAX_SHARE_PAYLOAD_BYTES} for the payload.`
      throw new ShareError('share.long', message)
    }
    const part = this.partOf(key)
    const owner = (): HostId | undefined => {
      if (this.closedError !== undefined) throw this.closedError
      return this.findOwner(part)
    }
    const send = async (to: HostId, maxWaitMs: number, timeout: number): Promise<ShareReply> => {
      const request = { group: this.group, key, maxWaitMs, bytes }
      if (to !== this.host.hostId) return this.host.send(to, request, timeout)
      const reply = await within(this.handleRequest(request, this.host.address), timeout)
      if (reply === undefined) throw new RpcError('timeout', '`answer` did not return in time')
      return reply
    }
    try {
      return await forwardToOwner(
        { findOwner: owner, send, backOff: (maxMs) => this.ownersChanged.wait(maxMs) },
        options,
      )
    } catch (error) {
      const why = this.shards[part]?.failure
      if (why === undefined || !(error instanceof ShareError) || error.code !== 'share.late')
        throw error
      throw new ShareError('share.late', `${error.message} ${why}`, error)
    }
  }

  /** Handles a request from any participant, including this one. */
  async handleRequest({ key, bytes, maxWaitMs }: ShareRequest, from: Address): Promise<ShareReply> {
    const shard = this.partOf(key)
    const respond = (): Promise<ShareReply> => this.callHandler(shard, key, bytes, from)
    const reply = await this.shards[shard]?.handleRequest(maxWaitMs, respond)
    return reply ?? { kind: 'elsewhere', owner: this.findOwner(shard) ?? '' }
  }

  /** Recomputes the shard assignment after the ring or the participants may have changed. */
  reassignShards(ring: Ring, participants: ReadonlySet<HostId>): void {
    if (this.closedError !== undefined) return
    this.ring = ring
    this.owners = assignShards(ring, this.parts, ({ id }) => participants.has(id))
    this.ownersChanged.notify()
    const localIndex = ring.indexOf(this.host.hostId) ?? NO_OWNER
    this.owners.forEach((owner, shard) => {
      if (owner === localIndex && localIndex !== NO_OWNER) this.shards[shard]?.assign()
      else void this.shards[shard]?.unassign()
    })
  }

  async close(): Promise<void> {
    await this.closeWithError(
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
  async closeWithError(why: ShareError): Promise<void> {
    if (this.closedError === undefined) {
      this.closedError = why
      // Announce the departure before releasing the locks, so that the next owners are already
      // waiting for them.
      this.onClose()
    }
    await Promise.all(this.shards.map((part) => part.unassign()))
  }

  /** Calls the application's handler for an owned shard, and converts the result to a reply. */
  private async callHandler(
    part: number,
    key: string,
    payload: Uint8Array,
    from: Address,
  ): Promise<ShareReply> {
    try {
      if (this.options.answer === undefined)
        return { kind: 'failed', why: 'it joined the group without an `answer` function' }
      const bytes = await this.options.answer(part, key, payload, from)
      if (typeof bytes !== 'string' && !ArrayBuffer.isView(bytes))
        return {
          kind: 'failed',
          why: `\`answer\` returned ${describeValue(bytes)} instead of a Uint8Array`,
        }
      if (!(bytes instanceof Uint8Array))
        warnOnce(
          'answer',
          `A response must be a Uint8Array, not ${describeValue(bytes)}. ${NOT_BYTES_WARNING}`,
        )
      if (bytes.length <= MAX_SHARE_PAYLOAD_BYTES) return { kind: 'answered', bytes }
      return {
        kind: 'failed',
        why: `the response has ${bytes.length} bytes; the limit is ${MAX_SHARE_PAYLOAD_BYTES}`,
      }
    } catch (error) {
      return { kind: 'failed', why: errorMessage(error) }
    }
  }

  private findOwner(part: number): HostId | undefined {
    return this.ring?.members[this.owners[part] ?? NO_OWNER]?.id
  }

  private warn(text: string): void {
    const now = monotonic()
    if (now - this.warnedAt < WARNING_INTERVAL_MS) return
    this.warnedAt = now
    this.host.warn(`Shard group ${this.group}: ${text}`)
  }
}

// ---- Shard ownership ----

/** One period during which this instance owns a shard. */
export interface ShardLease {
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
interface ShardCallbacks {
  lock(part: number, signal: AbortSignal): Promise<GrantedLock>
  start(part: number, lease: ShardLease): unknown
  stop(part: number): unknown
  warn(text: string): void
}

/**
 * Delay before a failed shard is retried: long enough not to flood the log, and short enough for
 * waiting requests.
 */
const SHARD_RETRY_DELAY_MS: Millis = 1000

/** The local state of one shard of a group. */
class LocalShard {
  private readonly index: number
  private readonly callbacks: ShardCallbacks
  /** Set while the shard is assigned to this instance, and aborted when the assignment ends. */
  private assignment: AbortController | undefined
  /** Pending while the shard is assigned to this instance or is being released. */
  private ownershipLoop: Promise<void> | undefined
  /** The shard's lock, set while requests are being served. */
  private servingLock: GrantedLock | undefined
  /** Requests that the application is currently handling; bounded by the requesters. */
  private readonly inFlight = new Set<Deferred<ShareReply>>()
  /** Notified when the shard starts or stops serving, is unassigned, or completes a request. */
  private readonly stateChanged = new Condition()
  /** Why the application's last `start` failed, as a sentence. */
  failure: string | undefined

  constructor(shard: number, callbacks: ShardCallbacks) {
    this.index = shard
    this.callbacks = callbacks
  }

  /** Whether this instance owns the shard and serves its requests. */
  get isOwned(): boolean {
    return this.servingLock !== undefined
  }

  private get isAssigned(): boolean {
    return this.assignment !== undefined
  }

  /** Starts acquiring the shard, and keeps it until `unassign` is called. */
  assign(): void {
    // oxlint-disable-next-line murmur/scoped -- public interface: `ShardLease.signal`
    this.assignment ??= new AbortController()
    this.ownershipLoop ??= this.runOwnershipLoop()
  }

  /** Gives up the shard. Resolves once all local work on it has ended. */
  async unassign(): Promise<void> {
    this.assignment?.abort()
    this.assignment = undefined
    this.stateChanged.notify()
    await this.ownershipLoop
  }

  /**
   * Runs a request once this instance owns the shard. While the lock is held, `stop` waits for the
   * response.
   *
   * @returns undefined if the shard is not owned here within `maxWaitMs`
   */
  async handleRequest(
    maxWaitMs: Millis,
    run: () => Promise<ShareReply>,
  ): Promise<ShareReply | undefined> {
    const deadline = monotonic() + maxWaitMs
    for (
      let remainingMs = maxWaitMs;
      !this.isOwned && this.isAssigned && remainingMs > 0;
      remainingMs = deadline - monotonic()
    )
      await this.stateChanged.wait(remainingMs)
    const lock = this.servingLock
    if (lock === undefined || !isHeld(lock)) return undefined
    const pendingReply = deferred<ShareReply>()
    this.inFlight.add(pendingReply)
    void run().then((reply) => {
      pendingReply.resolve(isHeld(lock) ? reply : UNKNOWN_OUTCOME_REPLY)
      this.inFlight.delete(pendingReply)
      this.stateChanged.notify()
    })
    return pendingReply.promise
  }

  private async runOwnershipLoop(): Promise<void> {
    while (this.assignment !== undefined) await this.runOwnershipTerm(this.assignment.signal)
    this.ownershipLoop = undefined
  }

  private async runOwnershipTerm(unassigned: AbortSignal): Promise<void> {
    const lock = await this.acquireLock(unassigned)
    if (lock === undefined) return
    const signal = anySignal([unassigned, lock.signal])
    const started = await this.runCallback('start', () =>
      this.callbacks.start(this.index, { lock: lock.name, token: lock.token, signal }),
    )
    if (started) {
      this.failure = undefined
      await this.serve(lock, signal)
      if (lock.remainingMs() > 0)
        await this.runCallback('stop', () => this.callbacks.stop(this.index))
      else this.callbacks.warn(`the lock of shard ${this.index} was lost before \`stop\` could run`)
    }
    await lock.release()
    // Requests that are still running belong to the previous term, and must finish before the shard
    // starts again.
    while (this.inFlight.size > 0) await this.stateChanged.wait()
    if (!started) await abortableSleep(SHARD_RETRY_DELAY_MS, unassigned)
  }

  private async acquireLock(unassigned: AbortSignal): Promise<GrantedLock | undefined> {
    try {
      return await this.callbacks.lock(this.index, unassigned)
    } catch (error) {
      if (unassigned.aborted) return undefined
      const next = error instanceof LockError ? ` ${error.next}` : ''
      this.callbacks.warn(`a shard is waiting for its lock: ${errorMessage(error)}${next}`)
      await abortableSleep(SHARD_RETRY_DELAY_MS, unassigned)
      return undefined
    }
  }

  /**
   * Serves requests until `signal` aborts, then waits for those in flight as long as the lock is
   * held.
   */
  private async serve(lock: GrantedLock, signal: AbortSignal): Promise<void> {
    if (!signal.aborted) {
      this.servingLock = lock
      this.stateChanged.notify()
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      this.servingLock = undefined
    }
    lock.signal.addEventListener('abort', () => this.stateChanged.notify())
    this.stateChanged.notify()
    while (this.inFlight.size > 0 && !lock.signal.aborted) await this.stateChanged.wait()
    for (const pendingReply of this.inFlight) pendingReply.resolve(UNKNOWN_OUTCOME_REPLY)
  }

  /**
   * Runs a callback of the application, and logs a warning if it throws.
   * @returns whether it succeeded
   */
  private async runCallback(what: 'start' | 'stop', run: () => unknown): Promise<boolean> {
    try {
      await run()
      return true
    } catch (error) {
      const why = `\`${what}\` of shard ${this.index} failed: ${errorMessage(error)}`
      if (what === 'start') this.failure = `${why}.`
      this.callbacks.warn(why)
      return false
    }
  }
}

/** The reply to a request whose shard was lost before the handler finished. */
const UNKNOWN_OUTCOME_REPLY: ShareReply = { kind: 'unsure' }

/**
 * Whether the lock is held right now. Also detects an expired lease whose signal has not aborted
 * yet.
 */
function isHeld(lock: GrantedLock): boolean {
  return !lock.signal.aborted && lock.remainingMs() >= WORK_STOP_MS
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

const DEFAULT_REQUEST_TIMEOUT_MS: Millis = 15_000
/**
 * Maximum time that a node holds a request for a shard that it does not own yet. By then the shard
 * may be assigned elsewhere.
 */
const MAX_OWNERSHIP_WAIT_MS: Millis = 2000
/** Range of the exponential backoff between failed attempts. */
const MIN_BACKOFF_MS: Millis = 20
const MAX_BACKOFF_MS: Millis = 500

/** How to reach the owner of one shard. */
interface ShardRoute {
  /** Returns the node that is assigned the shard according to the local view. */
  findOwner(): HostId | undefined
  /** @throws {RpcError} if no complete response was received */
  send(to: HostId, maxWaitMs: Millis, timeout: Millis): Promise<ShareReply>
  /** Waits for the given time, or until the assignment may have changed. */
  backOff(maxMs: Millis): Promise<void>
}

/** Sends a request to the owner of a shard, following redirects and retrying until the timeout. */
export async function forwardToOwner(
  to: ShardRoute,
  { wait = DEFAULT_REQUEST_TIMEOUT_MS, repeatable = false }: AskOptions,
): Promise<Uint8Array> {
  const deadline = monotonic() + wait
  if (Number.isNaN(deadline)) {
    warnOnce(
      'wait',
      `wait must be a number of milliseconds, not ${wait}. Using ${DEFAULT_REQUEST_TIMEOUT_MS} ms.`,
    )
    return forwardToOwner(to, { repeatable })
  }
  /**
   * The owner that the last node redirected to. Only one redirect is followed, because two nodes
   * may redirect to each other.
   */
  let redirectedTo: HostId | undefined
  let previousOwner = to.findOwner()
  for (let backoffMs = MIN_BACKOFF_MS; ; backoffMs = Math.min(backoffMs * 2, MAX_BACKOFF_MS)) {
    const remainingMs = deadline - monotonic()
    if (remainingMs <= 0)
      throw new ShareError('share.late', `No shard owner responded within ${wait} ms.`)
    const owner = to.findOwner()
    // A new owner may not know of its assignment yet, but soon will, so restart the backoff.
    if (owner !== previousOwner) backoffMs = MIN_BACKOFF_MS
    previousOwner = owner
    const host = redirectedTo ?? owner
    const maxWaitMs = Math.floor(Math.min(MAX_OWNERSHIP_WAIT_MS, remainingMs / 2))
    const reply =
      host === undefined
        ? undefined
        : await awaitReply(to.send(host, maxWaitMs, remainingMs), repeatable)
    if (reply?.kind === 'answered') return reply.bytes
    if (reply?.kind === 'unsure') {
      if (!repeatable) throw createUnknownOutcomeError('the owner lost the shard')
      continue
    }
    if (reply?.kind === 'failed')
      throw new ShareError(
        'share.failed',
        `The shard owner could not handle the request: ${reply.why}`,
      )
    const next = reply?.owner === host || reply?.owner === '' ? undefined : reply?.owner
    redirectedTo = redirectedTo === undefined ? next : undefined
    if (redirectedTo === undefined) await to.backOff(Math.min(backoffMs, remainingMs))
  }
}

/**
 * @returns the reply, or undefined if the request can be retried because it was not executed or is
 *   repeatable
 */
async function awaitReply(
  reply: Promise<ShareReply>,
  repeatable: boolean,
): Promise<ShareReply | undefined> {
  try {
    return await reply
  } catch (error) {
    if (!(error instanceof RpcError)) throw error
    if (error.kind === 'closed') throw new ShareError('share.closed', 'The agent has stopped.')
    const isOutcomeUnknown = error.kind === 'broken' || error.kind === 'timeout'
    if (!isOutcomeUnknown || repeatable) return undefined
    throw createUnknownOutcomeError(error.message, error)
  }
}

function createUnknownOutcomeError(why: string, cause?: unknown): ShareError {
  const message = `The outcome of the request is unknown (${why}). The shard owner may have executed it.`
  return new ShareError('share.unsure', message, cause)
}
