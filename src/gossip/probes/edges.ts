/**
 * Assigns K observers to every member, as in Rapid. Members are arranged on K hash rings, and each
 * node monitors its successor on each ring (its subjects). Acks from a monitored peer are the
 * heartbeats for phi accrual. A ring position is a salted hash, so finding the successors takes one
 * pass over the table and no extra memory.
 */
import { at, known } from '../../base/assert.js'
import { NEVER, type Millis } from '../../base/machine.js'
import { scramble, type Random } from '../../base/random.js'
import { SELF, NO_ROW, type Members, type RowNumber } from '../table/members.js'
import { Accrual, deviationsFor, type PhiSettings } from './phi.js'
import { NOBODY, type Tag } from '../identity.js'

interface EdgeSettings extends PhiSettings {
  readonly edges: number
  readonly edgesThin: number
  readonly edgePeriod: Millis
}

/** Monitored peers are reselected this long after a membership change. */
const CHOOSE_WAIT: Millis = 200

/**
 * A heartbeat probe may be early or late by this fraction of its period, so that it can coincide
 * with a regular probe. Waking an idle process costs more than the work itself.
 */
const SLACK = 1 / 12

interface Edge {
  readonly row: RowNumber
  readonly tag: Tag
  readonly accrual: Accrual
  /** When the next heartbeat probe is due. */
  nextAt: Millis
  /** Whether any heartbeat probe has been acked. */
  answered: boolean
}

/** A monitored peer whose phi has reached the threshold. */
interface Silence {
  readonly row: RowNumber
  readonly phi: number
  /** When its heartbeat was expected. */
  readonly since: Millis
}

const NOTHING: readonly Silence[] = []

export class Edges {
  private readonly settings: EdgeSettings
  private readonly members: Members
  private readonly random: Random
  /** Distinct peers; bounded by the number of hash rings. */
  private edges: Edge[] = []
  private chooseAt: Millis = 0
  /** This node's instance ID at the last selection. */
  private chosenBy: Tag = NOBODY
  /**
   * The distance to the successor on each ring at the last selection; bounded by the number of
   * rings.
   */
  private least: readonly number[] = []
  /** When the earliest heartbeat probe is due, including slack. */
  private earliest: Millis = NEVER
  /** No peer's phi can reach the threshold before this time. */
  private quietUntil: Millis = -Infinity
  /**
   * When the next peer's phi will reach the threshold if no heartbeat arrives. Excludes peers that
   * have already reached it.
   */
  private loudNext: Millis = NEVER
  /** The most recently used phi threshold, and the equivalent number of standard deviations. */
  private threshold = 0
  private deviations = 0

  constructor(settings: EdgeSettings, members: Members, random: Random) {
    this.settings = settings
    this.members = members
    this.random = random
  }

  /**
   * Called when a member joins, leaves or restarts. Schedules a reselection only if the monitored
   * peers may change; a burst of changes causes one reselection.
   */
  changed(row: RowNumber, now: Millis): void {
    if (this.chooseAt === NEVER && this.concerns(row)) this.chooseAgain(now)
  }

  chooseAgain(now: Millis): void {
    this.chooseAt = Math.min(this.chooseAt, now + CHOOSE_WAIT)
  }

  /**
   * Stops monitoring a member that is dropped from the table, which may happen before the next
   * reselection.
   */
  forget(row: RowNumber): void {
    if (!this.observes(row)) return
    this.edges = this.edges.filter((edge) => edge.row !== row)
    this.plan()
  }

  of(row: RowNumber): Accrual | undefined {
    return this.edgeOf(row)?.accrual
  }

  /**
   * The monitored peers. The array identity stays the same until they are reselected or dropped.
   */
  get subjects(): readonly { readonly row: RowNumber; readonly tag: Tag }[] {
    return this.edges
  }

  observes(row: RowNumber): boolean {
    return this.edgeOf(row) !== undefined
  }

  /**
   * Returns the peers whose heartbeat probe is due. During a regular probe round, includes those
   * that are due within the slack.
   */
  take(now: Millis, round: boolean): RowNumber[] {
    if (this.chooseAt <= now) this.choose(now)
    const due: RowNumber[] = []
    for (const edge of this.edges) {
      // Use the same sum as `wakeAt`. With different rounding a probe could be due forever without
      // being sent.
      if ((round ? edge.nextAt - this.slack : edge.nextAt + this.slack) > now) continue
      edge.nextAt = now + this.settings.edgePeriod
      due.push(edge.row)
    }
    if (due.length > 0) this.plan()
    return due
  }

  /** Records the ack of a heartbeat probe. */
  arrive(row: RowNumber, now: Millis): void {
    const edge = this.edgeOf(row)
    if (edge === undefined) return
    if (edge.answered) edge.accrual.arrive(now)
    else edge.accrual.begin(now)
    edge.answered = true
    // The interval statistics changed, so the threshold may now be reached earlier.
    this.quietUntil = Math.min(this.quietUntil, this.loudAt(edge.accrual))
    this.listen(now)
  }

  /**
   * Returns the peers whose phi has reached the threshold. Skips peers that restarted since the
   * last selection, because the old instance's silence is no evidence against the new one.
   */
  silent(now: Millis, threshold: number): readonly Silence[] {
    if (now < this.quietUntil && threshold === this.threshold) return NOTHING
    if (threshold !== this.threshold) this.deviations = deviationsFor(threshold)
    this.threshold = threshold
    this.quietUntil = Math.min(...this.edges.map(({ accrual }) => this.loudAt(accrual)))
    this.listen(now)
    return this.edges.flatMap(({ row, tag, accrual }) => {
      if (tag !== this.members.tag(row)) return []
      const phi = accrual.phi(now)
      return phi >= threshold ? [{ row, phi, since: accrual.expectedAt }] : []
    })
  }

  /** Restarts a peer's silence, because this node was unable to receive its heartbeats. */
  forgive(row: RowNumber, now: Millis): void {
    this.of(row)?.touch(now)
    this.listen(now)
  }

  shift(by: Millis): void {
    for (const edge of this.edges) {
      edge.accrual.shift(by)
      edge.nextAt += by
    }
    this.loudNext += by
    this.plan()
  }

  get wakeAt(): Millis {
    return Math.min(this.chooseAt, this.earliest, this.loudNext)
  }

  /** Schedules a wake-up for the time at which the next peer would reach the phi threshold. */
  private listen(now: Millis): void {
    this.loudNext = NEVER
    if (this.threshold === 0) return
    for (const { accrual } of this.edges) {
      const loud = accrual.reaches(this.deviations)
      if (loud > now) this.loudNext = Math.min(this.loudNext, loud)
    }
  }

  private plan(): void {
    this.earliest = NEVER
    for (const edge of this.edges) this.earliest = Math.min(this.earliest, edge.nextAt + this.slack)
  }

  /** Just before phi can reach the threshold. The 1 ms margin covers rounding errors. */
  private loudAt(accrual: Accrual): Millis {
    return accrual.reaches(this.deviations) - 1
  }

  private get slack(): Millis {
    return this.settings.edgePeriod * SLACK
  }

  /**
   * Reselects the monitored peers. Existing peers keep their history, and the first probes of new
   * ones are spread over one period.
   */
  private choose(now: Millis): void {
    this.chooseAt = NEVER
    const before = this.edges
    const period = this.settings.edgePeriod
    const { rows, least } = neighbours(this.members, SELF, this.orders(), following)
    this.chosenBy = this.members.ownTag
    this.least = least
    this.edges = rows.map((row) => {
      const tag = this.members.tag(row)
      const kept = before.find((edge) => edge.tag === tag)
      if (kept !== undefined) return kept
      const accrual = new Accrual(this.settings, period, now, SLACK)
      return { row, tag, accrual, nextAt: now + this.random.between(0, period), answered: false }
    })
    this.quietUntil = -Infinity
    this.plan()
  }

  /** A plain loop, because this runs for every ack. */
  private edgeOf(row: RowNumber): Edge | undefined {
    for (const edge of this.edges) if (edge.row === row) return edge
    return undefined
  }

  private concerns(row: RowNumber): boolean {
    const { members, least } = this
    if (this.observes(row)) return true
    if (least.length !== this.orders() || this.chosenBy !== members.ownTag) return true
    if (!members.isPresent(row)) return false
    const tag = members.tag(row)
    const far = (order: number): number => following(place(this.chosenBy, order), place(tag, order))
    return least.some((nearest, order) => far(order) < nearest)
  }

  private orders(): number {
    return ordersFor(this.settings, this.members.present)
  }

  observersOf(row: RowNumber): RowNumber[] {
    return observersOf(this.members, row, this.orders())
  }

  /** The observers of each present member. */
  observers(): ReadonlyMap<RowNumber, readonly RowNumber[]> {
    return allObservers(this.members, this.orders())
  }
}

/**
 * The number of hash rings, and thus of observers per member, for a given number of present
 * members.
 */
export function ordersFor(settings: EdgeSettings, present: number): number {
  if (present < settings.edgesThin) return settings.edges
  return Math.max(Math.min(settings.edges, 1), settings.edges - 1)
}

/** The distinct successors of a member on the hash rings: the peers that it monitors. */
export function subjectsOf(members: Members, row: RowNumber, orders: number): RowNumber[] {
  return neighbours(members, row, orders, following).rows
}

/** The distinct predecessors of a member on the hash rings: the peers that monitor it. */
export function observersOf(members: Members, row: RowNumber, orders: number): RowNumber[] {
  return neighbours(members, row, orders, preceding).rows
}

/**
 * Computes the observers of every present member. One sort per ring is faster than one table scan
 * per member.
 */
export function allObservers(
  members: Members,
  orders: number,
): ReadonlyMap<RowNumber, readonly RowNumber[]> {
  const present = presentBut(members, NO_ROW)
  if (present.length - 1 <= orders)
    return new Map(present.map((row) => [row, presentBut(members, row)]))
  const found = new Map(present.map((row): [RowNumber, RowNumber[]] => [row, []]))
  for (let order = 0; order < orders; order++) {
    const places = present.map((row) => ({ row, at: place(members.tag(row), order) }))
    places.sort((one, other) => one.at - other.at)
    let before = at(places, places.length - 1).row
    for (const { row } of places) {
      const observers = known(found.get(row), 'a present member')
      if (!observers.includes(before)) observers.push(before)
      before = row
    }
  }
  return found
}

type Distance = (from: number, to: number) => number

function following(from: number, to: number): number {
  return (to - from) >>> 0
}

function preceding(from: number, to: number): number {
  return (from - to) >>> 0
}

function neighbours(
  members: Members,
  row: RowNumber,
  orders: number,
  distance: Distance,
): { readonly rows: RowNumber[]; readonly least: readonly number[] } {
  if (members.present - 1 <= orders) return { rows: presentBut(members, row), least: [] }
  const nearest = Array.from({ length: orders }, () => NO_ROW)
  const least = Array.from({ length: orders }, () => Infinity)
  const own = Array.from({ length: orders }, (_, order) => place(members.tag(row), order))
  for (let other = 0; other < members.end; other++) {
    if (other === row || !members.isPresent(other)) continue
    const tag = members.tag(other)
    for (let order = 0; order < orders; order++) {
      const far = distance(at(own, order), place(tag, order))
      if (far >= at(least, order)) continue
      least[order] = far
      nearest[order] = other
    }
  }
  return { rows: [...new Set(nearest)].filter((found) => found !== NO_ROW), least }
}

/** All other present members. In a very small cluster every member monitors all of these. */
function presentBut(members: Members, row: RowNumber): RowNumber[] {
  const others: RowNumber[] = []
  for (let other = 0; other < members.end; other++) {
    if (other !== row && members.isPresent(other)) others.push(other)
  }
  return others
}

/**
 * An instance's position on a hash ring. Collisions are very rare; observer and subject then both
 * prefer the lower member index.
 */
function place(tag: Tag, order: number): number {
  return scramble(scramble(tag % 4294967296, order + 1), Math.floor(tag / 4294967296))
}
