/**
 * The reference data plane of one node as one state machine: it coordinates reads and writes,
 * answers as a replica, and keeps the clock that stamps writes. It opens no connection and no file.
 * Its host carries the calls to other nodes and the reads and writes to a store, and reports their
 * results; the agent and the simulator are both such hosts of this same class.
 */
import { known } from '../../base/assert.js'
import type { Millis, Ticket } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { Coordinator } from './coordinator.js'
import type { CoordinatorEffect, Operation, Outcome, RingReader, Trouble } from './coordinator.js'
import { FEATURE_LEVELS, hasFeature } from '../../cluster/record/features.js'
import { HybridClock, isTooFarAhead, NO_MOMENT, type Moment } from '../hybrid-clock.js'
import { asking, createTarget, reading, writing, type Stamps, type RequestSteps } from './steps.js'
import { Replica } from './replica.js'
import type { Found, ReplicaEffect, RingAccess, StoreQuestion, StoreWrite } from './replica.js'
import { keyOf, type Answer, type Ask, type Behind, type Reply, type Request } from './request.js'
import { labelOf } from '../../cluster/record/record.js'
import type { WriteResult } from '../store/write-rules.js'
import { rowKey, stampIn } from '../row.js'
import { versionBytes, type Fence, type Stamp } from '../version.js'
import type { Level } from '../../base/level.js'
import type { Entry } from '../storage.js'

/** Numbers an operation, or a call to a replica; from 1 on, and both from one sequence. */
export type Serial = number

/** What a data plane wants its host to do. */
export type PlaneEffect<Caller> =
  /** `replied` or `lost` follows. */
  | {
      readonly kind: 'call'
      readonly call: Serial
      readonly operation: Serial
      readonly to: HostId
      readonly request: Request
    }
  | { readonly kind: 'reply'; readonly to: Caller; readonly reply: Reply }
  /** @param operation that of this node to which the write belongs */
  | (StoreWrite & { readonly operation?: Serial })
  | StoreQuestion
  | Behind
  | {
      readonly kind: 'done'
      readonly operation: Serial
      readonly outcome: Outcome
      /** The client's write, where replicas have it or may have it. */
      readonly tried?: Entry
    }
  /**
   * The replica `by` lacks a write that was acknowledged: it is down, refused, or the call was
   * lost. A call that still waits in a queue is no miss.
   */
  | { readonly kind: 'missed'; readonly by: HostId; readonly key: Uint8Array }

/** A write as a client asks for it. */
export interface Put {
  /** The name of the keyspace. */
  readonly keyspace: string
  readonly key: Uint8Array
  /** null deletes. */
  readonly value: Uint8Array | null
  readonly level: Level
  /** The latest stamp that the client has seen: its write is stamped later. */
  readonly seen: Moment
  /** The lock that guards the row from now on, with the client's token; from feature level 2. */
  readonly fence?: Fence
  /** The stamp of an earlier try, whose outcome is unknown: the write keeps it, so it undoes nothing that came since. */
  readonly again?: Stamp
}

/** An operation that has begun: a 'done' of the same number ends it. */
export interface StartedRequest<Effect> {
  readonly operation: Serial
  readonly effects: readonly Effect[]
}

/** The client names a stamp more than AHEAD_MAX in the future, which the clock must not follow. */
export interface TooFarAhead {
  readonly kind: 'too far ahead'
}

/** Translates monotonic time to epoch milliseconds. */
export interface Wall {
  at(now: Millis): Millis
}

/** What a client has asked for, through all steps. */
interface Client {
  /** Monotonic time. */
  readonly until: Millis
  readonly writes: boolean
  /** The write, once some replica may have it. */
  tried?: Entry
}

interface Running {
  readonly steps: RequestSteps
  readonly client: Client
  /** What the present step asks of the replicas. */
  readonly ask: Ask
  readonly coordinator: Coordinator
  /** All calls made for it, answered or not; bounded by the replicas and the attempts. */
  readonly calls: Serial[]
}

interface Call {
  readonly operation: Serial
  readonly attempt: number
  readonly to: HostId
  readonly ask: Ask
}

/** Who asked a replica: another node, or a coordinator of this one. */
type Asker<Caller> =
  | { readonly kind: 'caller'; readonly caller: Caller }
  | { readonly kind: 'own'; readonly call: Serial }

/** Coordinates reads and writes of rows, and answers other coordinators as a replica. @typeParam Effect what its host knows */
export abstract class Plane<Caller, Effect> {
  private readonly ring: RingReader & RingAccess
  private readonly wall: Wall
  private readonly clock: HybridClock
  private readonly replica: Replica<Asker<Caller>>
  /** Operations under way; bounded by whoever begins them. */
  private readonly operations = new Map<Serial, Running>()
  /** Calls without an answer yet; bounded by the operations, and by the timeout of the host. */
  private readonly calls = new Map<Serial, Call>()
  /**
   * Of these the calls whose write was acknowledged before the replica answered: if it never takes the write, it is reported
   * as having missed it. Bounded likewise.
   */
  private readonly late = new Set<Serial>()
  private serial: Serial = 0
  /** When the host has called last. */
  protected now: Millis = 0
  /** Bounded by what one step causes. */
  private effects: PlaneEffect<Caller>[] = []

  constructor(ring: RingReader & RingAccess, wall: Wall) {
    this.ring = ring
    this.wall = wall
    this.clock = new HybridClock(ring.self)
    this.replica = new Replica(ring.self, ring)
  }

  get wakeAt(): Millis {
    let earliest = this.replica.wakeAt
    for (const { coordinator } of this.operations.values())
      earliest = Math.min(earliest, coordinator.wakeAt)
    return earliest
  }

  /** Whether requests wait for a newer record: then the host calls `work` for each new one. */
  get waits(): boolean {
    return this.replica.waits
  }

  /** The latest stamp that the clock gave or saw. */
  get moment(): Moment {
    return this.clock.moment
  }

  /** The present time by the clock that stamps writes. */
  present(now: Millis): Moment {
    return this.clock.present(this.wall.at(now))
  }

  /** Operations under way. */
  get busy(): number {
    return this.operations.size
  }

  /** Whether all replicas can say how late their stamps are. */
  get knowsMoments(): boolean {
    const { ring } = this
    return ring.rule === undefined && hasFeature(ring.record?.features ?? 0, 'timestampReads')
  }

  /** Whether this node as a replica lets a request through to its store now. */
  serves(request: Request): boolean {
    return this.replica.serves(request)
  }

  /** The clock follows a stamp, or the clock of another node. @returns false: that is too far ahead */
  saw(moment: Moment, now: Millis): boolean {
    return this.clock.saw(moment, this.wall.at(now))
  }

  /**
   * The key under which replicas store a row. A keyspace dropped and created again has another label, so an operation never
   * reaches the rows of its namesake.
   */
  keyOf({ keyspace, key }: Pick<Put, 'keyspace' | 'key'>): Uint8Array {
    const held = this.ring.record?.keyspaces.find(({ name }) => name === keyspace)
    return rowKey(held === undefined ? keyspace : labelOf(held), key)
  }

  /**
   * A client's write as replicas store it, stamped later than all that the clock has seen.
   *
   * @param after a moment that the stamp is to be later than, even if that is too far ahead for the clock
   */
  stamped(what: Put, key: Uint8Array, now: Millis, after = NO_MOMENT): Entry | undefined {
    const wall = this.wall.at(now)
    const stamp = this.clock.saw(after, wall) ? this.clock.next(wall) : this.clock.beyond(after)
    return stamp && entryOf(what, key, stamp)
  }

  // What clients and this node itself ask for.

  /** @param tried the write as it is stamped, where replicas may have it already */
  put(what: Put, until: Millis, now: Millis, tried?: Entry): StartedRequest<Effect> | TooFarAhead {
    const { level, fence = null, seen, again } = what
    // That refusal says that nothing was done.
    const isAhead = !this.saw(seen, now) || !this.saw(again ?? seen, now)
    if (isAhead && tried === undefined) return { kind: 'too far ahead' }
    const key = tried?.key ?? this.keyOf(what)
    const entry = tried ?? (again && entryOf(what, key, again))
    const stamped: Stamps['stamped'] = (after, isOfRow) =>
      isOfRow || !isTooFarAhead(after, this.wall.at(this.now))
        ? this.stamped(what, key, this.now, after)
        : undefined
    const stamps = { stamped, next: () => this.nextStamp() }
    const target = createTarget(this.ring, level, key, fence)
    // A disk that is not trusted yet cannot say in time that it has kept the token alone, and would lack the write. So the
    // holder looks at the row first.
    const isBlind = this.knowsMoments && (fence === null || this.ring.trusted)
    const steps = writing(target, stamps, isBlind, entry, again !== undefined)
    return this.begin(steps, { until, writes: true, ...(entry && { tried: entry }) }, now, fence)
  }

  get(
    row: Pick<Put, 'keyspace' | 'key' | 'level' | 'fence'>,
    until: Millis,
    now: Millis,
  ): StartedRequest<Effect> {
    const { level, fence = null } = row
    const target = createTarget(this.ring, level, this.keyOf(row), fence)
    const steps = reading(target, { next: () => this.nextStamp() })
    return this.begin(steps, { until, writes: false }, now, fence)
  }

  /** Asks replicas for this node itself. How late their stamps are counts for all rows with the same replicas as this one. */
  ask(operation: Operation, until: Millis, now: Millis): StartedRequest<Effect> {
    return this.begin(asking(operation), { until, writes: false }, now, null)
  }

  // What other nodes ask and answer.

  /** Another node asks this one as a replica. */
  called(caller: Caller, request: Request, now: Millis): readonly Effect[] {
    this.now = now
    const stamp = stampOf(request.ask)
    if (stamp !== undefined) this.saw(stamp, now)
    this.fromReplica(this.replica.asked({ kind: 'caller', caller }, request, now))
    return this.drain()
  }

  replied(call: Serial, { answer, moment }: Reply, now: Millis): readonly Effect[] {
    this.now = now
    this.saw(moment, now)
    this.answered(call, answer)
    return this.drain()
  }

  /** The call did not reach the replica, or no answer will come. */
  lost(call: Serial, now: Millis): readonly Effect[] {
    this.now = now
    this.answered(call, undefined)
    return this.drain()
  }

  // What the store has done.

  /**
   * The store has finished a write.
   *
   * @param why the write failed, if more is known than that the disk did
   * @param taken what the store answered, as `VersionedStore.put` returns it
   */
  stored(
    ticket: Ticket,
    ok: boolean,
    now: Millis,
    why?: string,
    taken: WriteResult = { kind: 'written' },
  ): readonly Effect[] {
    this.now = now
    const stamp = taken.kind === 'written' && taken.instead ? stampIn(taken.instead) : undefined
    const ahead = stamp && isTooFarAhead(stamp, this.wall.at(now)) ? stamp : undefined
    const { replica } = this
    this.fromReplica(ok ? replica.written(ticket, taken, ahead) : replica.failed(ticket, why))
    return this.drain()
  }

  /** The store has finished a read or a bid. @param value null: no row; undefined: it failed */
  found(ticket: Ticket, value: Found, now: Millis): readonly Effect[] {
    this.now = now
    this.fromReplica(this.replica.found(ticket, value))
    return this.drain()
  }

  /** The store has said how late the stamps are that it has taken. */
  timed(ticket: Ticket, latest: Moment, now: Millis): readonly Effect[] {
    this.now = now
    this.fromReplica(this.replica.timed(ticket, latest))
    return this.drain()
  }

  /** The node beside the data plane has another record, or time has passed. */
  work(now: Millis): readonly Effect[] {
    this.now = now
    this.fromReplica(this.replica.work(now))
    for (const [serial, { coordinator }] of [...this.operations])
      this.fromCoordinator(serial, coordinator.work(now))
    for (const call of this.late)
      if (!this.ring.isPresent(known(this.calls.get(call), 'a pending call').to))
        this.answered(call, undefined)
    return this.drain()
  }

  /** The effects as the host of this plane knows them. */
  protected abstract given(effects: readonly PlaneEffect<Caller>[]): readonly Effect[]

  private nextStamp(): Stamp {
    return this.clock.next(this.wall.at(this.now))
  }

  private begin(
    steps: RequestSteps,
    client: Client,
    now: Millis,
    fence: Fence | null,
  ): StartedRequest<Effect> {
    this.now = now
    const operation = ++this.serial
    const isKnown =
      fence === null ||
      hasFeature(this.ring.record?.features ?? FEATURE_LEVELS.rowFencing, 'rowFencing')
    if (isKnown) this.go(operation, steps, client, steps.next())
    else this.effects.push({ kind: 'done', operation, outcome: this.failed('level') })
    return { operation, effects: this.drain() }
  }

  /** Takes the next step, or answers the client. */
  private go(
    operation: Serial,
    steps: RequestSteps,
    client: Client,
    next: IteratorResult<Operation, Outcome>,
  ): void {
    // Once the client has given up, a write would win over what it has written since.
    if (next.done === true || this.now >= client.until) {
      const outcome = next.done === true ? next.value : this.failed('timeout')
      const { tried } = client
      this.effects.push({ kind: 'done', operation, outcome, ...(tried && { tried }) })
      return
    }
    const { ask } = next.value
    const coordinator = new Coordinator(next.value, this.ring, client.until)
    this.operations.set(operation, { steps, client, ask, coordinator, calls: [] })
    this.fromCoordinator(operation, coordinator.begin(this.now))
  }

  private failed(trouble: Trouble): Outcome {
    return { kind: 'failed', trouble, epoch: this.ring.record?.epoch ?? 0, short: [], said: [] }
  }

  /** @param answer undefined: none will come */
  private answered(call: Serial, answer: Answer | undefined): void {
    const found = this.calls.get(call)
    this.calls.delete(call)
    // The operation may be at another step by now, which has asked something else.
    const isLate = this.late.delete(call)
    if (found === undefined) return
    const { attempt, operation, to, ask } = found
    const coordinator = isLate ? undefined : this.operations.get(operation)?.coordinator
    if (coordinator !== undefined)
      this.fromCoordinator(operation, coordinator.answered(to, attempt, answer, this.now))
    else if (answer?.kind === 'open' && ask.kind === 'write') {
      // The others have taken the write, so the lock guards the row, and this replica is to have it too.
      const epoch = this.ring.record?.epoch ?? 0
      const copy = { kind: 'write', entry: ask.entry, repairs: true } as const
      this.call(operation, attempt, { epoch, by: this.ring.self, to, ask: copy })
    } else if (answer?.kind !== 'written')
      this.effects.push({ kind: 'missed', by: to, key: keyOf(ask) })
  }

  private fromCoordinator(operation: Serial, effects: readonly CoordinatorEffect[]): void {
    for (const effect of effects)
      if (effect.kind === 'call') this.call(operation, effect.attempt, effect.request)
      else if (effect.kind === 'done') this.end(operation, effect.outcome)
      else this.effects.push(effect)
  }

  private end(operation: Serial, outcome: Outcome): void {
    const running = known(this.operations.get(operation), 'a running operation')
    const { steps, client, ask } = running
    for (const call of running.calls) {
      const isLate =
        outcome.kind === 'written' && this.calls.get(call)?.attempt === outcome.attempts
      if (isLate) this.late.add(call)
      else this.calls.delete(call)
    }
    if (outcome.kind === 'written')
      for (const by of outcome.missed) this.effects.push({ kind: 'missed', by, key: keyOf(ask) })
    this.operations.delete(operation)
    const isTaken = outcome.kind === 'written' || outcome.kind === 'open'
    const mayHave = isTaken || (outcome.kind === 'failed' && outcome.doubt === true)
    if (client.writes && mayHave && ask.kind === 'write' && !ask.repairs) client.tried = ask.entry
    this.go(operation, steps, client, steps.next(outcome))
  }

  private call(operation: Serial, attempt: number, request: Request): void {
    const call = ++this.serial
    const { to, ask } = request
    this.calls.set(call, { operation, attempt, to, ask })
    const running = this.operations.get(operation)
    if (running === undefined) this.late.add(call)
    else running.calls.push(call)
    if (to !== this.ring.self) this.effects.push({ kind: 'call', call, operation, to, request })
    else this.fromReplica(this.replica.asked({ kind: 'own', call }, request, this.now))
  }

  private fromReplica(effects: readonly ReplicaEffect<Asker<Caller>>[]): void {
    for (const effect of effects)
      if (effect.kind === 'write') {
        const { by, ...write } = effect
        const operation = by.kind === 'own' ? this.calls.get(by.call)?.operation : undefined
        this.effects.push(operation === undefined ? write : { ...write, operation })
      } else if (effect.kind !== 'reply') this.effects.push(effect)
      else if (effect.to.kind === 'own') this.answered(effect.to.call, effect.answer)
      else {
        const { answer, to } = effect
        const ahead = answer.kind === 'written' ? answer.ahead : undefined
        const reply = { answer, moment: ahead ?? this.clock.moment }
        this.effects.push({ kind: 'reply', to: to.caller, reply })
      }
  }

  private drain(): readonly Effect[] {
    const { effects } = this
    this.effects = []
    return this.given(effects)
  }
}

/** The data plane of an agent, which performs all effects. */
export class DataPlane<Caller> extends Plane<Caller, PlaneEffect<Caller>> {
  protected given(effects: readonly PlaneEffect<Caller>[]): readonly PlaneEffect<Caller>[] {
    return effects
  }
}

/** What a client is told: "unavailable" promises that nothing was done, and replicas may have a write that was tried. */
export function toldOf({ outcome, tried }: Extract<PlaneEffect<never>, { kind: 'done' }>): Outcome {
  const isAlone = outcome.kind === 'failed' && outcome.trouble === 'unavailable'
  if (!isAlone || tried === undefined) return outcome
  // The last step sent no request, so replica sets with enough live nodes are not to blame.
  const short = outcome.short.filter((set) => set.missing.length - set.refused.length < set.needed)
  return { ...outcome, trouble: 'refused', short }
}

function entryOf({ value, fence }: Put, key: Uint8Array, stamp: Stamp): Entry {
  const guard = fence && { ...fence, own: true, free: value === null }
  return { key, value: versionBytes({ stamp, value, ...(guard && { guard }) }) }
}

/** The stamp that a request brings, for the clock to follow. */
function stampOf(ask: Ask): Stamp | undefined {
  if (ask.kind === 'bid') return ask.bid.stamp
  return ask.kind === 'write' ? stampIn(ask.entry.value) : undefined
}
