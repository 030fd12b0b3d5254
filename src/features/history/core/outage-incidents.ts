/**
 * Charges each loss to one incident. A verdict shows only that two nodes had no contact, so its cause
 * comes from first-hand evidence, in this order:
 *
 * 1. The subject recorded a stall, a stop or a start at that time: it was down.
 * 2. The subject cannot testify, but its observers saw it refuse connections or announce a stop.
 * 3. The subject was running, so the network failed. A side that a majority lost was cut off.
 * 4. The observer was itself cut off, which explains whatever else it lost.
 * 5. Otherwise it is only known who lost whom.
 */
import { partitionPoint } from '../../../base/collections/binary-search.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { createIncident, type Incident } from './incident.ts'
import { findNetworkFaults, findUsualStart, takeRest, type NetworkSplit } from './network-faults.ts'
import { findMax, findMin, splitWhere } from './observation.ts'
import type { SurveyedNode, NamedNode, Observation, TimeSpan } from './observation.ts'
import { endsLoss, type Loss, type NodeAbsence, type Testimony } from './testimony.ts'

/** Covers the error of the clocks, and the time until a node that runs again has refuted. */
const TOLERANCE_MS: Millis = 2500
/** A shorter stall explains only a loss that is about as short. On a noisy host, one coincides with every fault. */
const LONG_STALL_MS: Millis = 4000
/** Nodes whose outages begin this close together have failed together. */
const SAME_START_MS: Millis = 3000
/** Hosts boot within this time of each other. */
const SAME_RETURN_MS: Millis = 120_000

/** An incident with its evidence. */
export interface ChargedOutage {
  readonly incident: Incident
  readonly losses: readonly Loss[]
  /** The nodes' own stalls, stops and starts. */
  readonly own: readonly Observation[]
}

export class OutageFinder {
  private readonly testimonies: ReadonlyMap<HostId, Testimony>
  private readonly nodes: ReadonlyMap<HostId, SurveyedNode>
  private returnsByMember: ReadonlyMap<HostId, readonly Observation[]> | undefined

  constructor(testimonies: readonly Testimony[], nodes: ReadonlyMap<HostId, SurveyedNode>) {
    this.testimonies = new Map(testimonies.map((each) => [each.agent.hostId, each]))
    this.nodes = nodes
  }

  find(): ChargedOutage[] {
    const testimonies = [...this.testimonies.values()]
    const unexplained = testimonies
      .flatMap(({ losses }) => losses)
      .flatMap((loss) => explain(loss, this.testimonies.get(loss.subject.hostId)?.absences ?? []))
      .concat(testimonies.flatMap(({ absences }) => absences.flatMap(releaseEarlierLosses)))
    const { running = [], unknown = [] } = Object.groupBy(unexplained, (loss) =>
      this.wasRunning(loss) ? 'running' : 'unknown',
    )
    const witnessed = new Map(
      groupBySubject(unknown).map(([id, it]) => [id, this.findWitnessed(it)]),
    )
    const explainByWitnesses = (loss: Loss) =>
      explain(loss, witnessed.get(loss.subject.hostId) ?? [])
    const silent = unknown.flatMap(explainByWitnesses)
    const network = findNetworkFaults(running).map((fault) => this.describeFault(fault))
    const cutOff = indexCutOff(network)
    const unwitnessed = silent.flatMap((loss) => {
      const own = cutOff
        .get(loss.observer.hostId)
        ?.find(
          ({ incident: { start, end } }) =>
            loss.downAt >= start && loss.downAt <= end + TOLERANCE_MS,
        )
      own?.losses.push(loss)
      return own === undefined
        ? [loss]
        : takeRest(loss, own.incident.end).flatMap(explainByWitnesses)
    })
    const absences = [
      ...testimonies.flatMap((it) => it.absences),
      ...[...witnessed.values()].flat(),
    ]
    const silences = groupBySubject(unwitnessed).flatMap(([, losses]) =>
      this.describeSilences(losses),
    )
    return [...joinSimultaneous(absences.flatMap(describeAbsence)), ...joinSides(network, silences)]
  }

  /** Whether the subject would have recorded an absence. It records one only at its end. */
  private wasRunning({ subject, downAt, isEndSeen }: Loss): boolean {
    const testimony = this.testimonies.get(subject.hostId)
    if (testimony?.gaps.every(({ from, to }) => downAt < from || downAt > to) !== true) return false
    return isEndSeen || (testimony.entries.at(-1)?.time ?? -Infinity) > downAt
  }

  /** When any agent saw the member come up, or learned that it is gone; in order. */
  private listReturns({ hostId }: NamedNode): readonly Observation[] {
    this.returnsByMember ??= Map.groupBy(
      [...this.testimonies.values()]
        .flatMap(({ entries }) => entries.filter(({ event }) => endsLoss(event)))
        .sort((a, b) => a.time - b.time),
      (entry) => entry.hostId,
    )
    return this.returnsByMember.get(hostId) ?? []
  }

  /** Returns the end of an outage that only others saw. Its observers may have restarted meanwhile. */
  private findEnd({ subject, downAt, to }: Loss): number {
    const returns = this.listReturns(subject)
    const next = returns[partitionPoint(returns, ({ time }) => time <= downAt)]
    return next?.time ?? (this.nodes.get(subject.hostId)?.isDown ? Infinity : to)
  }

  /**
   * One refused connection that another node confirms proves a crash. A report without a suspicion
   * also counts as a stop, so that takes most of the observers.
   * @param losses of one subject, oldest first
   */
  private findWitnessed(losses: readonly Loss[]): NodeAbsence[] {
    const absences: NodeAbsence[] = []
    for (const [i, loss] of losses.entries()) {
      const { cause, from, subject: node } = loss
      if ((cause !== 'crash' && cause !== 'stop') || loss.entries.length === 0) continue
      if (loss.downAt <= (absences.at(-1)?.to ?? -Infinity)) continue
      const start = partitionPoint(losses, (other) => other.from < from - SAME_START_MS)
      const end = partitionPoint(losses, (other) => other.from <= from + SAME_START_MS)
      const same = losses.slice(Math.min(start, i), end)
      if (cause === 'crash' || 2 * same.filter((it) => it.cause === 'stop').length > same.length)
        absences.push({ node, cause, from, to: this.findEnd(loss), entries: [], losses: [] })
    }
    return absences
  }

  /** @param losses of one subject, oldest first */
  private describeSilences(losses: readonly Loss[]): ChargedOutage[] {
    const getEnd = (loss: Loss): number =>
      loss.isEndSeen ? loss.to : Math.max(loss.to, this.findEnd(loss))
    let until = -Infinity
    const spells = splitWhere(
      losses,
      (loss, previous) => loss.from > (until = Math.max(until, getEnd(previous))),
    )
    return spells.map((spell) => {
      const end = findMax(spell, getEnd)
      const isSeen =
        end === Infinity || this.listReturns(spell[0].subject).some(({ time }) => time === end)
      const sides = { nodes: [spell[0].subject], peers: spell.map(({ observer }) => observer) }
      const fields = { kind: 'unreachable', start: spell[0].from, end, endsLater: !isSeen } as const
      return {
        incident: createIncident({ ...fields, ...sides }, findBestEntry(spell)),
        losses: spell,
        own: [],
      }
    })
  }

  private describeFault(fault: NetworkSplit): ChargedOutage & { losses: Loss[] } {
    const { from: start, to: end, isEndSeen, losses } = fault
    const [smaller, larger] = fault.sides
    const lost = new Set(losses.map(({ subject }) => subject.hostId))
    const wasLost = (side: readonly NamedNode[]): boolean =>
      side.some(({ hostId }) => lost.has(hostId))
    const isCutOff = larger.length > smaller.length && 2 * larger.length > this.countRunning(fault)
    const [nodes, peers] = isCutOff || wasLost(smaller) ? [smaller, larger] : [larger, smaller]
    const kind = isCutOff ? 'cut-off' : 'unreachable'
    const cause = !isCutOff && wasLost(peers) ? 'mutual' : ''
    const fields = { kind, start, end, endsLater: !isEndSeen, nodes, peers, cause } as const
    return { incident: createIncident(fields, findBestEntry(losses)), losses: [...losses], own: [] }
  }

  /** Counts the nodes that are not known to have been absent throughout. */
  private countRunning({ from, to }: TimeSpan): number {
    const wasAbsent = (hostId: HostId): boolean => {
      const absences = this.testimonies.get(hostId)?.absences ?? []
      const absence = absences[partitionPoint(absences, (each) => each.to < to)]
      return (
        absence !== undefined &&
        absence.from <= from &&
        (absence.cause === 'stop' || absence.losses.length > 0)
      )
    }
    return [...this.nodes.keys()].filter((hostId) => !wasAbsent(hostId)).length
  }
}

/**
 * Adds a loss to the absence of its subject that explains it.
 * @param absences in the order of their ends
 * @returns what is left unexplained
 */
function explain(loss: Loss, absences: readonly NodeAbsence[]): Loss[] {
  const isRest = loss.entries.length === 0
  const earliestEnd = isRest ? loss.downAt : loss.downAt - TOLERANCE_MS
  const fits = ({ cause, from, to }: NodeAbsence): boolean => {
    if (cause === 'stall')
      return to - from >= Math.min(LONG_STALL_MS, (loss.to - loss.from) / 2) && from <= loss.downAt
    // Of a run whose end is not known, a silence is the end only if it lasts until the next start.
    const isKnown = cause === 'stop' || cause === 'crash'
    const isLasting = loss.to >= to - TOLERANCE_MS || (loss.cause === 'crash' && !loss.isEndSeen)
    return from <= loss.downAt + TOLERANCE_MS && (isKnown || isLasting)
  }
  // Those that end just before the verdict, and the first that ends after it.
  const first = partitionPoint(absences, ({ to }) => to <= earliestEnd)
  const next = partitionPoint(absences, ({ to }) => to <= loss.downAt)
  const best = absences.slice(first, next + 1).findLast(fits)
  if (best === undefined) return [loss]
  best.losses.push(loss)
  return takeRest(loss, best.to).flatMap((rest) => explain(rest, absences))
}

/**
 * Dates the end of a run that was not recorded by a proof of its crash, or else by most witnesses.
 * @returns the losses from before that, which the absence no longer explains
 */
function releaseEarlierLosses({ cause, losses }: NodeAbsence): Loss[] {
  if (cause !== 'unrecorded' && cause !== 'unknown') return []
  const seen = losses.filter((loss) => loss.entries.length > 0 && loss.cause !== 'unmet')
  const proofs = seen.filter((loss) => loss.cause === 'crash')
  const start = findUsualStart(proofs.length > 0 ? proofs : seen, SAME_START_MS)
  const isEarlier = (loss: Loss): boolean => start < Infinity && loss.from < start - SAME_START_MS
  const earlier = losses.filter(isEarlier)
  losses.splice(0, Infinity, ...losses.filter((loss) => !isEarlier(loss)))
  return earlier.map((loss) => ({ ...loss, to: Math.max(start, loss.downAt), isEndSeen: false }))
}

/**
 * A node that cannot testify was on one side of a fault if the other side alone lost it, for just
 * that time. The incident then only says who could not reach whom.
 */
function joinSides(
  network: readonly ChargedOutage[],
  silences: readonly ChargedOutage[],
): ChargedOutage[] {
  const faults = network.toSorted((a, b) => a.incident.start - b.incident.start)
  const separate = silences.filter(({ incident: silence, losses }) => {
    const index = partitionPoint(
      faults,
      ({ incident }) => incident.start < silence.start - 3 * SAME_START_MS,
    )
    const fault = faults[index]
    if (fault === undefined) return true
    const { kind, cause, start, end, nodes, peers } = fault.incident
    const isSameTime =
      start - silence.start <= SAME_START_MS && Math.abs(end - silence.end) <= 3 * SAME_START_MS
    const wasLostBy = (side: readonly NamedNode[]): boolean =>
      silence.peers.some(({ hostId }) => side.some((node) => node.hostId === hostId))
    if (
      !isSameTime ||
      (kind !== 'cut-off' && cause !== 'mutual') ||
      wasLostBy(nodes) === wasLostBy(peers)
    )
      return true
    const sides = wasLostBy(peers)
      ? { nodes: [...nodes, ...silence.nodes] }
      : { peers: [...peers, ...silence.nodes] }
    const incident = { ...fault.incident, kind: 'unreachable', cause: 'mutual', ...sides } as const
    faults[index] = { incident, losses: [...fault.losses, ...losses], own: [] }
    return false
  })
  return [...faults, ...joinSimultaneous(separate)]
}

/** A stall is an incident only if it caused a down. */
function describeAbsence({
  node,
  cause,
  from,
  to: end,
  entries,
  losses,
}: NodeAbsence): ChargedOutage[] {
  const verdicts = losses.filter((loss) => loss.entries.length > 0)
  const toOutage = (fields: Pick<Incident, 'start'> & Partial<Incident>): ChargedOutage[] => {
    const evidence = [...entries, ...findBestEntry(losses)]
    const incident = createIncident(
      { kind: 'down', end, nodes: [node], cause, ...fields },
      evidence,
    )
    return [{ incident, losses, own: entries }]
  }
  if (cause === 'stall')
    return losses.length === 0
      ? []
      : toOutage({ start: from, millis: entries.reduce((sum, it) => sum + it.millis, 0) })
  if (cause === 'stop' || cause === 'crash') return toOutage({ start: from })
  if (cause === 'unknown' && losses.length === 0)
    return toOutage({ kind: 'event', cause: 'agent.ready', start: end })
  const start = Math.max(
    from,
    Math.min(
      end,
      findMin(verdicts, (loss) => loss.from),
    ),
  )
  const known = verdicts.some((loss) => loss.cause === 'crash')
    ? 'crash'
    : cause === 'unknown'
      ? ''
      : cause
  const isStartSeen = verdicts.some((loss) => loss.cause !== 'unmet')
  return toOutage({
    start,
    cause: known,
    ...(!isStartSeen && from > -Infinity && { startsAfter: from }),
  })
}

/** Joins the outages of nodes that failed together, and the first starts of those that started together. */
function joinSimultaneous(outages: readonly ChargedOutage[]): ChargedOutage[] {
  const getKey = ({ incident: { kind, cause, startsAfter } }: ChargedOutage): string =>
    `${kind} ${cause} ${startsAfter === undefined}`
  const isSeparate = (
    { incident }: ChargedOutage,
    previous: ChargedOutage,
    first: ChargedOutage,
  ): boolean => {
    const { kind, cause, start, end, startsAfter, nodes } = incident
    if (nodes[0]?.hostId === first.incident.nodes[0]?.hostId) return true
    const delay = start - previous.incident.start
    if (kind === 'event') return delay > SAME_RETURN_MS
    if (startsAfter !== undefined)
      return startsAfter >= first.incident.start || delay > SAME_RETURN_MS
    const spread = end === first.incident.end ? 0 : Math.abs(end - first.incident.end)
    return (
      start > first.incident.end ||
      start - first.incident.start > (kind === 'down' ? SAME_START_MS : 10 * SAME_START_MS) ||
      spread > (cause === 'stall' ? SAME_START_MS : SAME_RETURN_MS)
    )
  }
  return [...Map.groupBy(outages, getKey).values()]
    .flatMap((same) =>
      splitWhere(
        same.sort((a, b) => a.incident.start - b.incident.start),
        isSeparate,
      ),
    )
    .map((group) => {
      const all = group.map(({ incident }) => incident)
      const { incident: first } = group[0]
      const fields = {
        ...first,
        end: first.kind === 'event' ? first.end : findMax(all, ({ end }) => end),
        millis: findMax(all, ({ millis }) => millis),
        nodes: all.flatMap(({ nodes }) => nodes),
        peers: all.flatMap(({ peers }) => peers),
        ...(first.startsAfter !== undefined && {
          startsAfter: findMin(all, (it) => it.startsAfter ?? Infinity),
        }),
      }
      const losses = group.flatMap((outage) => outage.losses)
      return { incident: createIncident(fields, all), losses, own: group.flatMap(({ own }) => own) }
    })
}

/** A link that both of its ends found broken is one incident, and so are links that broke together. */
export function findBrokenLinks(testimonies: readonly Testimony[]): Incident[] {
  return findNetworkFaults(testimonies.flatMap(({ links }) => links)).map(
    ({ from: start, to: end, isEndSeen, sides: [nodes, peers], losses }) =>
      createIncident(
        { kind: 'link', start, end, endsLater: !isEndSeen, nodes, peers },
        findBestEntry(losses),
      ),
  )
}

function indexCutOff<T extends ChargedOutage>(outages: readonly T[]): Map<HostId, T[]> {
  const index = new Map<HostId, T[]>()
  for (const outage of outages.filter(
    ({ incident }) => incident.kind === 'cut-off' || incident.cause === 'mutual',
  ))
    for (const { hostId } of outage.incident.nodes)
      getOrCompute(index, hostId, () => []).push(outage)
  return index
}

function groupBySubject(losses: readonly Loss[]): [HostId, Loss[]][] {
  return [
    ...Map.groupBy(
      losses.toSorted((a, b) => a.from - b.from),
      ({ subject }) => subject.hostId,
    ),
  ]
}

/** Returns an entry whose time is certain, or else any. That decides whether the incident's are. */
function findBestEntry(losses: readonly Loss[]): readonly Observation[] {
  const certain = losses.find(({ entries }) => entries.some((it) => !it.isTimeUncertain))
  return (certain ?? losses.find(({ entries }) => entries.length > 0))?.entries ?? []
}
