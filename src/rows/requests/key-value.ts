/**
 * The key-value service of an agent. `DataPlane`, a state machine, decides which replicas are asked and when
 * enough have answered. This service carries out its effects, on the network and in the store, and tells it
 * the results.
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

/** The most operations under way; further ones are refused. */
const OPERATIONS_MAX = 4096
/** The time-out of a request to a replica: as long as the longest operation of a client. */
const ANSWER: Millis = 30_000
/** For so long after a request this node counts as busy with clients, and background work gives way. */
const BUSY: Millis = 500
/** The time to ask other replicas for a damaged row: shorter than a client waits for it. */
const LEARNING: Millis = 1500
/** The time to give a replica a row that it has missed. */
const FILLING: Millis = 5000
/** For replicas to take many rows together: then each row is written by itself, and needs only those that its level asks for. */
const TOGETHER: Millis = 2000
/** Bytes of writes under way to one replica. Further ones wait, and so do their clients. */
export const UNDER_WAY = 4 * 1024 * 1024
/** The memory of a write besides its row, roughly. */
const OVERHEAD = 1024
/** Between two looks at requests that wait for the node to act on a newer record. */
const LOOK: Millis = 50
/** After its start an agent waits so long to hear of the others, before it refuses for want of replicas. */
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
  /** Instead of one that goes by `sight`. */
  readonly plane?: DataPlane<Caller>
  readonly command: (command: NodeCommand) => void
  /** Told which replicas have taken a write, and which have not. */
  readonly misses: Pick<MissedLog, 'missedWhileDown' | 'missedWhileUp' | 'took'>
  /** Told of a row that another replica still has, although this one knows that it was deleted. */
  readonly dispute?: (key: Uint8Array) => void
  /** Told the rows that a replica did not take. */
  readonly hints?: { add(hostId: HostId, key: Uint8Array): void }
  readonly warn?: (text: string) => void
  /** Instead of MEETING. */
  readonly meeting?: Millis
}

export type Wrote =
  | {
      readonly kind: 'ended'
      readonly outcome: Outcome
      /** That of the write, where replicas have it or may have it. */
      readonly stamp?: Stamp
    }
  | { readonly kind: 'too far ahead' }
  | { readonly kind: 'busy' }

export type Read = { readonly kind: 'ended'; readonly outcome: Outcome } | { readonly kind: 'busy' }

/** What one replica has of a row. */
export interface ReplicaAnswer {
  readonly hostId: HostId
  /** undefined where the replica did not answer in time. */
  readonly answer: Answer | undefined
}

/** Takes the reply to a call of another node. */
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
  /** Who waits for the operations under way; at most OPERATIONS_MAX. */
  private readonly waiting = new Map<Serial, (ended: Ended) => void>()
  /** By operation, what clients' writes wait for beside their outcome; bounded likewise. */
  private readonly takings = new Map<Serial, Taking>()
  private readonly questions: SharedQuestions
  /** The room for writes under way to each replica; bounded by the members that were written to. */
  private readonly rooms = new Map<HostId, Room>()
  /** How many acknowledged writes replicas have missed; one that two replicas missed counts twice. */
  missed = 0
  private askedAt: Millis = -BUSY
  private readonly began: Millis
  private disarm: () => void = () => undefined
  /** When the timer rings; Infinity while there is none. */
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

  /** For people: with the present names of its nodes. */
  get record(): RingRecord | undefined {
    return this.parts.sight.namedRecord
  }

  /** Whether clients have been served lately, by this node or through it. */
  get isBusy(): boolean {
    return this.time.now() - this.askedAt < BUSY
  }

  /** The stamp after which a session writes that has read `stamp`: the clock's, where `stamp` is too far ahead. */
  followed(stamp: Moment): Moment {
    const isAhead = isTooFarAhead(stamp, this.parts.sight.time(this.time.now()))
    return isAhead ? this.present : stamp
  }

  /** The present time by the clock that stamps writes. */
  get present(): Moment {
    return this.plane.present(this.time.now())
  }

  /** @param tried the write as it is stamped, where replicas may have it already */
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

  /** Writes many rows, together where one question to each replica settles it. */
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

  /** What becomes of a write that some replicas may have, and that this node has no room to go on with. */
  private leftOff({ value }: Entry): Wrote {
    const said = [`${this.parts.sight.self}: too many operations in flight`]
    const epoch = this.record?.epoch ?? 0
    const outcome = { kind: 'failed', trouble: 'refused', epoch, short: [], said } as const
    return { kind: 'ended', outcome, stamp: known(stampIn(value), 'the timestamp of a write') }
  }

  /** Learns how late the stamps of a row's replicas are. @returns undefined where too few answer */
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
   * What each replica has of a row, without read repair, which would first give all of them the newest
   * version.
   *
   * @returns undefined where there is no such keyspace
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

  /** Gives a replica a row that it has missed. @returns whether the replica has it now */
  async fill(hostId: HostId, key: Uint8Array): Promise<boolean> {
    if (this.isFull) return false
    const now = this.time.now()
    const read = { level: 'QUORUM', ask: { kind: 'read', key }, fills: hostId } as const
    return isSettled((await this.ended(this.plane.ask(read, now + FILLING, now))).outcome)
  }

  /** A coordinator, of another node or of this one, asks this node as a replica. */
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

  /** Goes on with requests that wait for the node. Called when the node may act on another record. */
  look(): void {
    if (!this.closed) this.act(this.plane.work(this.time.now()))
  }

  close(): void {
    this.closed = true
    this.disarm()
  }

  /**
   * Whether an operation failed for want of replicas while this agent has just started: it may not have heard
   * of them yet, so the operation is tried again.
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

  /** Performs effects of the data plane, and tells it the results, which may cause further ones. */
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

  /** Notes a replica that lacks an acknowledged write: it was down, or has refused the write. */
  private lacks(hostId: HostId, key: Uint8Array): void {
    const { sight, misses, hints } = this.parts
    const keyspace = keyspaceIn(key) ?? ''
    if (sight.isPresent(hostId)) misses.missedWhileUp(hostId, keyspace)
    else misses.missedWhileDown(hostId, keyspace)
    hints?.add(hostId, key)
  }

  /** Notes for repair whether a replica has the write that it was asked for. */
  private tellTaken(hostId: HostId, key: Uint8Array, answer: Answer | undefined): void {
    const took = tookWrite(answer)
    // An agent that stops has closed its store and connections, and their refusals say nothing.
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

  /** Says how late the stamps of the store are: at once, but for the first time. */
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
      // A replica that has no room in time will have missed the write.
      else this.heard(effect, undefined)
    })
  }

  /** @param reply undefined: none came */
  private heard({ call, to, request: { ask } }: Calling, reply: Reply | undefined): void {
    const { plane } = this
    const now = this.time.now()
    this.act(reply === undefined ? plane.lost(call, now) : plane.replied(call, reply, now))
    if (ask.kind === 'write') this.tellTaken(to, ask.entry.key, reply?.answer)
  }

  /** The reply of a replica, which may be this node; undefined where none comes. */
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
    /** @param taken undefined: the store has failed */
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

  /** Puts a write in the place of a damaged row, if it comes after that. @throws the same error, where it does not */
  private async replace(effect: Writing, error: unknown): Promise<WriteResult> {
    const { entry } = effect
    const { versions } = this.parts
    if (!(error instanceof DamagedRow) || !this.mender.comesAfter(entry)) throw error
    // The damaged row may have had a fencing token. Then the newer stamp does not decide.
    if (await versions.knowsGuards()) throw error
    // Or a stamp from a clock that was ahead, under which the replicas that are down would hide this write.
    // Asked earlier, the store would write down a bound that an older release does not raise.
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
    // Replicas that have all damaged a row would otherwise wait for each other to mend it.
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

  /** Sets the timer once for all calls in a turn of the event loop, because it looks at all operations. */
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
    // A timer that rings too early does no harm, and most operations end long before their deadline.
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
 * What a write waits for beside its outcome: the row is on the disk here, and sent to the other replicas. Otherwise
 * clients would write as fast as the fastest replicas, and the queues of the others would grow.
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

  /** Resolves when it is over, or after so long. To be called once, while it is not over. */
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

/** The memory that a write takes while it is under way; 0 for other requests. */
function bytesOf(ask: Ask): number {
  return ask.kind === 'write' ? ask.entry.value.length + ask.entry.key.length + OVERHEAD : 0
}

/** Whether a replica needs the row no more: it has it, or the keyspace was dropped. */
function isSettled(outcome: Outcome): boolean {
  if (outcome.kind !== 'failed') return true
  return outcome.trouble === 'no keyspace' && outcome.epoch > 0
}

function isFull(error: unknown): boolean {
  return error instanceof StorageError && error.trouble === 'full'
}

/** What the asker is told of a read or a bid that failed. */
function troubleOf(error: unknown): 'full' | undefined {
  return isFull(error) ? 'full' : undefined
}
