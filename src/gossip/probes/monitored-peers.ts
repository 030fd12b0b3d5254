/**
 * Assigns K observers to every member, as in Rapid. Members are arranged on K hash rings, and each
 * node monitors its successor on each ring (its subjects). Acks from a monitored peer are the
 * heartbeats for phi accrual. A ring position is a salted hash, so finding the successors takes one
 * pass over the table and no extra memory.
 *
 * Application hosts could be all the observers of a fixed member, and vanish together. So where there
 * are any, fixed members also monitor their successors on the same rings without those hosts.
 */
import { at, assertDefined } from '../../base/assert.ts'
import { NEVER, type Millis } from '../../base/machine.ts'
import { scramble, type Random } from '../../base/random.ts'
import { SELF, NO_MEMBER, type MemberTable, type MemberIndex } from '../table/members.ts'
import { PhiAccrual, deviationsForPhi, type PhiSettings } from './phi.ts'
import { NO_INSTANCE, type InstanceId } from '../identity.ts'

interface MonitorSettings extends PhiSettings {
  /** The number of hash rings, K. */
  readonly monitoredPeers: number
  /** From this many members on, there is one hash ring fewer. */
  readonly largeClusterSize: number
  /** The interval between heartbeat probes of one peer. */
  readonly monitorPeriod: Millis
}

/** Monitored peers are reselected this long after a membership change. */
const RESELECT_DELAY_MS: Millis = 200

/**
 * A heartbeat probe may be early or late by this fraction of its period, so that it can coincide
 * with a regular probe. Waking an idle process costs more than the work itself.
 */
const PROBE_SLACK_FRACTION = 1 / 12

interface MonitoredPeer {
  readonly index: MemberIndex
  readonly instanceId: InstanceId
  readonly accrual: PhiAccrual
  /** When the next heartbeat probe is due. */
  nextProbeAt: Millis
  /** Whether any heartbeat probe has been acked. */
  hasHeartbeat: boolean
}

/** A monitored peer whose phi has reached the threshold. */
interface SilentPeer {
  readonly index: MemberIndex
  readonly phi: number
  /** When its heartbeat was expected. */
  readonly since: Millis
}

/** The nearest members on the hash rings. */
export interface RingNeighbours {
  /** Distinct members. */
  readonly neighbours: readonly MemberIndex[]
  /** The distance to the nearest member on each ring. */
  readonly distances: readonly number[]
}

const NO_SILENT_PEERS: readonly SilentPeer[] = []

export class MonitoredPeers {
  /**
   * The successors at one revision of the table, if they are known without a scan. Only a
   * simulation sets this, while it preloads the table.
   */
  presetSuccessors: (RingNeighbours & { readonly revision: number }) | undefined
  private readonly settings: MonitorSettings
  private readonly members: MemberTable
  private readonly random: Random
  /** Distinct peers; bounded by twice the number of hash rings. */
  private peers: MonitoredPeer[] = []
  private reselectAt: Millis = 0
  /** This node's instance ID at the last selection. */
  private selectedForInstance: InstanceId = NO_INSTANCE
  /**
   * The distance to the successor on each ring at the last selection; bounded by the number of
   * rings.
   */
  private nearestDistances: readonly number[] = []
  /** When the earliest heartbeat probe is due, including slack. */
  private nextProbeAt: Millis = NEVER
  /** No peer's phi can reach the threshold before this time. */
  private belowThresholdUntil: Millis = -Infinity
  /**
   * When the next peer's phi will reach the threshold if no heartbeat arrives. Excludes peers that
   * have already reached it.
   */
  private nextThresholdAt: Millis = NEVER
  /** The most recently used phi threshold, and the equivalent number of standard deviations. */
  private threshold = 0
  private deviations = 0

  constructor(settings: MonitorSettings, members: MemberTable, random: Random) {
    this.settings = settings
    this.members = members
    this.random = random
  }

  /**
   * Called when a member joins, leaves or restarts. Schedules a reselection only if the monitored
   * peers may change; a burst of changes causes one reselection.
   */
  handleMemberChange(index: MemberIndex, now: Millis): void {
    if (this.reselectAt === NEVER && this.affectsSelection(index)) this.scheduleReselection(now)
  }

  /** Checks the peers again at once, because their heartbeats are now overdue at other times. */
  handleSettingsChange(now: Millis): void {
    this.belowThresholdUntil = -Infinity
    // Otherwise `checkSilentPeers` is not in use, and nothing would end that deadline.
    if (this.threshold !== 0) this.nextThresholdAt = now
  }

  scheduleReselection(now: Millis): void {
    this.reselectAt = Math.min(this.reselectAt, now + RESELECT_DELAY_MS)
  }

  /**
   * Stops monitoring a member that is dropped from the table, which may happen before the next
   * reselection.
   */
  forget(index: MemberIndex): void {
    if (!this.isMonitored(index)) return
    this.peers = this.peers.filter((peer) => peer.index !== index)
    this.updateNextProbe()
  }

  getAccrual(index: MemberIndex): PhiAccrual | undefined {
    return this.findPeer(index)?.accrual
  }

  /**
   * The monitored peers. The array identity stays the same until they are reselected or dropped.
   */
  get subjects(): readonly { readonly index: MemberIndex; readonly instanceId: InstanceId }[] {
    return this.peers
  }

  isMonitored(index: MemberIndex): boolean {
    return this.findPeer(index) !== undefined
  }

  /**
   * Returns the peers whose heartbeat probe is due. During a regular probe round, includes those
   * that are due within the slack.
   */
  takeDueProbes(now: Millis, isProbeRound: boolean): MemberIndex[] {
    if (this.reselectAt <= now) this.selectPeers(now)
    const due: MemberIndex[] = []
    for (const peer of this.peers) {
      // Use the same sum as `wakeAt`. With different rounding a probe could be due forever without
      // being sent.
      if ((isProbeRound ? peer.nextProbeAt - this.slack : peer.nextProbeAt + this.slack) > now)
        continue
      peer.nextProbeAt = now + this.settings.monitorPeriod
      due.push(peer.index)
    }
    if (due.length > 0) this.updateNextProbe()
    return due
  }

  /** Records the ack of a heartbeat probe. */
  recordHeartbeat(index: MemberIndex, now: Millis): void {
    const peer = this.findPeer(index)
    if (peer === undefined) return
    if (peer.hasHeartbeat) peer.accrual.recordHeartbeat(now)
    else peer.accrual.recordFirstHeartbeat(now)
    peer.hasHeartbeat = true
    // The interval statistics changed, so the threshold may now be reached earlier.
    this.belowThresholdUntil = Math.min(
      this.belowThresholdUntil,
      this.earliestThresholdTime(peer.accrual),
    )
    this.scheduleThresholdCheck(now)
  }

  /**
   * Returns the peers whose phi has reached the threshold. Skips peers that restarted since the
   * last selection, because the old instance's silence is no evidence against the new one.
   */
  checkSilentPeers(now: Millis, threshold: number): readonly SilentPeer[] {
    if (now < this.belowThresholdUntil && threshold === this.threshold) return NO_SILENT_PEERS
    if (threshold !== this.threshold) this.deviations = deviationsForPhi(threshold)
    this.threshold = threshold
    this.belowThresholdUntil = Math.min(
      ...this.peers.map(({ accrual }) => this.earliestThresholdTime(accrual)),
    )
    this.scheduleThresholdCheck(now)
    return this.peers.flatMap(({ index, instanceId, accrual }) => {
      if (instanceId !== this.members.instanceId(index)) return []
      const phi = accrual.phi(now)
      return phi >= threshold ? [{ index, phi, since: accrual.expectedAt }] : []
    })
  }

  /** Restarts a peer's silence, because this node was unable to receive its heartbeats. */
  resetSilence(index: MemberIndex, now: Millis): void {
    this.getAccrual(index)?.resetSilence(now)
    this.scheduleThresholdCheck(now)
  }

  compensateForPause(duration: Millis): void {
    for (const peer of this.peers) {
      peer.accrual.compensateForPause(duration)
      peer.nextProbeAt += duration
    }
    this.nextThresholdAt += duration
    this.updateNextProbe()
  }

  get wakeAt(): Millis {
    return Math.min(this.reselectAt, this.nextProbeAt, this.nextThresholdAt)
  }

  /** Schedules a wake-up for the time at which the next peer would reach the phi threshold. */
  private scheduleThresholdCheck(now: Millis): void {
    this.nextThresholdAt = NEVER
    if (this.threshold === 0) return
    for (const { accrual } of this.peers) {
      const thresholdAt = accrual.thresholdTime(this.deviations)
      if (thresholdAt > now) this.nextThresholdAt = Math.min(this.nextThresholdAt, thresholdAt)
    }
  }

  private updateNextProbe(): void {
    this.nextProbeAt = NEVER
    for (const peer of this.peers)
      this.nextProbeAt = Math.min(this.nextProbeAt, peer.nextProbeAt + this.slack)
  }

  /** Just before phi can reach the threshold. The 1 ms margin covers rounding errors. */
  private earliestThresholdTime(accrual: PhiAccrual): Millis {
    return accrual.thresholdTime(this.deviations) - 1
  }

  private get slack(): Millis {
    return this.settings.monitorPeriod * PROBE_SLACK_FRACTION
  }

  /**
   * Reselects the monitored peers. Existing peers keep their history, and the first probes of new
   * ones are spread over one period.
   */
  private selectPeers(now: Millis): void {
    this.reselectAt = NEVER
    const previous = this.peers
    const period = this.settings.monitorPeriod
    const { neighbours, distances } =
      this.presetSuccessors?.revision === this.members.revision
        ? this.presetSuccessors
        : findNeighbours(this.members, SELF, this.ringCount(), clockwiseDistance)
    this.presetSuccessors = undefined
    this.selectedForInstance = this.members.ownInstanceId
    this.nearestDistances = distances
    this.peers = neighbours.map((index) => {
      const instanceId = this.members.instanceId(index)
      const existing = previous.find((peer) => peer.instanceId === instanceId)
      if (existing !== undefined) return existing
      const accrual = new PhiAccrual(this.settings, period, now, PROBE_SLACK_FRACTION)
      return {
        index,
        instanceId,
        accrual,
        nextProbeAt: now + this.random.between(0, period),
        hasHeartbeat: false,
      }
    })
    this.belowThresholdUntil = -Infinity
    this.updateNextProbe()
  }

  /** A plain loop, because this runs for every ack. */
  private findPeer(index: MemberIndex): MonitoredPeer | undefined {
    for (const peer of this.peers) if (peer.index === index) return peer
    return undefined
  }

  private affectsSelection(index: MemberIndex): boolean {
    const { members, nearestDistances } = this
    if (this.isMonitored(index)) return true
    if (members.reliesOnFixedFor(index)) return true
    if (
      nearestDistances.length !== this.ringCount() ||
      this.selectedForInstance !== members.ownInstanceId
    )
      return true
    if (!members.isPresent(index)) return false
    const instanceId = members.instanceId(index)
    const gap = (ring: number): number =>
      clockwiseDistance(
        ringPosition(this.selectedForInstance, ring),
        ringPosition(instanceId, ring),
      )
    return nearestDistances.some((nearest, ring) => gap(ring) < nearest)
  }

  ringCount(): number {
    return countHashRings(this.settings, this.members.present)
  }

  findObservers(index: MemberIndex): MemberIndex[] {
    return findObservers(this.members, index, this.ringCount())
  }

  /** The observers of each present member. */
  findAllObservers(): ReadonlyMap<MemberIndex, readonly MemberIndex[]> {
    return findAllObservers(this.members, this.ringCount())
  }
}

/**
 * The number of hash rings, and thus of observers per member, for a given number of present
 * members.
 */
export function countHashRings(settings: MonitorSettings, present: number): number {
  if (present < settings.largeClusterSize) return settings.monitoredPeers
  return Math.max(Math.min(settings.monitoredPeers, 1), settings.monitoredPeers - 1)
}

/** The distinct successors of a member on the hash rings: the peers that it monitors. */
export function findSubjects(
  members: MemberTable,
  index: MemberIndex,
  ringCount: number,
): MemberIndex[] {
  return findNeighbours(members, index, ringCount, clockwiseDistance).neighbours
}

/** The distinct predecessors of a member on the hash rings: the peers that monitor it. */
export function findObservers(
  members: MemberTable,
  index: MemberIndex,
  ringCount: number,
): MemberIndex[] {
  return findNeighbours(members, index, ringCount, counterclockwiseDistance).neighbours
}

/**
 * Computes the observers of every present member. One sort per ring is faster than one table scan
 * per member.
 */
export function findAllObservers(
  members: MemberTable,
  ringCount: number,
): ReadonlyMap<MemberIndex, readonly MemberIndex[]> {
  const present = listPresentExcept(members, NO_MEMBER)
  const all = findObserversAmong(members, present, ringCount)
  if (members.presentUnfixed === 0) return all
  const fixed = present.filter((index) => members.isFixed(index))
  for (const [index, observers] of findObserversAmong(members, fixed, ringCount))
    all.set(index, [...new Set([...(all.get(index) ?? []), ...observers])])
  return all
}

function findObserversAmong(
  members: MemberTable,
  present: readonly MemberIndex[],
  ringCount: number,
): Map<MemberIndex, MemberIndex[]> {
  if (present.length - 1 <= ringCount)
    return new Map(present.map((index) => [index, present.filter((other) => other !== index)]))
  const observersByMember = new Map(
    present.map((index): [MemberIndex, MemberIndex[]] => [index, []]),
  )
  for (let ring = 0; ring < ringCount; ring++) {
    const positions = present.map((index) => ({
      index,
      at: ringPosition(members.instanceId(index), ring),
    }))
    positions.sort((one, other) => one.at - other.at)
    let previous = at(positions, positions.length - 1).index
    for (const { index } of positions) {
      const observers = assertDefined(observersByMember.get(index), 'a present member')
      if (!observers.includes(previous)) observers.push(previous)
      previous = index
    }
  }
  return observersByMember
}

type Distance = (from: number, to: number) => number

export function clockwiseDistance(from: number, to: number): number {
  return (to - from) >>> 0
}

function counterclockwiseDistance(from: number, to: number): number {
  return (from - to) >>> 0
}

function findNeighbours(
  members: MemberTable,
  index: MemberIndex,
  ringCount: number,
  distance: Distance,
): RingNeighbours & { readonly neighbours: MemberIndex[] } {
  const all = scanRings(members, index, ringCount, distance, false)
  if (members.presentUnfixed === 0 || !members.isFixed(index)) return all
  const fixed = scanRings(members, index, ringCount, distance, true)
  return { ...all, neighbours: [...new Set([...all.neighbours, ...fixed.neighbours])] }
}

function scanRings(
  members: MemberTable,
  index: MemberIndex,
  ringCount: number,
  distance: Distance,
  isFixedOnly: boolean,
): RingNeighbours & { readonly neighbours: MemberIndex[] } {
  const counts = (other: MemberIndex): boolean => !isFixedOnly || members.isFixed(other)
  if (members.present - (isFixedOnly ? members.presentUnfixed : 0) - 1 <= ringCount)
    return { neighbours: listPresentExcept(members, index).filter(counts), distances: [] }
  const nearest = Array.from({ length: ringCount }, () => NO_MEMBER)
  const distances = Array.from({ length: ringCount }, () => Infinity)
  const ownPositions = Array.from({ length: ringCount }, (_, ring) =>
    ringPosition(members.instanceId(index), ring),
  )
  for (let other = 0; other < members.end; other++) {
    if (other === index || !members.isPresent(other) || !counts(other)) continue
    const instanceId = members.instanceId(other)
    for (let ring = 0; ring < ringCount; ring++) {
      const gap = distance(at(ownPositions, ring), ringPosition(instanceId, ring))
      if (gap >= at(distances, ring)) continue
      distances[ring] = gap
      nearest[ring] = other
    }
  }
  return { neighbours: [...new Set(nearest)].filter((other) => other !== NO_MEMBER), distances }
}

/** All other present members. In a very small cluster every member monitors all of these. */
function listPresentExcept(members: MemberTable, index: MemberIndex): MemberIndex[] {
  const others: MemberIndex[] = []
  for (let other = 0; other < members.end; other++) {
    if (other !== index && members.isPresent(other)) others.push(other)
  }
  return others
}

/**
 * An instance's position on a hash ring. Collisions are very rare; observer and subject then both
 * prefer the lower member index.
 */
export function ringPosition(instanceId: InstanceId, ring: number): number {
  return scramble(scramble(instanceId | 0, ring + 1), Math.floor(instanceId / 4294967296))
}
