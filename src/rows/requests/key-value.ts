/**
 * An agent's key-value service. The `DataPlane` state machine decides which replicas to contact and
 * when enough have responded. This service performs its effects on the network and in the store,
 * and feeds back the results.
 */
import type { Address, Millis, Ticket } from '../../base/machine.js'
import type { Operation, Outcome } from './coordinator.js'
import { DataPlane, toldOf } from './data-plane.js'
import type { PlaneEffect, Put, Serial, StartedRequest } from './data-plane.js'
import { isTooFarAhead, LAST_MOMENT, type Moment } from '../hybrid-clock.js'
import type { VersionedStore } from '../store/versioned-store.js'
import { tookWrite } from './misses.js'
import type { NodeSight } from '../node-sight.js'
import { readReply, readRequest, replyBytes, requestBytes } from './request-bytes.js'
import type { Answer, Ask, Reply, Request } from './request.js'
import { placesOf } from '../../cluster/plan/places.js'
import { rowPlace, keyspaceIn, rowKey, stampIn } from '../row.js'
import { millisIn, type Stamp } from '../version.js'
import type { Rpc, Service } from '../../base/rpc.js'
import type { Found } from './replica.js'
import { DamagedRow, StorageError, type Entry, type Storage } from '../storage.js'
import type { NodeCommand } from '../../cluster/node.js'
import type { WriteResult } from '../store/write-rules.js'
import { labelOf, type RingRecord } from '../../cluster/record/record.js'
import type { HostId } from '../../gossip/identity.js'
import { Room } from '../../base/room.js'
import { BatchWrites, BATCH } from './batch-writes.js'
import { SharedQuestions } from './shared-questions.js'
import type { Level } from '../../base/level.js'
import { known } from '../../base/assert.js'
import { forAll } from '../../base/for-all.js'
import { isRestorableRemotely } from './datacenter-fencing.js'
import { Mender } from './mender.js'
import type { MissedLog } from './missed-log.js'
import { inTime, type After, type ServiceClock } from '../../base/timers.js'

export const ASK = 'kv/ask'

/** Further operations are rejected as busy. */
const OPERATIONS_MAX = 4096
/** As long as the longest client operation. */
const ANSWER: Millis = 30_000
/**
 * For this long after a request the node counts as busy with clients, and background work backs
 * off.
 */
const BUSY: Millis = 500
/**
 * The timeout for fetching a corrupt row from other replicas. It is shorter than the timeout of a
 * client waiting for that row.
 */
const LEARNING: Millis = 1500
const FILLING: Millis = 5000
/**
 * After this time, the rows of a batch are written individually, which needs only as many replicas
 * as each row's level requires.
 */
const TOGETHER: Millis = 2000
/** Further writes to the replica wait, and so do their clients. */
export const UNDER_WAY = 4 * 1024 * 1024
/** Approximate memory per in-flight write, in addition to its row. */
const OVERHEAD = 1024
/**
 * How often to recheck requests that are waiting for a newer ring record or for replicas to appear.
 */
const LOOK: Millis = 50
/**
 * For this long after the start, operations that find too few live replicas are retried, because
 * gossip may not have discovered them yet.
 */
const MEETING: Millis = 3000

export interface KeyValueParts {
  readonly sight: NodeSight
  readonly storage: Pick<Storage, 'get' | 'recent'>
  readonly versions: Pick<
    VersionedStore,
    'mend' | 'overwritten' | 'put' | 'putAll' | 'replace' | 'bid' | 'knowsGuards' | 'moment'
  >
  readonly rpc: Pick<Rpc, 'ask'>
  readonly time: ServiceClock
  /** Overrides the default data plane, which is built on `sight`. */
  readonly plane?: DataPlane<Caller>
  readonly command: (command: NodeCommand) => void
  /** Records which replicas accepted or missed writes. */
  readonly misses: Pick<MissedLog, 'missedWhileDown' | 'missedWhileUp' | 'took'>
  /**
   * Called for a row that another replica still has, although this replica knows that it was
   * deleted.
   */
  readonly dispute?: (key: Uint8Array) => void
  /** Stores a hint for each row that a replica missed. */
  readonly hints?: { add(hostId: HostId, key: Uint8Array): void }
  readonly warn?: (text: string) => void
  /** Defaults to `MEETING`. */
  readonly meeting?: Millis
}

export type Wrote =
  | {
      readonly kind: 'ended'
      readonly outcome: Outcome
      /** The write's timestamp, if any replica has or may have stored it. */
      readonly stamp?: Stamp
    }
  | { readonly kind: 'too far ahead' }
  | { readonly kind: 'busy' }

export type Read = { readonly kind: 'ended'; readonly outcome: Outcome } | { readonly kind: 'busy' }

/** One replica's response to a direct read of a row. */
export interface ReplicaAnswer {
  readonly hostId: HostId
  /** undefined if the replica did not respond in time. */
  readonly answer: Answer | undefined
}

/** Receives the encoded reply to another node's request. */
export type Caller = (reply: Uint8Array) => void

type Effects = readonly PlaneEffect<Caller>[]
type Ended = EffectOf<'done'>

type Calling = EffectOf<'call'>
type Writing = EffectOf<'write'>
type EffectOf<Kind> = Extract<PlaneEffect<Caller>, { readonly kind: Kind }>

export class KeyValue implements Pick<Service, 'answer'> {
  readonly mender: Mender
  private readonly parts: KeyValueParts
  private readonly plane: DataPlane<Caller>
  private readonly batches: BatchWrites
  private readonly time: ServiceClock
  /** The completion callback of each in-flight operation; at most `OPERATIONS_MAX`. */
  private readonly waiting = new Map<Serial, (ended: Ended) => void>()
  /**
   * The backpressure state of each client write, by operation; bounded by the in-flight operations.
   */
  private readonly takings = new Map<Serial, Taking>()
  private readonly questions: SharedQuestions
  /** Limits the in-flight write bytes per replica; bounded by the members that were written to. */
  private readonly rooms = new Map<HostId, Room>()
  /** The number of acknowledged writes that replicas have missed, counted once per replica. */
  missed = 0
  private askedAt: Millis = -BUSY
  private readonly began: Millis
  private disarm: () => void = () => undefined
  /** When the timer fires; Infinity if it is not set. */
  private ringsAt: Millis = Infinity
  private arming = false
  private closed = false

  constructor(parts: KeyValueParts) {
    this.parts = parts
    const { versions, sight, warn = () => undefined, time } = parts
    this.time = time
    this.began = time.now()
    this.plane = parts.plane ?? new DataPlane(sight, { at: (now) => sight.time(now) })
    this.questions = new SharedQuestions((request) => this.replyTo(request, ANSWER), time.after)
    this.batches = new BatchWrites({
      ...parts,
      plane: this.plane,
      look: (...what) => this.latestOf(...what),
      took: (hostId) => parts.misses.took(hostId),
    })
    this.mender = new Mender({
      versions,
      warn,
      learn: (key) => this.learn(key),
      time: () => Math.max(this.plane.moment.millis, sight.time(time.now())),
    })
    versions.mend = (key) => this.mender.mend(key)
    versions.overwritten = (key) => this.mender.overwritten(key)
  }

  /** The ring record with the current node names, for display. */
  get record(): RingRecord | undefined {
    return this.parts.sight.namedRecord
  }

  /** Whether this node has recently served clients, as a coordinator or as a replica. */
  get isBusy(): boolean {
    return this.time.now() - this.askedAt < BUSY
  }

  /**
   * Returns the timestamp that a session's writes must follow after it has read `stamp`: `stamp`
   * itself, or the clock's time if `stamp` is too far ahead.
   */
  followed(stamp: Moment): Moment {
    const isAhead = isTooFarAhead(stamp, this.parts.sight.time(this.time.now()))
    return isAhead ? this.present : stamp
  }

  /** The current time of the clock that timestamps writes. */
  get present(): Moment {
    return this.plane.present(this.time.now())
  }

  /**
   * Writes or deletes a row.
   * @param tried the already timestamped write, if replicas may have stored it
   */
  async put(what: Put, patience: Millis, tried?: Entry): Promise<Wrote> {
    if (this.isFull) return tried === undefined ? { kind: 'busy' } : this.leftOff(tried)
    const now = (this.askedAt = this.time.now())
    const begun = this.plane.put(what, now + patience, now, tried)
    if ('kind' in begun) return begun
    const taking = new Taking()
    this.takings.set(begun.operation, taking)
    const ended = await this.ended(begun)
    const { outcome } = ended
    if (outcome.kind === 'written' && !taking.isOver)
      await taking.over(now + patience - this.time.now(), this.time.after)
    this.takings.delete(begun.operation)
    if (this.isMeeting(outcome, patience)) {
      await this.time.sleep(LOOK)
      return this.put(what, now + patience - this.time.now(), ended.tried)
    }
    const stamp = ended.tried && stampIn(ended.tried.value)
    return { kind: 'ended', outcome: toldOf(ended), ...(stamp && { stamp }) }
  }

  /** Writes many rows, in batches if possible and individually otherwise. */
  async putAll(puts: readonly Put[], patience: Millis): Promise<readonly Wrote[]> {
    const began = (this.askedAt = this.time.now())
    const together = await this.batches.write(puts, Math.min(TOGETHER, patience / 2))
    const left = patience - (this.time.now() - began)
    return Promise.all(
      puts.map(async (put, i): Promise<Wrote> => {
        const tried = together[i]
        if (tried?.isStored !== true) return this.put(put, left, tried?.entry)
        const { entry, epoch } = tried
        const version = entry.value
        const outcome: Outcome = { kind: 'written', missed: [], attempts: 1, version, epoch }
        return {
          kind: 'ended',
          outcome,
          stamp: known(stampIn(version), 'the timestamp of a write'),
        }
      }),
    )
  }

  /**
   * Returns the failure for a write that some replicas may have stored, but that this node is too
   * busy to continue.
   */
  private leftOff({ value }: Entry): Wrote {
    const said = [`${this.parts.sight.self}: too many operations in flight`]
    const epoch = this.record?.epoch ?? 0
    const outcome = { kind: 'failed', trouble: 'refused', epoch, short: [], said } as const
    return { kind: 'ended', outcome, stamp: known(stampIn(value), 'the timestamp of a write') }
  }

  /**
   * Reads the latest timestamp from a row's replicas.
   * @returns undefined if too few respond
   */
  private async latestOf(
    key: Uint8Array,
    level: Level,
    patience: Millis,
  ): Promise<Moment | undefined> {
    const now = this.time.now()
    const look = { level, ask: { kind: 'moment', key } } as const
    const { outcome } = await this.ended(this.plane.ask(look, now + patience, now))
    return outcome.kind === 'moment' ? outcome.latest : undefined
  }

  async get(
    what: Pick<Put, 'keyspace' | 'key' | 'level' | 'fence'>,
    patience: Millis,
  ): Promise<Read> {
    if (this.isFull) return { kind: 'busy' }
    const now = (this.askedAt = this.time.now())
    const { outcome } = await this.ended(this.plane.get(what, now + patience, now))
    if (this.isMeeting(outcome, patience)) {
      await this.time.sleep(LOOK)
      return this.get(what, now + patience - this.time.now())
    }
    return { kind: 'ended', outcome }
  }

  /**
   * Reads a row from each replica separately. There is no read repair, which would hide their
   * differences.
   *
   * @returns undefined if the keyspace does not exist
   */
  async replicas(
    { keyspace, key }: Pick<Put, 'keyspace' | 'key'>,
    patience: Millis,
  ): Promise<readonly ReplicaAnswer[] | undefined> {
    const { record, self } = this.parts.sight
    const known = record?.keyspaces.find(({ name }) => name === keyspace)
    if (record === undefined || known === undefined) return undefined
    const stored = rowKey(labelOf(known), key)
    const place = rowPlace(stored)
    const copies = (place && placesOf(record, place)?.writes) ?? []
    const keepers = new Set(copies.flatMap(({ members }) => members.map(({ id }) => id)))
    const head = { epoch: record.epoch, by: self, ask: { kind: 'read', key: stored } } as const
    return Promise.all(
      [...keepers].map(async (to) => {
        const isThere = this.parts.sight.isPresent(to)
        const reply = isThere ? await this.replyTo({ ...head, to }, patience) : undefined
        return { hostId: to, answer: reply?.answer }
      }),
    )
  }

  /**
   * Delivers a row to a replica that missed a write of it.
   * @returns whether the hint can be deleted
   */
  async fill(hostId: HostId, key: Uint8Array): Promise<boolean> {
    if (this.isFull) return false
    const now = this.time.now()
    const read = { level: 'QUORUM', ask: { kind: 'read', key }, fills: hostId } as const
    return isSettled((await this.ended(this.plane.ask(read, now + FILLING, now))).outcome)
  }

  /** Handles a replica request from a coordinator on this or another node. */
  answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method === BATCH) {
      this.askedAt = this.time.now()
      return this.batches.answer(body)
    }
    const request = method === ASK ? readRequest(body) : undefined
    if (request === undefined) return Promise.reject(new Error(`malformed ${method} request`))
    const now = (this.askedAt = this.time.now())
    return new Promise((resolve) => this.act(this.plane.called(resolve, request, now)))
  }

  /** Advances waiting requests. Call it when the ring record may have changed. */
  look(): void {
    if (!this.closed) this.act(this.plane.work(this.time.now()))
  }

  close(): void {
    this.closed = true
    this.disarm()
  }

  /**
   * Whether to retry an operation that found too few live replicas, because this agent has just
   * started and may not have discovered them yet.
   */
  private isMeeting(outcome: Outcome, patience: Millis): boolean {
    const isAlone = outcome.kind === 'failed' && outcome.trouble === 'unavailable'
    return (
      isAlone && patience > LOOK && this.time.now() - this.began < (this.parts.meeting ?? MEETING)
    )
  }

  private get isFull(): boolean {
    return this.closed || this.plane.busy >= OPERATIONS_MAX
  }

  private ended({ operation, effects }: StartedRequest<PlaneEffect<Caller>>): Promise<Ended> {
    return new Promise((resolve) => {
      this.waiting.set(operation, resolve)
      this.act(effects)
    })
  }

  /** Performs the data plane's effects. Feeding back their results may cause further effects. */
  private act(effects: Effects): void {
    try {
      forAll(effects, (effect) => this.perform(effect))
    } finally {
      this.armSoon()
    }
  }

  private perform(effect: PlaneEffect<Caller>): void {
    switch (effect.kind) {
      case 'call':
        this.call(effect)
        break
      case 'reply':
        effect.to(replyBytes(effect.reply))
        break
      case 'write':
        this.write(effect)
        break
      case 'read': {
        const value = this.parts.storage.recent?.(effect.key)
        if (value === undefined) void this.read(effect.ticket, effect.key)
        else this.act(this.plane.found(effect.ticket, value, this.time.now()))
        break
      }
      case 'bid':
        void this.bid(effect)
        break
      case 'moment':
        this.tellMoment(effect.ticket)
        break
      case 'behind':
        this.parts.command(effect)
        break
      case 'missed':
        this.missed++
        this.lacks(effect.by, effect.key)
        break
      case 'done':
        this.waiting.get(effect.operation)?.(effect)
        this.waiting.delete(effect.operation)
    }
  }

  /** Records that a replica missed an acknowledged write, and stores a hint. */
  private lacks(hostId: HostId, key: Uint8Array): void {
    const { sight, misses, hints } = this.parts
    const keyspace = keyspaceIn(key) ?? ''
    if (sight.isPresent(hostId)) misses.missedWhileUp(hostId, keyspace)
    else misses.missedWhileDown(hostId, keyspace)
    hints?.add(hostId, key)
  }

  /** Records whether a replica accepted a write, and stores a hint if it did not. */
  private tellTaken(hostId: HostId, key: Uint8Array, answer: Answer | undefined): void {
    const took = tookWrite(answer)
    // During shutdown the store and connections are closed, so failures say nothing about the
    // replica.
    if (took === undefined || this.closed) return
    const { misses, hints } = this.parts
    if (took) return misses.took(hostId)
    misses.missedWhileDown(hostId, keyspaceIn(key) ?? '')
    hints?.add(hostId, key)
  }

  private roomOf(to: HostId): Room {
    const held = this.rooms.get(to)
    if (held !== undefined) return held
    const room = new Room(UNDER_WAY, this.time.after)
    this.rooms.set(to, room)
    return room
  }

  /**
   * Reports the store's latest timestamp to the data plane. This is synchronous except on first
   * use.
   */
  private tellMoment(ticket: Ticket): void {
    const told = (latest: Moment): void =>
      this.act(this.plane.timed(ticket, latest, this.time.now()))
    const moment = this.parts.versions.moment()
    if (moment instanceof Promise) void moment.then(told, () => told(LAST_MOMENT))
    else told(moment)
  }

  private call(effect: Calling): void {
    const { to, request, operation } = effect
    if (request.ask.kind === 'moment') {
      void this.questions.ask(request).then((reply) => this.heard(effect, reply))
      return
    }
    const taking = this.takings.get(operation)
    const bytes = bytesOf(request.ask)
    const room = bytes === 0 ? undefined : this.roomOf(to)
    const ask = (): void => {
      void this.replyTo(request, ANSWER).then((reply) => {
        room?.leave(bytes)
        this.heard(effect, reply)
      })
    }
    if (room === undefined || room.admits(bytes)) return ask()
    taking?.begin()
    void room.enter(bytes).then((isIn) => {
      taking?.end()
      if (isIn) ask()
      // Waiting for capacity timed out, so the replica misses the write.
      else this.heard(effect, undefined)
    })
  }

  /** @param reply undefined if no reply arrived */
  private heard({ call, to, request: { ask } }: Calling, reply: Reply | undefined): void {
    const { plane } = this
    const now = this.time.now()
    this.act(reply === undefined ? plane.lost(call, now) : plane.replied(call, reply, now))
    if (ask.kind === 'write') this.tellTaken(to, ask.entry.key, reply?.answer)
  }

  /**
   * Sends a request to a replica, which may be this node. Resolves to undefined if no reply
   * arrives.
   */
  private replyTo(request: Request, timeout: Millis): Promise<Reply | undefined> {
    const { rpc, sight } = this.parts
    const body = requestBytes(request)
    if (request.to === sight.self)
      return inTime(this.answer(ASK, body).then(readReply), timeout, this.time.after)
    const address: Address | undefined = sight.addressOf(request.to)
    if (address === undefined) return Promise.resolve(undefined)
    return rpc.ask(address, ASK, body, { timeout, lane: 'rows' }).then(readReply, () => undefined)
  }

  private write(effect: Writing): void {
    const { ticket, entry, origin, operation = 0 } = effect
    const taking = this.takings.get(operation)
    taking?.begin()
    /** @param taken undefined if the store failed */
    const over = (taken: WriteResult | undefined, why?: string): void => {
      this.act(this.plane.stored(ticket, taken !== undefined, this.time.now(), why, taken))
      taking?.end()
      this.tellTaken(this.parts.sight.self, entry.key, taken)
      if (taken?.kind === 'gone') this.parts.dispute?.(entry.key)
    }
    const failed = (error: unknown): void =>
      over(undefined, isFull(error) ? 'disk is full' : undefined)
    void this.parts.versions
      .put(entry, origin)
      .then(over, (error: unknown) => this.replace(effect, error).then(over, failed))
  }

  /**
   * Overwrites a corrupt row with a write that is known to be newer.
   * @throws the original error otherwise
   */
  private async replace(effect: Writing, error: unknown): Promise<WriteResult> {
    const { entry } = effect
    const { versions } = this.parts
    if (!(error instanceof DamagedRow) || !this.mender.comesAfter(entry)) throw error
    // The corrupt row may have had a fencing token, in which case a newer timestamp does not
    // decide.
    if (await versions.knowsGuards()) throw error
    // The corrupt row may also have had a timestamp from a fast clock, which would hide this write
    // on replicas that are now down. The store's latest timestamp is queried only once all replicas
    // support it. Any earlier, the store would persist a bound that an older version would not
    // maintain.
    const { millis } = this.plane.knowsMoments ? await versions.moment() : LAST_MOMENT
    if (millis < LAST_MOMENT.millis && millis > millisIn(entry.value) + ANSWER) throw error
    const taken = await versions.replace(entry.key, entry.value, effect.origin)
    if (taken.kind === 'written') this.mender.overwritten(entry.key)
    return taken
  }

  private async bid({ ticket, key, bid }: EffectOf<'bid'>): Promise<void> {
    const failed = (error: unknown): Found =>
      error instanceof DamagedRow && this.mender.isLost(key) ? 'damaged' : troubleOf(error)
    const held = await this.parts.versions.bid(key, bid).catch(failed)
    this.act(this.plane.found(ticket, held, this.time.now()))
  }

  private async read(ticket: Ticket, key: Uint8Array): Promise<void> {
    let value = await this.stored(key)
    // Do not wait for a restore that is already running: replicas on which the same row is corrupt
    // would deadlock.
    if (value === 'damaged' && !this.mender.isMending(key)) {
      const how = await this.mender.mend(key).catch(() => 'lost')
      if (how === 'mended') value = await this.stored(key)
    }
    this.act(this.plane.found(ticket, value, this.time.now()))
  }

  private stored(key: Uint8Array): Promise<Found> {
    return this.parts.storage.get(key).then(
      (found) => found ?? null,
      (error: unknown) => (error instanceof DamagedRow ? 'damaged' : troubleOf(error)),
    )
  }

  /**
   * Reads a row that is corrupt here from the other replicas. If this datacenter has lost a fenced
   * row, the other datacenters restore it: a former lock holder could otherwise overwrite it.
   */
  private async learn(key: Uint8Array): Promise<Outcome> {
    const until = this.time.now() + LEARNING
    const read = { level: 'QUORUM', ask: { kind: 'read', key }, mends: true } as const
    const asked = async (operation: Operation): Promise<Outcome> =>
      (await this.ended(this.plane.ask(operation, until, this.time.now()))).outcome
    const first = await asked(read)
    const isLost = first.kind === 'failed' && first.trouble === 'lost'
    if (!isLost || !(await this.parts.versions.knowsGuards())) return first
    const second = await asked({ ...read, ofMajority: true })
    if (second.kind !== 'row') return second
    return isRestorableRemotely(second.value, this.record?.features ?? 0) ? second : first
  }

  /** Updates the timer at most once per event-loop tick, because that scans all operations. */
  private armSoon(): void {
    if (this.arming) return
    this.arming = true
    this.time.after(0, () => this.arm())
  }

  private arm(): void {
    this.arming = false
    const { plane, time } = this
    const now = time.now()
    const at = Math.min(plane.wakeAt, plane.waits ? now + LOOK : Infinity)
    // Keep an earlier timer. Firing early is harmless, and most operations finish long before their
    // deadline.
    const isSoonEnough = at < Infinity && this.ringsAt <= at
    if (this.closed || isSoonEnough) return
    this.disarm()
    this.ringsAt = at
    if (at === Infinity) return
    this.disarm = time.after(Math.max(1, at - now), () => {
      this.ringsAt = Infinity
      this.look()
    })
  }
}

/**
 * Delays a write's response until the row is on the local disk and has been sent to all other
 * replicas. Otherwise clients would write at the speed of the fastest replicas, and the queues of
 * the others would grow.
 */
class Taking {
  private left = 0
  private wake = (): void => undefined

  get isOver(): boolean {
    return this.left === 0
  }

  begin(): void {
    this.left++
  }

  end(): void {
    if (--this.left === 0) this.wake()
  }

  /**
   * Resolves when nothing is pending, or after the timeout. Call it at most once, and only while
   * work is pending.
   */
  over(millis: Millis, after: After): Promise<void> {
    return new Promise((resolve) => {
      const forget = after(millis, resolve)
      this.wake = () => {
        forget()
        resolve()
      }
    })
  }
}

/** Returns the approximate memory of an in-flight write; 0 for other commands. */
function bytesOf(ask: Ask): number {
  return ask.kind === 'write' ? ask.entry.value.length + ask.entry.key.length + OVERHEAD : 0
}

/**
 * Whether a hinted replica no longer needs the row: it was delivered, or the keyspace was dropped.
 */
function isSettled(outcome: Outcome): boolean {
  if (outcome.kind !== 'failed') return true
  return outcome.trouble === 'no keyspace' && outcome.epoch > 0
}

function isFull(error: unknown): boolean {
  return error instanceof StorageError && error.trouble === 'full'
}

/** Maps a store error to the failure value that the replica state machine expects. */
function troubleOf(error: unknown): 'full' | undefined {
  return isFull(error) ? 'full' : undefined
}
