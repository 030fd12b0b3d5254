/**
 * Anti-entropy repair: compares this node's rows with the other replicas, segment by segment, and
 * sends each replica the rows that it lacks. `RepairSchedule` picks the next segment, and `Leader`
 * runs the round.
 */
import type { Address, Millis } from '../../base/machine.js'
import type { VersionedStore } from '../store/versioned-store.js'
import { rowPlace, spansOf } from '../row.js'
import type { NodeSight } from '../node-sight.js'
import type { Rpc } from '../../base/rpc.js'
import { BoundsMap } from '../store/bounds.js'
import { CLEANED_FACT, uncleaned } from './cleaned-fact.js'
import { hasFeature } from '../../cluster/record/features.js'
import type { RepairPiece } from './piece.js'
import type { Proof, Proving } from '../../cluster/reports/proof.js'
import type { Question, RepairAnswer } from './question.js'
import { questionBytes, readRepairAnswer } from './question.js'
import { RepairSchedule } from './schedule.js'
import { Leader } from './round.js'
import type { Range } from '../../ring/range.js'
import type { HostId } from '../../gossip/identity.js'
import { REPAIR, type Answering } from './repair-service.js'
import { Stop, type WorkerClock } from '../../base/timers.js'

const PIECE_BYTES = 32 * 1024 * 1024
/** How long to stay idle after finding no segment due, unless an event intervenes. */
const REST: Millis = 30_000
/** How long a replica may take to read a segment, which is slow while it serves clients. */
const PATIENCE: Millis = 120_000
/**
 * The rounds run when a replica returns do not cover its last minute of downtime. If it is still
 * behind after this delay it is repaired again, and the delay doubles each time.
 */
const STILL_BEHIND: Millis = 120_000

/** Repair timings, which simulations shorten. */
export interface RepairTimes {
  /** The interval between checks for a due segment. */
  readonly look: Millis
  /**
   * The wait after a node comes up, during which nodes may disagree on who leads a segment's round.
   */
  readonly settling: Millis
  /**
   * The pause between rounds while clients are being served, because each round costs two disk
   * syncs on every replica. A node can still compare 32 MiB per second.
   */
  readonly pause: Millis
  /**
   * How far a round's write barrier lags behind the current time. New writes are above the barrier
   * unless a clock is wrong, in which case the write gets a new timestamp.
   */
  readonly behind: Millis
}

const TIMES: RepairTimes = { look: 1000, settling: 1500, pause: 1000, behind: 60_000 }

export interface RepairerParts {
  readonly sight: NodeSight
  readonly versions: Pick<VersionedStore, 'boundsNow'>
  readonly rpc: Rpc
  readonly answers: Answering
  readonly size: () => number
  readonly isBusy: () => boolean
  readonly time: WorkerClock
  readonly times?: RepairTimes
}

export class Repairer implements Proving {
  /** Totals since the start: rounds led, and rows sent to replicas that lacked them. */
  readonly counts = { rounds: 0, given: 0 }
  private readonly parts: RepairerParts
  private readonly rota: RepairSchedule
  private bounds = BoundsMap.of([])
  /**
   * Since when each keyspace has had a segment that was never fully repaired; bounded by the
   * keyspaces.
   */
  private unproved = new Map<string, Millis>()
  /**
   * Live members that are behind, with the time since when and the delay before their next repair.
   * Bounded by the members.
   */
  private lagging = new Map<HostId, { readonly since: Millis; wait: Millis }>()
  private readonly time: WorkerClock
  private readonly times: RepairTimes
  private readonly ending = new Stop()
  private working = false
  /**
   * The pause after all due segments are done. It is shortened after a failed round, whose segment
   * is soon due again.
   */
  private rest: Millis = REST
  /** As far as this node knows, no segment is due before this time. */
  private restUntil: Millis = 0
  private quietUntil: Millis = 0
  private epoch = 0

  constructor(parts: RepairerParts) {
    this.parts = parts
    this.time = parts.time
    this.times = parts.times ?? TIMES
    const { sight } = parts
    this.rota = new RepairSchedule({
      self: sight.self,
      isPresent: (hostId) => sight.isPresent(hostId),
      floorOf: (piece) => this.floorOf(piece),
    })
  }

  begin(): void {
    this.quietUntil = this.time.now() + this.times.settling
    void this.watch()
  }

  /** The repair segments of this node's ranges. */
  get pieces(): readonly RepairPiece[] {
    return this.rota.pieces
  }

  /**
   * Whether the segments, and so the reported repair progress, stem from an older ring record and
   * may omit ranges.
   */
  get isOutdated(): boolean {
    return this.rota.isOutdatedAt(this.parts.sight.epoch)
  }

  get proofs(): readonly Proof[] {
    const { sight } = this.parts
    const labels = [...new Set(this.rota.pieces.map(({ keyspace }) => keyspace))].sort()
    const isAway = (hostId: HostId): boolean => hostId !== sight.self && !sight.isPresent(hostId)
    const { unclean } = this
    const hinders = unclean.some(isAway) ? unclean.filter(isAway) : unclean
    return labels.map((keyspace) => {
      const floors = this.rota.pieces
        .filter((piece) => piece.keyspace === keyspace)
        .map((piece) => ({ floor: this.floorOf(piece), away: piece.replicas.filter(isAway) }))
      const least = Math.min(...floors.map(({ floor }) => floor))
      const away = floors.flatMap((each) => (each.floor === least ? each.away : []))
      const waitsFor = [...new Set([...away, ...hinders])].sort()
      const since = this.unproved.get(keyspace) ?? sight.time(this.time.now())
      const marks = this.parts.answers.marks.of(keyspace)
      return { keyspace, upTo: least === 0 ? null : least, since, marks, waitsFor }
    })
  }

  hasten(keyspace?: string, range?: Range): void {
    this.rota.hasten(keyspace, range)
    this.restUntil = 0
  }

  /**
   * Schedules prompt repair of a row's segment, because another replica still has that row although
   * it was deleted.
   */
  dispute(key: Uint8Array): void {
    const place = rowPlace(key)
    if (place === undefined) return
    this.rota.dispute(place.keyspace, place.token)
    this.restUntil = 0
  }

  /**
   * Schedules prompt repair of the segments shared with a replica that was down and may lack recent
   * writes.
   */
  returned(hostId: HostId): void {
    this.rota.returned(hostId)
    this.restUntil = 0
    this.quietUntil = this.time.now() + this.times.settling
  }

  end(): void {
    this.ending.end()
  }

  private get closed(): boolean {
    return this.ending.isOver
  }

  private async watch(): Promise<void> {
    for (;;) {
      await this.time.sleep(this.times.look, this.ending)
      if (this.closed) return
      this.lookForLagging()
      void this.refresh()
      void this.work()
    }
  }

  private lookForLagging(): void {
    const { sight } = this.parts
    const now = this.time.now()
    const behind = (sight.record?.members ?? [])
      .map(({ hostId }) => hostId)
      .filter((hostId) => sight.isPresent(hostId) && sight.isBehind(hostId))
    const fresh = { since: now, wait: STILL_BEHIND }
    this.lagging = new Map(behind.map((id) => [id, this.lagging.get(id) ?? { ...fresh }]))
    for (const [hostId, lag] of this.lagging) {
      if (now - lag.since < lag.wait) continue
      lag.wait *= 2
      this.returned(hostId)
    }
  }

  /** Members that may still have rows of ranges that they no longer own. */
  private get unclean(): readonly HostId[] {
    const { sight } = this.parts
    return sight.record === undefined ? [] : uncleaned(sight.record, sight.said(CLEANED_FACT))
  }

  private floorOf({ keyspace, range }: RepairPiece): Millis {
    return Math.min(...spansOf(keyspace, range).map((span) => this.bounds.least(span).floor))
  }

  /** Reloads the watermarks from the store, since rounds led by other nodes raise them too. */
  async refresh(): Promise<void> {
    // Store failures are reported by `RowsHealth`.
    this.bounds = await this.parts.versions.boundsNow().catch(() => this.bounds)
  }

  private async work(): Promise<void> {
    const { epoch } = this.parts.sight
    if (this.rota.isHeld && this.unclean.length === 0) {
      this.rota.free()
      this.restUntil = 0
    }
    const isResting = this.time.now() < this.restUntil && epoch === this.epoch
    if (this.working || isResting || this.time.now() < this.quietUntil) return
    this.working = true
    this.epoch = epoch
    this.restUntil = this.time.now() + REST
    this.rest = REST
    try {
      for (let piece = await this.next(); piece !== undefined; piece = await this.next()) {
        await this.lead(piece)
        if (this.parts.isBusy()) await this.time.sleep(this.times.pause, this.ending)
      }
      this.lookForUnproved()
    } catch {
      // The store failed, which `RowsHealth` reports. A later poll retries.
    } finally {
      this.working = false
      this.restUntil = Math.min(this.restUntil, this.time.now() + this.rest)
    }
  }

  private lookForUnproved(): void {
    const now = this.parts.sight.time(this.time.now())
    const bare = this.rota.pieces.filter((piece) => this.floorOf(piece) === 0)
    this.unproved = new Map(
      bare.map(({ keyspace }) => [keyspace, this.unproved.get(keyspace) ?? now]),
    )
  }

  private async next(): Promise<RepairPiece | undefined> {
    const { sight, versions, size } = this.parts
    const { record } = sight
    if (this.time.now() < this.quietUntil) this.restUntil = 0
    if (this.closed || this.restUntil === 0 || !sight.trusted) return undefined
    if (record === undefined || !hasFeature(record.features, 'repair')) return undefined
    const now = sight.time(this.time.now())
    this.rota.under(record, size() / PIECE_BYTES, now)
    this.bounds = await versions.boundsNow()
    return this.rota.next(now)
  }

  private async lead(piece: RepairPiece): Promise<void> {
    const { sight } = this.parts
    const now = Math.floor(sight.time(this.time.now()))
    const { keyspace, range } = piece
    const round = { epoch: sight.epoch, by: sight.self, keyspace, range }
    const times = { promise: now - this.times.behind, upTo: now, floor: this.floorOf(piece) }
    const steps = new Leader({ ...round, ...times }, piece).run(() => this.unclean.length === 0)
    const begun = this.time.now()
    let step = steps.next()
    while (step.done !== true)
      step = steps.next(await Promise.all(step.value.map((question) => this.ask(question))))
    const result = step.value
    this.counts.rounds++
    this.counts.given += result.given
    const isThere = (hostId: HostId): boolean => hostId === sight.self || sight.isPresent(hostId)
    const isWhole = result.compared.length === piece.replicas.length
    if (isWhole) this.rota.answered(piece.replicas, now)
    const refused = result.refused.filter(isThere)
    // An external store sends no response at all while any replica is down. In that case the round
    // counts as failed only if a replica responded at first and then stopped.
    const hasStopped = (hostId: HostId): boolean =>
      isThere(hostId) && !result.compared.includes(hostId) && !refused.includes(hostId)
    if (!isWhole && (piece.replicas.every(isThere) || piece.replicas.some(hasStopped))) {
      this.rest = this.times.look
      const isSlow = this.time.now() - begun >= PATIENCE / 2
      this.rota.failed(piece, now, isSlow ? [] : refused)
    } else {
      const isHeld = isWhole && this.unclean.length > 0
      this.rota.ended(piece, { isWhole, isEqual: result.equal, isHeld }, now)
    }
  }

  private async ask(question: Question): Promise<RepairAnswer | undefined> {
    const { sight, answers, rpc } = this.parts
    if (this.closed) return undefined
    if (question.to === sight.self) return answers.said(question).catch(() => undefined)
    const address: Address | undefined = sight.addressOf(question.to)
    const body = questionBytes(question)
    if (address === undefined || body === undefined || !sight.isPresent(question.to))
      return undefined
    const bytes = await rpc.ask(address, REPAIR, body, { timeout: PATIENCE }).catch(() => undefined)
    return bytes && readRepairAnswer(bytes)
  }
}
