/**
 * One group in which the program around this agent takes part. The ring and the participants say who is
 * to own each part; its lock says who does.
 *
 * - A part that is to be owned here has its lock asked for, and the program has it from `start` to
 *   `stop`, within the time of the lock. Only what has ended is handed on. A part whose lock is lost
 *   stops at once, for others may soon have it, and an answer that comes later is none.
 * - A question goes to whoever is to own its part. It is sent on where the owner has changed, and asked
 *   again where nothing was done, until its time is over. What may have been carried out is repeated
 *   only if the program says that this does no harm.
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

/** What a program does in a group. */
export interface ShareOptions {
  /** Into how many parts keys fall: a power of two up to 4096, the same in the whole group. */
  readonly parts: number
  /** The part is owned here from now on: others are answered once this has ended. */
  start?(part: number, tenure: Tenure): unknown
  /**
   * It goes elsewhere as soon as this has ended. No question of it is under way any more, unless the lock of the part was
   * lost: then there is a second until others may start it.
   */
  stop?(part: number): unknown
  /** Answers `ask` of any participant, for a part that is owned here. */
  answer?(
    part: number,
    key: string,
    bytes: Uint8Array,
    from: Address,
  ): Promise<Uint8Array> | Uint8Array
}

/**
 * A group in which this program takes part: each of its parts is owned by exactly one participant.
 *
 * @example
 *   const texts = new Map<string, string>()
 *   const rooms = await agent.share('rooms', {
 *     parts: 256,
 *     answer: (_part, room, line) => {
 *       texts.set(room, `${texts.get(room) ?? ''}${new TextDecoder().decode(line)}\n`)
 *       return new TextEncoder().encode(texts.get(room))
 *     },
 *   })
 *   await rooms.ask('lobby', new TextEncoder().encode('hello'))
 */
export interface Share extends AsyncDisposable {
  readonly group: string
  readonly parts: number
  /** Parts that are owned here now, ascending. */
  readonly own: readonly number[]
  partOf(key: string): number
  /**
   * Who is to own the part of a key as far as is known here; undefined where nobody takes part. For
   * a moment another may still have it.
   */
  owner(key: string): ProgramNode | undefined
  /** Asks its owner, which may be this program. @throws {ShareError} */
  ask(key: string, bytes: Uint8Array, options?: AskOptions): Promise<Uint8Array>
  /** Takes part no longer. Resolves once all parts are stopped, and others may have them. */
  close(): Promise<void>
}

/** What a group needs of the agent around it. */
export interface GroupHost {
  readonly hostId: HostId
  readonly address: Address
  readonly locks: Pick<AgentLocks, 'lock'>
  endpoint(hostId: HostId): ProgramNode | undefined
  /** Asks another participant. */
  send(to: HostId, ask: ShareAsk, timeout: number): Promise<ShareReply>
  /** Has the owners worked out now, and not only at the end of this turn. */
  look(): void
  warn(text: string): void
}

/** Between two warnings of a group: many of its parts may fail for one reason. */
const WARNINGS: Millis = 1000
/** What comes of text, or of numbers of several bytes, in place of bytes. */
const OTHERS = 'A remote instance will receive different bytes.'

export class SharedGroup implements Share {
  readonly group: string
  readonly parts: number
  private readonly host: GroupHost
  private readonly options: ShareOptions
  private readonly onClose: () => void
  /** Bounded by the parts of the group. */
  private readonly all: readonly Part[]
  private ring: Ring | undefined
  /** By part: the index of its owner among the members of `ring`, or NOBODY. */
  private owners: Uint16Array
  /** The owners may be others: whoever asks a dead one does not wait longer than that. */
  private readonly change = new Condition()
  /** What asks are refused with once the program has left the group. */
  private closed: ShareError | undefined
  private warnedAt = -WARNINGS
  /** How often a part was taken, since the program takes part. */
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

  /** Answers a question of any participant. */
  async answer({ key, bytes, patience }: ShareAsk, from: Address): Promise<ShareReply> {
    const number = this.partOf(key)
    const answer = (): Promise<ShareReply> => this.answered(number, key, bytes, from)
    const reply = await this.all[number]?.answer(patience, answer)
    return reply ?? { kind: 'elsewhere', owner: this.ownerOf(number) ?? '' }
  }

  /**
   * Works out the owners anew, after the ring or the participants may have changed.
   *
   * @param features the feature level that the ring works at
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

  /** @param why what asks are refused with from now on */
  async end(why: ShareError): Promise<void> {
    if (this.closed === undefined) {
      this.closed = why
      // Told before the locks are given back, so that the others wait for them already.
      this.onClose()
    }
    await Promise.all(this.all.map((part) => part.leave()))
  }

  /** The answer of the program, which owns the part. */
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

// ---- A part ----

/** For as long as a part is owned here. */
export interface Tenure {
  /** The name of the part's lock. */
  readonly lock: string
  /** Grows from owner to owner: whatever the part guards can refuse one that came late. */
  readonly token: number
  /**
   * Aborts when the part is to go elsewhere, and when its lock was lost: what works on the part by
   * itself ends then.
   */
  readonly signal: AbortSignal
}

/** What a program does with a part of its own. */
interface PartWork {
  lock(part: number, signal: AbortSignal): Promise<GrantedLock>
  start(part: number, tenure: Tenure): unknown
  stop(part: number): unknown
  warn(text: string): void
}

/** Before a part that failed is tried again: long enough not to fill a log, short for those who wait for it. */
const RETRY: Millis = 1000

/** One part of a group on this agent. */
class Part {
  private readonly number: number
  private readonly work: PartWork
  /** Aborts when it is no longer to be owned here; undefined while it is not. */
  private wish: AbortController | undefined
  /** Runs as long as the part is to be owned here, or is being given back. */
  private life: Promise<void> | undefined
  /** The lock of the part while it is owned here and questions are answered. */
  private open: GrantedLock | undefined
  /** Questions that the program is working at; bounded by those who ask. */
  private readonly answers = new Set<Deferred<ShareReply>>()
  /** It opens, is to go elsewhere, or the last answer was given. */
  private readonly change = new Condition()
  /** Why the program could not take the part the last time, as a sentence. */
  failure: string | undefined

  constructor(number: number, work: PartWork) {
    this.number = number
    this.work = work
  }

  /** Whether it is owned here. */
  get isHere(): boolean {
    return this.open !== undefined
  }

  private get isWanted(): boolean {
    return this.wish !== undefined
  }

  /** Begins to own the part, until `leave`. */
  take(): void {
    this.wish ??= new AbortController()
    this.life ??= this.live()
  }

  /** Gives the part up. Resolves once no work on it goes on here. */
  async leave(): Promise<void> {
    this.wish?.abort()
    this.wish = undefined
    this.change.notify()
    await this.life
  }

  /**
   * Has a question answered once the part is owned here. While its lock is held, `stop` waits for the answer.
   *
   * @returns undefined where the part is not owned here within `patience`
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
    // What is still being answered belongs to the time before: the part does not start again beside it.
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

  /** Answers questions until the part is to end, then waits for those under way, for as long as the lock is held. */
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

  /** Calls the program, and warns of what it throws. @returns whether it threw nothing */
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

/** What an asker hears of an answer that comes, or is to come, after the part was lost. */
const UNSURE: ShareReply = { kind: 'unsure' }

/** Whether the part is owned here at this moment, also where nobody has noticed yet that its lock is lost. */
function isHeld(lock: GrantedLock): boolean {
  return !lock.signal.aborted && lock.left() >= ENDING
}

// ---- A question ----

/** How long an ask goes on, and whether it may be carried out twice. */
export interface AskOptions {
  /** Milliseconds in all; 15,000 where absent, which is longer than an owner's death takes. */
  readonly wait?: Millis | undefined
  /**
   * It may be carried out twice: then it is asked again where a connection broke before the answer
   * came, instead of a `ShareError` that says `share.unsure`.
   */
  readonly repeatable?: boolean | undefined
}

/** How long an ask goes on where its caller does not say: see `AskOptions`. */
const WAIT: Millis = 15_000
/** Longest that a node keeps a question for a part that it does not own yet: another may be its owner by then. */
const HOLD: Millis = 2000
/** Between two tries that led nowhere: the first pause, and the longest. */
const FIRST_PAUSE: Millis = 20
const LONGEST_PAUSE: Millis = 500

/** Where questions go. */
interface Forwarder {
  /** Who is to own the part as far as is known here. */
  owner(): HostId | undefined
  /** @throws {RpcError} when nothing, or not enough, was heard */
  send(to: HostId, patience: Millis, timeout: Millis): Promise<ShareReply>
  /** Waits so long, or until another may be the owner. */
  pause(most: Millis): Promise<void>
}

export async function forward(
  to: Forwarder,
  { wait = WAIT, repeatable = false }: AskOptions,
): Promise<Uint8Array> {
  const end = monotonic() + wait
  if (Number.isNaN(end)) {
    mistaken('wait', `wait must be a number of milliseconds, not ${wait}. Using ${WAIT} ms.`)
    return forward(to, { repeatable })
  }
  /** The owner that the last node named in place of itself. It is followed once, for two may name each other. */
  let named: HostId | undefined
  let last = to.owner()
  for (let pause = FIRST_PAUSE; ; pause = Math.min(pause * 2, LONGEST_PAUSE)) {
    const left = end - monotonic()
    if (left <= 0) throw new ShareError('share.late', `No shard owner responded within ${wait} ms.`)
    const owner = to.owner()
    // A new one may not know of that yet, but soon does.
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

/** @returns undefined where nothing was done, or it may be done again */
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
