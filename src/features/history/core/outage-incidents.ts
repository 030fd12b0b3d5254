/**
 * Charges each loss to one incident. A verdict shows only that two nodes had no contact, so its cause
 * comes from first-hand evidence, in this order:
 *
 * 1. The subject recorded a stall, a stop or a start at that time: it was down.
 * 2. The subject cannot testify, but its observers saw it refuse connections or announce a stop.
 * 3. The subject was running, so the network failed. Nodes that each lost a majority were cut off.
 * 4. The observer was itself cut off, which explains whatever else it lost.
 * 5. Otherwise it is only known who lost whom.
 */
import { partitionPoint } from '../../../base/collections/binary-search.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { describeAbsence, explain, findBestEntry, releaseEarlierLosses } from './absences.ts'
import { SAME_START_MS, TOLERANCE_MS, type ChargedOutage } from './absences.ts'
import { createIncident, type Incident } from './incident.ts'
import { joinSides, joinSimultaneous } from './joint-outages.ts'
import { findNetworkFaults, takeRest, type NetworkSplit } from './network-faults.ts'
import { findMax, splitWhere } from './observation.ts'
import type { SurveyedNode, NamedNode, Observation, TimeSpan } from './observation.ts'
import { endsLoss, type Loss, type NodeAbsence, type Testimony } from './testimony.ts'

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
    const isCutOff =
      larger.length > smaller.length && 2 * fault.fewestLost > this.countRunning(fault)
    const [nodes, peers] = isCutOff || wasLost(smaller) ? [smaller, larger] : [larger, smaller]
    const kind = isCutOff ? 'cut-off' : 'unreachable'
    const cause = !isCutOff && wasLost(peers) ? 'mutual' : ''
    const fields = { kind, start, end, endsLater: !isEndSeen, nodes, peers, cause } as const
    return { incident: createIncident(fields, findBestEntry(losses)), losses: [...losses], own: [] }
  }

  /** Counts the nodes that are not known to have been absent throughout, or to have first started later. */
  private countRunning({ from, to }: TimeSpan): number {
    const wasAbsent = (hostId: HostId): boolean => {
      const { agent, absences = [] } = this.testimonies.get(hostId) ?? {}
      // The history of a new node begins with its first start.
      const isNew = agent?.gaps?.some((gap) => gap.from === -Infinity && gap.to > from) === true
      if (isNew && absences[0]?.cause === 'unknown' && absences[0].to > from) return true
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
