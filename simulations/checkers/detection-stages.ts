/**
 * Bounds each stage of detecting the deaths that end a run. A bound on the whole must allow for the
 * worst luck in gossip, and so hides a detector that is seconds too slow. These stages do not depend
 * on luck:
 *
 * - Notice: while a death is unknown to all, the survivors soon suspect a dead member.
 * - Probe: a node that asks relays about a dead member suspects it when they have had their time.
 * - Suspicion: a node that suspects a dead member marks it down after the silence that is justified.
 * - Verification: a node that receives a down report accepts it after one ping.
 */
import { getOrCompute } from '../../src/base/collections/cache.ts'
import type { Millis } from '../../src/base/machine.ts'
import type { NodeEvent } from '../../src/node/node.ts'
import type { InstanceId } from '../../src/gossip/identity.ts'
import { isPresent } from '../../src/gossip/precedence.ts'
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.ts'
import { NO_MEMBER } from '../../src/gossip/table/members.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import { toMicros } from '../engine/clock.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { SentMessage } from '../engine/network.ts'
import { findLiveNodes, type LiveNode } from './agreement.ts'
import type { MemberChange } from './check.ts'
import { computeNoticeBound, computeToleratedSilence, OVERLOAD_MEMORY_MS } from './time-bounds.ts'

/** Members that died at one instant, and what the run's conditions justify from then on. */
export interface Deaths {
  /** The names of the dead members. */
  readonly members: ReadonlyMap<InstanceId, string>
  /** When their last acks have arrived. */
  readonly silentFrom: Millis
  /** By how much round trips may exceed their long-term level. */
  readonly roundTripRise: Millis
  /** How long a node may wait for an ack; undefined if faults or loss may have taught it any time. */
  readonly ackBound: Millis | undefined
}

/** A stage that a node has not finished within its bound. */
export interface LateStage {
  readonly host: VirtualHost
  readonly what: string
  readonly bound: Millis
}

/** What one node has seen of one member. */
interface Observation {
  progress: Progress
  /** The start of the current silence, on the node's own clock like the past ones. */
  silentSince?: Millis | undefined
  readonly silences: { readonly duration: Millis; readonly endedAt: Millis }[]
}

/** What a node has done about a member since the member's state or incarnation last changed. */
interface Progress {
  readonly changedAt: Millis
  /** When it first sent a ping-req, with perfect local health. */
  probedAt?: Millis
  /** The most accusers that it has gossiped. */
  accusers: number
  /** When it first passed on a down report. */
  reportedAt?: Millis
  /** Since when its suspicion has lasted longer than is justified. */
  overdueSince?: Millis | undefined
}

/** A suspicion ends with this many pings, even if its timeout has just become shorter. */
const FINAL_PINGS = 2

export class DetectionStages {
  private readonly settings: ProtocolSettings
  /** Bounded by the scenario, like the other collections. */
  private readonly observations = new Map<VirtualHost, Map<InstanceId, Observation>>()
  private readonly healthScores = new Map<VirtualHost, number>()
  /** When any node's local health last worsened, and when any member's state last changed. */
  private worsenedAt: Millis = -Infinity
  private changedAt: Millis = -Infinity

  constructor(settings: ProtocolSettings) {
    this.settings = settings
  }

  onStart(host: VirtualHost): void {
    this.observations.set(host, new Map())
    this.healthScores.set(host, 0)
  }

  onEvent(event: NodeEvent, host: VirtualHost, now: Millis): void {
    if (event.kind !== 'health.changed') return
    if (event.score > (this.healthScores.get(host) ?? 0)) this.worsenedAt = now
    this.healthScores.set(host, event.score)
  }

  onChange({ host, change: { before, after }, now }: MemberChange): void {
    if (after === null) return
    if (before?.state === after.state && before.incarnation === after.incarnation) return
    this.changedAt = now
    const observation = this.getObservation(host, after.identity.tag)
    observation.progress = { changedAt: now, accusers: 1 }
    const localTime = host.clock.at(toMicros(now))
    if (after.state === 'suspect') observation.silentSince = localTime
    else if (after.state === 'alive' && observation.silentSince !== undefined) {
      const duration = localTime - observation.silentSince
      observation.silences.push({ duration, endedAt: localTime })
      observation.silentSince = undefined
    }
  }

  /** Reads a node's progress from its messages. */
  onSend({ from, bytes, at }: SentMessage, { members, silentFrom }: Deaths): void {
    const message = decodeGossipMessage(bytes, bytes.length)
    const table = from.node?.table
    if ('kind' in message || table === undefined) return
    const { body } = message
    const isSilent = at >= silentFrom
    if (body.kind === 'ping-req' && isSilent && this.healthScores.get(from) === 0)
      this.getObservation(from, body.target).progress.probedAt ??= at
    for (const rumor of message.rumors) {
      if (rumor.kind !== 'member-update' || !members.has(rumor.about)) continue
      const index = table.indexOfInstance(rumor.about)
      if (index === NO_MEMBER || rumor.incarnation !== table.incarnation(index)) continue
      const { progress } = this.getObservation(from, rumor.about)
      if (rumor.state === 'suspect')
        progress.accusers = Math.max(progress.accusers, rumor.accusers.length)
      else if (rumor.state === 'down' && isSilent) progress.reportedAt ??= at
    }
  }

  findLateStage(deaths: Deaths, now: Millis): LateStage | undefined {
    const survivors = findLiveNodes([...this.observations.keys()])
    for (const survivor of survivors) {
      for (const about of deaths.members.keys()) {
        const late = this.findLateVerdict(survivor, about, deaths, now)
        if (late !== undefined) return late
      }
    }
    return this.findLateNotice(survivors, deaths, now)
  }

  /** On each hash ring, a survivor precedes the dead members, and so monitors one of them. */
  private findLateNotice(
    survivors: readonly LiveNode[],
    { members, silentFrom, ackBound }: Deaths,
    now: Millis,
  ): LateStage | undefined {
    const [first] = survivors
    if (first === undefined || ackBound === undefined) return undefined
    const since = Math.max(silentFrom, this.changedAt)
    const bound = computeNoticeBound(this.settings, ackBound, this.worsenedAt >= since)
    if (now - since <= bound) return undefined
    const states = [...members.keys()].map((about) =>
      survivors.map(({ table }) => {
        const index = table.indexOfInstance(about)
        return index === NO_MEMBER ? undefined : table.state(index)
      }),
    )
    const isIdle = !states.flat().includes('suspect')
    const hasUnnoticed = states.some((ofOne) => ofOne.every((state) => state === 'alive'))
    if (!isIdle || !hasUnnoticed) return undefined
    return { host: first.host, what: 'and all other survivors suspect no dead member', bound }
  }

  private findLateVerdict(
    { host, table }: LiveNode,
    about: InstanceId,
    { members, silentFrom, roundTripRise, ackBound }: Deaths,
    now: Millis,
  ): LateStage | undefined {
    const index = table.indexOfInstance(about)
    if (index === NO_MEMBER || !isPresent(table.state(index))) return undefined
    const { settings } = this
    const observation = this.getObservation(host, about)
    const { progress } = observation
    const localTime = host.clock.at(toMicros(now))
    const tolerated = computeToleratedSilence(settings, {
      present: table.present,
      accusers: progress.accusers,
      pastSilence: this.sumPastSilences(observation, localTime),
      roundTripRise,
      refutationTimes: this.listRefutationTimes(host, localTime),
      healthScore: this.healthScores.get(host) ?? 0,
    })
    const finalPings = FINAL_PINGS * settings.verifyTimeout
    const name = members.get(about)

    const isSuspect = table.state(index) === 'suspect'
    const isOverdue = isSuspect && now - Math.max(progress.changedAt, silentFrom) > tolerated.total
    progress.overdueSince = isOverdue ? (progress.overdueSince ?? now) : undefined
    if (now - (progress.overdueSince ?? now) > finalPings)
      return { host, what: `still only suspects ${name}`, bound: tolerated.total + finalPings }
    if (ackBound === undefined) return undefined

    // A probe that worsens local health is no evidence against its target.
    const { probedAt = now, reportedAt = now } = progress
    const probeBound = ackBound + settings.indirectProbeTimeout
    if (!isSuspect && this.worsenedAt < probedAt && now - probedAt > probeBound)
      return { host, what: `still probes ${name}`, bound: probeBound }

    // A node sets the timeout of its ping by the score that it has at that moment.
    const bound = Math.max(ackBound, tolerated.afterReport) + settings.verifyTimeout
    if (this.worsenedAt >= silentFrom || now - reportedAt <= bound) return undefined
    return { host, what: `still verifies the report that ${name} is down`, bound }
  }

  /** Sums the silences that were recent when the current one began. */
  private sumPastSilences({ silences, silentSince }: Observation, localTime: Millis): Millis {
    const { phiWindow, monitorPeriod } = this.settings
    const windowStart = (silentSince ?? localTime) - phiWindow * monitorPeriod
    return silences
      .filter(({ endedAt }) => endedAt > windowStart)
      .reduce((sum, { duration }) => sum + duration, 0)
  }

  /** For each member that a node has just seen refute a suspicion, the longest time that this took. */
  private listRefutationTimes(host: VirtualHost, localTime: Millis): Millis[] {
    return [...(this.observations.get(host)?.values() ?? [])].flatMap(({ silences }) => {
      const recent = silences.filter(({ endedAt }) => localTime - endedAt <= OVERLOAD_MEMORY_MS)
      return recent.length === 0 ? [] : Math.max(...recent.map(({ duration }) => duration))
    })
  }

  private getObservation(host: VirtualHost, about: InstanceId): Observation {
    const ofHost = getOrCompute(this.observations, host, () => new Map<InstanceId, Observation>())
    return getOrCompute(ofHost, about, () => ({
      progress: { changedAt: 0, accusers: 1 },
      silences: [],
    }))
  }
}
