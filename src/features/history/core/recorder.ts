/**
 * Decides what enters the history. Every user with the role `read` sees it, so it takes only the events
 * and fields that are listed here: codes, names, durations and the public reasons of ring changes.
 */
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import type { Millis, MonotonicMillis, WallMillis } from '../../../base/machine.ts'
import {
  BROKEN_LINKS_METADATA_KEY,
  FINDINGS_METADATA_KEY,
  REQUESTS_METADATA_KEY,
} from '../../../base/metadata-keys.ts'
import type { ScheduleTimer } from '../../../base/timers.ts'
import { findRingMember } from '../../../cluster/record/record.ts'
import { PHI_CRASH_PROOF } from '../../../gossip/accusation.ts'
import type { HostId, Identity, InstanceId } from '../../../gossip/identity.ts'
import { decodeBrokenLinks } from '../../../gossip/probes/broken-links.ts'
import { isExpectedBack } from '../../../gossip/role.ts'
import { MAX_CLOCK_SKEW_MS } from '../../../gossip/table/cluster-clock.ts'
import { NO_MEMBER } from '../../../gossip/table/members.ts'
import type { Evidence } from '../../../gossip/view.ts'
import type { Node, NodeEvent } from '../../../node/node.ts'
import { decodeFindings } from '../../../reports/metadata/findings-metadata.ts'
import { wasStopPlanned } from '../../../reports/stability.ts'
import { ChangeWatch, MIN_WAIT_MS } from './change-watch.ts'
import { CORRECTION_EVENT } from './correction.ts'
import { TOPICS, type RecordedEntry, type Topic } from './entry.ts'
import { HistoryClock, type ClockReading } from './history-clock.ts'
import { findLostQuorums } from './lost-quorums.ts'
import { CATCH_UP_MS } from './observation.ts'
import { listReasonNodes, listStageTags } from './ring-stages.ts'

const MAX_DETAIL_CHARS = 400
const MAX_MENTIONS = 100
/** More than a member table holds. Some members are forgotten without an event. */
const MAX_MET_MEMBERS = 16_384
/** A shorter stall delays an epoch too little to matter. */
const MIN_ABSENCE_MS: Millis = 2000
/** Members that fail together cause one search for lost quorums. */
const CHECK_DELAY_MS: Millis = 250
/** The first entries of a run wait this long at most for a first peer, and then for more clocks. */
const CLOCK_WAIT_MS = { contact: 60_000, samples: 2000 }
const MAX_UNDATED_ENTRIES = 1000
/** The start of a run that dates its entries by a `HistoryClock` has this tag. */
const DATED_TAG = 'dated'

type EntryFields = Partial<Omit<RecordedEntry, 'time' | 'event'>>

export interface RecorderDeps {
  readonly node: Node
  readonly readClocks: () => ClockReading
  readonly after: ScheduleTimer
  readonly add: (topic: Topic, entry: RecordedEntry) => void
}

export class HistoryRecorder {
  private readonly deps: RecorderDeps
  private readonly node: Node
  private readonly clock: HistoryClock
  private readonly changes: ChangeWatch
  private readonly startedAt: MonotonicMillis
  /** The members that this run has seen, with the start of the silence of those that are down. */
  private readonly met = new BoundedMap<HostId, MonotonicMillis | null>(MAX_MET_MEMBERS)
  /** Bounded by `MAX_BROKEN_LINKS`. */
  private readonly brokenLinks = new Map<InstanceId, { member: Identity; since: Millis }>()
  private lostQuorums: ReadonlyMap<string, boolean> = new Map()
  private findingCodes: ReadonlySet<string> = new Set()
  /** The first entries, with monotonic times, until this node can tell whether its clock is right. */
  private undated: (readonly [Topic, RecordedEntry])[] | undefined = []
  private undatedUntil: MonotonicMillis
  private readyAt: WallMillis | undefined
  /** Whether 0.14.0 wrote all earlier entries. */
  private isPastOnWallClock = false
  private hasSeenRecord = false
  private regainedContactAt: MonotonicMillis
  private lastVote = { epoch: 0, at: 0 }
  private nextCheck: { readonly at: MonotonicMillis; readonly cancel: () => void } | undefined
  private areQuorumsStale = false
  private isStopping = false

  constructor(deps: RecorderDeps) {
    const reading = deps.readClocks()
    this.deps = deps
    this.node = deps.node
    this.clock = new HistoryClock(reading)
    this.changes = new ChangeWatch(deps.node, (event, fields) =>
      this.record('ring', event, { ...fields, hostId: '', name: '' }),
    )
    this.startedAt = reading.now
    this.regainedContactAt = reading.now
    this.undatedUntil = reading.now + CLOCK_WAIT_MS.contact
  }

  handleNodeEvent(event: NodeEvent): void {
    switch (event.kind) {
      case 'member.up':
      case 'member.down':
      case 'member.refuted':
      case 'member.left':
      case 'member.removed':
        if (event.member.hostId !== this.node.self) this.recordVerdict(event)
        break
      case 'member.facts':
        if (event.member.hostId === this.node.self) this.handleOwnMetadata(event.keys)
        break
      case 'node.stalled':
        if (event.millis >= MIN_ABSENCE_MS) this.regainedContactAt = this.now
        this.record('stalls', event.kind, { millis: event.millis })
        break
      case 'gossip.started':
        this.record('runs', 'agent.ready', { tags: [DATED_TAG] })
        break
      case 'self.reborn':
        this.record('runs', event.kind)
        break
      case 'self.banned':
        this.record('runs', event.kind, { detail: event.as })
        break
      case 'ring.proposed':
      case 'ring.voted':
        this.lastVote = { epoch: event.epoch, at: this.now }
        break
      case 'ring.changed':
        this.recordRingChange(event)
        break
      case 'ring.frozen':
      case 'ring.thawed':
        this.record('ring', event.kind, { hostId: '', name: '' })
        break
      case 'ring.withdrawn':
        this.record('ring', event.kind, { detail: event.code })
        break
      case 'ring.refused':
      case 'ring.muted':
      case 'ring.conflict':
      case 'ring.dissolved':
      case 'store.failed':
        this.record('findings', event.kind)
        break
      default:
    }
  }

  handleAgentEvent(
    event: string,
    { how, setting, value }: Readonly<Record<string, unknown>>,
  ): void {
    if (event === 'agent.configured' && typeof setting === 'string' && typeof value === 'string')
      this.record('findings', event, { detail: `${setting}=${value}` })
    if (event !== 'agent.stopping' || typeof how !== 'string') return
    this.isStopping = true
    this.record('runs', event, { detail: how })
    this.flush()
  }

  /**
   * Records that the previous run has no recorded stop, if so. An idle agent writes nothing, so all
   * that is known is a time at which it still ran.
   * @param runs the topic's entries in the order in which they were written
   */
  recordPreviousRun(runs: readonly RecordedEntry[]): void {
    this.isPastOnWallClock = runs.length > 0 && !runs.some(({ tags }) => tags?.includes(DATED_TAG))
    const last = runs.findLast(
      ({ event, time }) =>
        (event === 'agent.ready' && time !== this.readyAt) || event === 'agent.stopping',
    )
    if (last?.event !== 'agent.ready') return
    const seenAt = Math.max(last.time, this.node.previousRunSeenAt - MAX_CLOCK_SKEW_MS)
    this.record('runs', 'agent.unstopped', { millis: seenAt }, this.startedAt)
  }

  /** Dates the entries that still wait, and returns the time on their clock. Call it before a read. */
  flush(): WallMillis {
    this.undatedUntil = -Infinity
    return this.clock.at(this.updateClock())
  }

  /** How far the entries' clock is ahead of this agent's wall clock. */
  get clockCorrection(): Millis {
    return this.clock.correction
  }

  /** By default, an entry is about this node. */
  createEntry(time: number, event: string, fields: EntryFields = {}): RecordedEntry {
    const { node } = this
    const name = node.identityOf(node.self)?.name ?? ''
    return { time, event, hostId: node.self, name, detail: '', millis: 0, mentions: [], ...fields }
  }

  private get now(): MonotonicMillis {
    return this.deps.readClocks().now
  }

  private record(topic: Topic, event: string, fields: EntryFields = {}, at?: Millis): void {
    const now = this.updateClock()
    const { detail = '', mentions = [] } = fields
    const bounded = {
      ...fields,
      detail: detail.slice(0, MAX_DETAIL_CHARS).toWellFormed(),
      mentions: mentions.slice(0, MAX_MENTIONS),
    }
    this.add(topic, this.createEntry(at ?? now, event, bounded))
  }

  /** @param entry with a monotonic time. `agent.unstopped` has a time in place of its length. */
  private add(topic: Topic, entry: RecordedEntry): void {
    if (this.undated !== undefined) {
      this.undated.push([topic, entry])
      return this.scheduleCheck(CHECK_DELAY_MS)
    }
    const time = this.clock.at(entry.time)
    if (entry.event === 'agent.ready') this.readyAt = time
    const millis =
      entry.event === 'agent.unstopped' ? Math.max(0, time - entry.millis) : entry.millis
    this.deps.add(topic, { ...entry, time, millis })
  }

  /** Records a step of the wall clock since the last call. Checking on demand needs no timer. */
  private updateClock(): MonotonicMillis {
    const { node, clock, undated } = this
    const reading = this.deps.readClocks()
    const { now } = reading
    const offsets = node.listClockOffsets()
    const step = clock.update(reading, offsets)
    if (step !== undefined) {
      const fields = { millis: step.millis, detail: step.isCompensated ? 'compensated' : '' }
      this.add('runs', this.createEntry(now, 'clock.stepped', fields))
    }
    if (undated === undefined) return now
    const wait = clock.isUndisputed ? 0 : CLOCK_WAIT_MS.samples
    // One peer cannot show which of two clocks is wrong.
    if (node.running && node.knowsCluster && (clock.isUndisputed || offsets.length > 1))
      this.undatedUntil = Math.min(this.undatedUntil, now + wait)
    if (now < this.undatedUntil && undated.length < MAX_UNDATED_ENTRIES) return now
    this.undated = undefined
    if (this.isPastOnWallClock && clock.correction !== 0) {
      const mark = this.createEntry(this.startedAt, CORRECTION_EVENT)
      for (const topic of TOPICS) this.add(topic, mark)
    }
    for (const [topic, entry] of undated) this.add(topic, entry)
    return now
  }

  private scheduleCheck(delay: Millis): void {
    const at = this.now + delay
    if (at >= (this.nextCheck?.at ?? Infinity)) return
    this.nextCheck?.cancel()
    this.nextCheck = { at, cancel: this.deps.after(delay, () => this.check()) }
  }

  /** Looks for what no event reports. It repeats only while something is unsettled. */
  private check(): void {
    this.nextCheck = undefined
    if (this.isStopping) return
    const now = this.updateClock()
    if (this.areQuorumsStale && !this.node.isSearchingForPeers(now)) this.recordQuorums()
    if (this.changes.check(now) || this.areQuorumsStale) this.scheduleCheck(MIN_WAIT_MS)
    if (this.undated !== undefined) this.scheduleCheck(CHECK_DELAY_MS)
  }

  /** A starting agent learns the state of every member, most of which is no news. */
  private recordVerdict(event: NodeEvent & { readonly member: Identity }): void {
    const { node, met } = this
    const { hostId, name, generation } = event.member
    const { now } = this
    const silentSince = met.get(hostId)
    const wasMet = silentSince !== undefined
    const record = (fields?: EntryFields, topic: Topic = 'members'): void =>
      this.record(topic, event.kind, { hostId, name, ...fields })
    switch (event.kind) {
      case 'member.up':
        met.set(hostId, null)
        if (silentSince !== null) this.regainedContactAt = now
        if (wasMet || generation > (node.identityOf(node.self)?.generation ?? 0))
          record({ millis: now - (silentSince ?? now) })
        if (this.lostQuorums.size === 0) return
        break
      case 'member.down': {
        const evidence = node.evidence(hostId)
        const millis = wasMet ? measureSuspicion(evidence) : now - this.startedAt
        met.set(hostId, silentSince ?? now - millis)
        if (wasMet) record({ detail: findDownCause(evidence), millis })
        else if (isExpectedBack(event.member)) record({ detail: 'unmet', millis })
        break
      }
      case 'member.refuted':
        met.set(hostId, null)
        return record({ millis: measureSuspicion(node.evidence(hostId)) }, 'suspicions')
      default:
        met.delete(hostId)
        if (wasMet) record(event.kind === 'member.removed' ? { detail: event.as } : {})
    }
    this.checkRingSoon()
  }

  private checkRingSoon(): void {
    if (this.node.record === undefined) return
    this.areQuorumsStale = true
    this.scheduleCheck(CHECK_DELAY_MS)
  }

  private recordRingChange(event: Extract<NodeEvent, { kind: 'ring.changed' }>): void {
    const { epoch, why, reasons } = event
    const { now, lastVote, node } = this
    this.checkRingSoon()
    if (this.checkIsEarlierRecord()) return
    const hasJustVoted = lastVote.epoch === epoch && lastVote.at >= this.regainedContactAt
    const mayBeLate =
      now - this.regainedContactAt < CATCH_UP_MS || epoch !== node.record?.record.epoch
    const isCatchingUp = epoch > 1 && mayBeLate && !hasJustVoted
    this.record('ring', event.kind, {
      hostId: '',
      name: '',
      detail: `epoch ${epoch}${why.length === 0 ? '' : `: ${why.join('; ')}`}`,
      mentions: [...new Set(reasons.flatMap(listReasonNodes))],
      tags: [
        isCatchingUp ? 'late' : 'live',
        ...listStageTags(reasons),
        ...(this.changes.wasAskedByPolicy(epoch) ? ['policy'] : []),
      ],
    })
  }

  /** The first record that a new node receives may be months old. */
  private checkIsEarlierRecord(): boolean {
    if (this.hasSeenRecord) return false
    this.hasSeenRecord = true
    const { record, self } = this.node
    return record !== undefined && findRingMember(record.record, self) === undefined
  }

  private recordQuorums(): void {
    const { node, lostQuorums: before } = this
    const record = node.record?.record
    this.areQuorumsStale = false
    if (record === undefined) return
    const down = record.members.map(({ hostId }) => hostId).filter((id) => !node.isPresent(id))
    this.lostQuorums = findLostQuorums(record, new Set(down), node.identityOf(node.self)?.dc ?? '')
    for (const [detail, isAllKeys] of this.lostQuorums)
      if (!before.has(detail) || (isAllKeys && before.get(detail) === false))
        this.record('findings', 'quorum.lost', { detail, tags: isAllKeys ? ['all-keys'] : [] })
    for (const detail of before.keys())
      if (!this.lostQuorums.has(detail)) this.record('findings', 'quorum.regained', { detail })
  }

  private handleOwnMetadata(keys: readonly string[]): void {
    if (keys.includes(FINDINGS_METADATA_KEY)) this.recordFindings()
    if (keys.includes(BROKEN_LINKS_METADATA_KEY)) this.recordLinks()
    if (!keys.includes(REQUESTS_METADATA_KEY)) return
    this.changes.noteRequests(this.now)
    this.scheduleCheck(CHECK_DELAY_MS)
  }

  /** The finding `node.stalled` would repeat the stalls. */
  private recordFindings(): void {
    const before = this.findingCodes
    const value = this.node.getMemberMetadata(this.node.self, FINDINGS_METADATA_KEY)
    const codes = new Set(value && decodeFindings(value).map(({ code }) => code))
    codes.delete('node.stalled')
    this.findingCodes = codes
    for (const detail of codes.difference(before))
      this.record('findings', 'finding.started', { detail })
    for (const detail of before.difference(codes))
      this.record('findings', 'finding.ended', { detail })
  }

  private recordLinks(): void {
    const { node, brokenLinks, now } = this
    const broken = decodeBrokenLinks(node.getMemberMetadata(node.self, BROKEN_LINKS_METADATA_KEY))
    const mentions = [node.identityOf(node.self)?.name ?? '']
    const record = (event: string, { hostId, name }: Identity, millis = 0): void =>
      this.record('members', event, { hostId, name, millis, mentions })
    for (const [instance, { member, since }] of brokenLinks)
      if (!broken.includes(instance) && brokenLinks.delete(instance))
        record('link.healed', member, now - since)
    for (const instance of broken) {
      const index = node.table.indexOfInstance(instance)
      if (index === NO_MEMBER || brokenLinks.has(instance)) continue
      const member = node.table.identity(index)
      brokenLinks.set(instance, { member, since: now })
      record('link.broken', member)
    }
  }
}

/** Returns the length of the suspicion that the last piece of evidence has ended, or 0. */
function measureSuspicion(evidence: readonly Evidence[]): Millis {
  const earlier = evidence.slice(0, -1)
  const lastAlive = earlier.findLastIndex(({ kind }) => kind === 'up' || kind === 'refuted')
  const first = earlier.slice(lastAlive + 1).find(({ kind }) => kind === 'suspect')
  return first === undefined ? 0 : (evidence.at(-1)?.time ?? first.time) - first.time
}

function findDownCause(evidence: readonly Evidence[]): 'stop' | 'crash' | 'silence' {
  if (wasStopPlanned(evidence)) return 'stop'
  const lastAlive = evidence.findLastIndex(({ kind }) => kind === 'up' || kind === 'refuted')
  const hasCrashed = evidence.slice(lastAlive + 1).some(({ phi }) => phi === PHI_CRASH_PROOF)
  return hasCrashed ? 'crash' : 'silence'
}
