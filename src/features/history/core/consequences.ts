/** What goes with the outages: the quorums that they cost, and the stalls and suspicions that caused none. */
import { partitionPoint } from '../../../base/collections/binary-search.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { ChargedOutage } from './absences.ts'
import type { Incident, LostQuorum } from './incident.ts'
import { findMax, type NamedNode, type Observation, type TimeSpan } from './observation.ts'
import type { TimelineItem } from './timeline.ts'

/** A node that was absent or cut off settles within this time. */
const AFTERMATH_MS: Millis = 10_000
/** A lost quorum is recorded a moment after its verdict, which may have ended meanwhile. */
const RECORDING_DELAY_MS: Millis = 1000

/** The stalls and suspicions of one node that caused no down. */
export interface Disturbances {
  readonly node: NamedNode
  readonly stalls: number
  readonly longestStall: Millis
  readonly suspicions: number
  readonly longestSuspicion: Millis
  /** The names of the agents that suspected it. */
  readonly accusers: readonly string[]
}

/**
 * A lost quorum belongs to the outage of its observer's latest verdict.
 * @returns the incidents with their quorums
 */
export function addLostQuorums(
  outages: readonly ChargedOutage[],
  records: readonly Observation[],
): Incident[] {
  if (records.length === 0) return outages.map(({ incident }) => incident)
  const losses = outages.flatMap((outage) => outage.losses.map((loss) => ({ loss, outage })))
  const byObserver = Map.groupBy(
    losses.sort((a, b) => a.loss.downAt - b.loss.downAt),
    ({ loss }) => loss.observer,
  )
  const byOutage = Map.groupBy(records, ({ agent, time }) => {
    const own = byObserver.get(agent) ?? []
    for (let i = partitionPoint(own, ({ loss }) => loss.downAt <= time) - 1; i >= 0; i--)
      if ((own[i]?.loss.to ?? 0) >= time - RECORDING_DELAY_MS) return own[i]?.outage
    return undefined
  })
  return outages.map((outage) => ({
    ...outage.incident,
    quorums: describeQuorums(outage.incident, byOutage.get(outage) ?? []),
  }))
}

function describeQuorums(
  { kind, cause, nodes }: Incident,
  records: readonly Observation[],
): LostQuorum[] {
  const cutOff = new Set(
    kind === 'cut-off' || cause === 'mutual' ? nodes.map(({ hostId }) => hostId) : [],
  )
  return joinQuorums(
    records.map(({ detail, agent, tags }) => {
      const [level = '', ...name] = detail.split(' ')
      return {
        keyspace: detail === '' ? null : name.join(' '),
        level: level || 'QUORUM',
        dc: level === 'LOCAL_QUORUM' ? (agent.dc ?? '') : '',
        isAllKeys: detail === '' || tags?.includes('all-keys') === true,
        isOnlyThere: cutOff.has(agent.hostId),
      }
    }),
  )
}

/** What the majority lacked matters more than what the nodes that were cut off did. */
export function joinQuorums(quorums: readonly LostQuorum[]): LostQuorum[] {
  const rank = ({ isOnlyThere, isAllKeys }: LostQuorum): number =>
    2 * Number(!isOnlyThere) + Number(isAllKeys)
  const ranked = quorums.toSorted((a, b) => rank(a) - rank(b))
  return [...new Map(ranked.map((it) => [`${it.level} ${it.dc} ${it.keyspace}`, it])).values()]
}

/** Tells whether a node was in an outage at some time, or had just been. */
export class Involvement {
  /** In order, and without overlaps. */
  private readonly periods = new Map<HostId, { from: number; to: number }[]>()

  constructor(outages: readonly Incident[]) {
    for (const { kind, cause, start, end, nodes, peers } of outages.toSorted(
      (a, b) => a.start - b.start,
    ))
      for (const { hostId } of cause === 'mutual' && kind === 'unreachable'
        ? [...nodes, ...peers]
        : nodes) {
        const periods = getOrCompute(this.periods, hostId, () => [])
        const last = periods.at(-1)
        // Joint first starts can span minutes, during which the earlier nodes run.
        const to = (kind === 'event' ? start : end) + AFTERMATH_MS
        const period = { from: start - AFTERMATH_MS, to }
        if (last === undefined || last.to < period.from) periods.push(period)
        else last.to = Math.max(last.to, period.to)
      }
  }

  includes(hostId: HostId, { from, to }: TimeSpan): boolean {
    const periods = this.periods.get(hostId) ?? []
    const period = periods[partitionPoint(periods, (each) => each.to < to)]
    return period !== undefined && period.from <= from
  }
}

/**
 * @param told the entries that an incident tells
 * @param items one for each suspicion, however many agents shared it
 */
export function countDisturbances(
  allStalls: readonly Observation[],
  items: readonly TimelineItem[],
  told: ReadonlySet<Observation>,
  isInOutage: (name: string, time: number) => boolean,
): Disturbances[] {
  const stalls = allStalls.filter((entry) => !told.has(entry))
  const suspicions = items.filter(
    ({ event, name, first, observers }) =>
      event === 'member.refuted' &&
      !isInOutage(name, first) &&
      observers.some((it) => !isInOutage(it, first)),
  )
  const stallsOf = Map.groupBy(stalls, getHostId)
  const suspicionsOf = Map.groupBy(suspicions, getHostId)
  return [...new Set([...stallsOf.keys(), ...suspicionsOf.keys()])].map((hostId) => {
    const own = stallsOf.get(hostId) ?? []
    const others = suspicionsOf.get(hostId) ?? []
    return {
      node: { hostId, name: (own.at(-1) ?? others.at(-1))?.name ?? '' },
      stalls: own.length,
      longestStall: Math.max(
        0,
        findMax(own, ({ millis }) => millis),
      ),
      suspicions: others.length,
      longestSuspicion: Math.max(
        0,
        findMax(others, ({ millis }) => millis),
      ),
      accusers: [...new Set(others.flatMap(({ observers }) => observers))],
    }
  })
}

function getHostId({ hostId }: NamedNode): HostId {
  return hostId
}
