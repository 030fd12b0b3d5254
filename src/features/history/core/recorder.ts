/**
 * Decides what enters the history. Every user with the role `read` sees it, so it takes only the events
 * and fields that are listed here: codes, names, durations and the public reasons of ring changes.
 */
import type { EmittedEvent } from '../../../agent/events/event-types.ts'
import type { Host } from '../../../agent/feature.ts'
import { readBothClocks } from '../../../agent/system/clock.ts'
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import type { Millis } from '../../../base/machine.ts'
import { FINDINGS_METADATA_KEY } from '../../../base/metadata-keys.ts'
import type { PlanReason } from '../../../cluster/record/reason.ts'
import { findRingMember } from '../../../cluster/record/record.ts'
import { PHI_CRASH_PROOF } from '../../../gossip/accusation.ts'
import type { HostId, Identity } from '../../../gossip/identity.ts'
import { isExpectedBack } from '../../../gossip/role.ts'
import type { Evidence } from '../../../gossip/view.ts'
import type { NodeEvent } from '../../../node/node.ts'
import { decodeFindings } from '../../../reports/metadata/findings-metadata.ts'
import { wasStopPlanned } from '../../../reports/stability.ts'
import type { RecordedEntry, Topic } from './entry.ts'

/** A smaller change of the wall clock hardly disorders a timeline. */
const MIN_CLOCK_STEP_MS: Millis = 1000
const MAX_REASON_CHARS = 400
const MAX_MENTIONS = 100
/** More than a member table holds. Some members are forgotten without an event. */
const MAX_MET_MEMBERS = 16_384

type EntryFields = Partial<Omit<RecordedEntry, 'time' | 'event'>>

export class HistoryRecorder {
  private readonly host: Pick<Host, 'node' | 'clock'>
  private readonly add: (topic: Topic, entry: RecordedEntry) => void
  /** The members that this run has seen up or down. */
  private readonly met = new BoundedMap<HostId, true>(MAX_MET_MEMBERS)
  private hasSeenRecord = false
  private findingCodes: ReadonlySet<string> = new Set()
  /** The wall clock minus the monotonic clock, at the last check. */
  private clockOffset: Millis

  constructor(host: HistoryRecorder['host'], add: HistoryRecorder['add']) {
    this.host = host
    this.add = add
    const { wall, now } = readBothClocks(host.clock)
    this.clockOffset = wall - now
  }

  handleNodeEvent(event: NodeEvent): void {
    switch (event.kind) {
      case 'member.up':
      case 'member.down':
      case 'member.refuted':
      case 'member.left':
      case 'member.removed':
        if (event.member.hostId !== this.host.node.self) this.recordVerdict(event)
        break
      case 'member.facts':
        if (
          event.member.hostId === this.host.node.self &&
          event.keys.includes(FINDINGS_METADATA_KEY)
        )
          this.recordFindings()
        break
      case 'node.stalled':
        this.record('stalls', event.kind, { millis: event.millis })
        break
      case 'gossip.started':
        this.record('runs', 'agent.ready')
        break
      case 'self.reborn':
        this.record('runs', event.kind)
        break
      case 'self.banned':
        this.record('runs', event.kind, { detail: event.as })
        break
      case 'ring.changed': {
        if (this.checkIsEarlierRecord()) break
        const why = event.why.join('; ').slice(0, MAX_REASON_CHARS).toWellFormed()
        const mentions = [...new Set(event.reasons.flatMap(listNodes))].slice(0, MAX_MENTIONS)
        const detail = `epoch ${event.epoch}${why === '' ? '' : `: ${why}`}`
        this.record('ring', event.kind, { hostId: '', name: '', detail, mentions })
        break
      }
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

  handleAgentEvent({ event, details: { how, setting, value } }: EmittedEvent): void {
    if (event === 'agent.configured' && typeof setting === 'string' && typeof value === 'string')
      this.record('findings', event, { detail: `${setting}=${value}` })
    if (event === 'agent.stopping' && typeof how === 'string')
      this.record('runs', event, { detail: how })
  }

  /** Records a step of the wall clock since the last check. Checking on demand needs no timer. */
  checkClock(): void {
    const { wall, now } = readBothClocks(this.host.clock)
    const step = wall - now - this.clockOffset
    this.clockOffset = wall - now
    if (Math.abs(step) >= MIN_CLOCK_STEP_MS)
      this.add('runs', this.createEntry(wall, 'clock.stepped', { millis: step }))
  }

  /** By default, an entry is about this node. */
  createEntry(time: number, event: string, fields: EntryFields = {}): RecordedEntry {
    const { node } = this.host
    const name = node.identityOf(node.self)?.name ?? ''
    return { time, event, hostId: node.self, name, detail: '', millis: 0, mentions: [], ...fields }
  }

  private record(topic: Topic, event: string, fields?: EntryFields): void {
    this.checkClock()
    this.add(topic, this.createEntry(this.host.clock.wall(), event, fields))
  }

  /** A starting agent learns the state of every member, most of which is no news. */
  private recordVerdict(event: NodeEvent & { readonly member: Identity }): void {
    const { node, clock } = this.host
    const { hostId, name, generation } = event.member
    const wasMet = this.met.has(hostId)
    const record = (fields?: EntryFields, topic: Topic = 'members'): void =>
      this.record(topic, event.kind, { hostId, name, ...fields })
    this.met.set(hostId, true)
    switch (event.kind) {
      case 'member.up':
        if (wasMet || generation > (node.identityOf(node.self)?.generation ?? 0)) record()
        break
      case 'member.down':
        if (wasMet) record({ detail: findDownCause(node.evidence(hostId)) })
        else if (isExpectedBack(event.member)) record({ detail: 'unmet' })
        break
      case 'member.refuted': {
        const suspicion = node.evidence(hostId).findLast(({ kind }) => kind === 'suspect')
        record({ millis: suspicion ? Math.max(0, clock.wall() - suspicion.time) : 0 }, 'suspicions')
        break
      }
      default:
        this.met.delete(hostId)
        if (wasMet) record(event.kind === 'member.removed' ? { detail: event.as } : {})
    }
  }

  /** The first record that a new node receives may be months old. */
  private checkIsEarlierRecord(): boolean {
    if (this.hasSeenRecord) return false
    this.hasSeenRecord = true
    const { record, self } = this.host.node
    return record !== undefined && findRingMember(record.record, self) === undefined
  }

  private recordFindings(): void {
    const before = this.findingCodes
    const value = this.readOwnFindings()
    const codes = new Set(value && decodeFindings(value).map(({ code }) => code))
    this.findingCodes = codes
    for (const detail of codes.difference(before))
      this.record('findings', 'finding.started', { detail })
    for (const detail of before.difference(codes))
      this.record('findings', 'finding.ended', { detail })
  }

  private readOwnFindings(): Uint8Array | undefined {
    const { node } = this.host
    return node.getMemberMetadata(node.self, FINDINGS_METADATA_KEY)
  }
}

function findDownCause(evidence: readonly Evidence[]): 'stop' | 'crash' | 'silence' {
  if (wasStopPlanned(evidence)) return 'stop'
  const lastAlive = evidence.findLastIndex(({ kind }) => kind === 'up' || kind === 'refuted')
  const hasCrashed = evidence.slice(lastAlive + 1).some(({ phi }) => phi === PHI_CRASH_PROOF)
  return hasCrashed ? 'crash' : 'silence'
}

function listNodes(reason: PlanReason): readonly string[] {
  return [
    'node' in reason ? reason.node : [],
    'by' in reason ? reason.by : [],
    'nodes' in reason ? reason.nodes : [],
    'lost' in reason ? reason.lost : [],
  ]
    .flat()
    .filter((name) => typeof name === 'string')
    .filter((name) => name !== '')
}
