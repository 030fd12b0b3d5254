/** Joins the outages that are one incident. */
import { partitionPoint } from '../../../base/collections/binary-search.ts'
import type { Millis } from '../../../base/machine.ts'
import { SAME_START_MS, type ChargedOutage } from './absences.ts'
import { createIncident } from './incident.ts'
import { findMax, findMin, splitWhere, type NamedNode } from './observation.ts'

/** Hosts boot within this time of each other. */
const SAME_RETURN_MS: Millis = 120_000
/** A node that first starts this long after the others was added to them. */
const SAME_DEPLOYMENT_MS: Millis = 30_000

/**
 * A node that cannot testify was on one side of a fault if the other side alone lost it, for just
 * that time. The incident then only says who could not reach whom.
 */
export function joinSides(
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

/** Joins the outages of nodes that failed together, and the first starts of those that started together. */
export function joinSimultaneous(outages: readonly ChargedOutage[]): ChargedOutage[] {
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
    if (kind === 'event') return delay > SAME_DEPLOYMENT_MS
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
      if (group.length === 1) return group[0]
      const all = group.map(({ incident }) => incident)
      const { incident: first } = group[0]
      const fields = {
        ...first,
        end: findMax(all, ({ end }) => end),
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
