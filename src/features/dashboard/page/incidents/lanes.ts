/** Lays out the timeline of incidents: its range of time, its lanes, and the marks in each. */
import { compareNatural } from '../../../../base/text/natural-order.ts'
import type { IncidentList, ListedIncident } from '../../../common/cli/incident-list.ts'

export interface NumberedIncident extends ListedIncident {
  /** From 1, in the order of time. It ties a mark to its sentence. */
  readonly number: number
  /** Epoch milliseconds, like `to`. */
  readonly from: number
  /** An open incident ends with the range that was read, since nothing later is known. */
  readonly to: number
}

export interface TimeWindow {
  readonly from: number
  readonly to: number
}

export interface IncidentLane {
  /** Empty for the lane of the ring. */
  readonly nodes: readonly string[]
  readonly marks: readonly LaneMark[]
  /** Set for the last lane, if a mark in it concerns only some of its nodes. */
  readonly isMixed?: true
}

interface LaneMark {
  readonly incident: NumberedIncident
  /** Whether the lane's nodes were only the other side of another node's outage. */
  readonly isPeer: boolean
}

export function numberIncidents({ incidents, until }: IncidentList): NumberedIncident[] {
  return incidents.map((incident, i) => {
    const from = Date.parse(incident.start)
    return {
      ...incident,
      number: i + 1,
      from,
      to: Math.max(from, Date.parse(incident.end ?? until)),
    }
  })
}

const MIN_MARGIN_MS = 2000

/** Leaves out the quiet time before the first incident and after the last. */
export function fitWindow(incidents: readonly NumberedIncident[], list: IncidentList): TimeWindow {
  const since = Date.parse(list.since)
  const until = Date.parse(list.until)
  const starts = incidents.map(({ startsAfter, start }) => Date.parse(startsAfter ?? start))
  const first = Math.max(
    since,
    starts.reduce((a, b) => Math.min(a, b), until),
  )
  const last = incidents.reduce((latest, { to }) => Math.max(latest, Math.min(to, until)), first)
  const margin = Math.max(MIN_MARGIN_MS, (last - first) / 25)
  return { from: first - margin, to: Math.min(until, last + margin) }
}

/** Returns an incident with as much again on either side, within the whole picture. */
export function zoomWindow({ from, to }: TimeWindow, whole: TimeWindow): TimeWindow {
  const margin = Math.max(15 * MIN_MARGIN_MS, to - from)
  const start = Math.max(whole.from, Math.min(from, whole.to) - margin)
  return { from: start, to: Math.min(whole.to, Math.max(to, start) + margin) }
}

/**
 * Returns the lane of the ring, and one for each node that was involved. If those are more than
 * `maxLanes`, nodes with the same incidents share a lane, and the last one takes all that remain.
 *
 * @param incidents the most serious first, which decides the nodes that keep a lane of their own
 */
export function createLanes(
  incidents: readonly NumberedIncident[],
  maxLanes: number,
): IncidentLane[] {
  const ring: LaneMark[] = []
  const marksByNode = new Map<string, LaneMark[]>()
  const add = (names: readonly string[], mark: LaneMark): void => {
    for (const name of names) {
      const marks = marksByNode.get(name) ?? []
      marksByNode.set(name, marks)
      marks.push(mark)
    }
  }
  // An incident of many nodes would give all lanes to the first few of them.
  for (const { kind, nodes, peers } of incidents)
    if (nodes.length <= maxLanes && kind !== 'ring' && kind !== 'wait')
      for (const name of kind === 'link' ? [...nodes, ...peers] : nodes) marksByNode.set(name, [])
  for (const incident of incidents) {
    const { kind, nodes } = incident
    if (kind === 'ring' || kind === 'wait' || nodes.length === 0)
      ring.push({ incident, isPeer: false })
    else add(nodes, { incident, isPeer: false })
  }
  for (const incident of incidents)
    add(incident.peers, { incident, isPeer: incident.kind !== 'link' })

  let lanes = [...marksByNode].map(([name, marks]): IncidentLane => ({ nodes: [name], marks }))
  if (lanes.length > maxLanes) lanes = [...Map.groupBy(lanes, getSignature).values()].map(joinLanes)
  const rest =
    lanes.length > maxLanes
      ? [{ ...joinLanes(lanes.splice(maxLanes - 1)), isMixed: true as const }]
      : []
  lanes.sort((a, b) => compareNatural(a.nodes[0] ?? '', b.nodes[0] ?? ''))
  return [{ nodes: [], marks: ring }, ...lanes, ...rest]
}

function getSignature({ marks }: IncidentLane): string {
  return marks.map(({ incident, isPeer }) => (isPeer ? -1 : 1) * incident.number).join()
}

function joinLanes(lanes: readonly IncidentLane[]): IncidentLane {
  const all = new Set(lanes.flatMap(({ marks }) => marks))
  const own = new Set([...all].filter(({ isPeer }) => !isPeer).map(({ incident }) => incident))
  return {
    nodes: lanes.flatMap(({ nodes }) => nodes).sort(compareNatural),
    marks: [...all].filter(({ incident, isPeer }) => !isPeer || !own.has(incident)),
  }
}
