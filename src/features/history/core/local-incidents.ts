/** Finds what happened to single nodes besides outages: their findings, and events without a length. */
import type { Millis } from '../../../base/machine.ts'
import type { Involvement } from './consequences.ts'
import { createIncident, type Incident } from './incident.ts'
import { findMax, splitWhere, type Observation } from './observation.ts'
import type { TimelineItem } from './timeline.ts'

/** The same on several nodes within this time is one incident. */
const TOGETHER_MS: Millis = 30_000

/** The other events are evidence for other incidents, or mark a hole. */
const EVENTS: ReadonlySet<string> = new Set([
  ...['member.left', 'member.removed', 'self.banned', 'agent.configured', 'clock.stepped'],
  ...[
    'store.failed',
    'ring.withdrawn',
    'ring.refused',
    'ring.muted',
    'ring.conflict',
    'ring.dissolved',
  ],
])

export function findEvents(items: readonly TimelineItem[]): Incident[] {
  const instants = items
    .filter(({ event }) => EVENTS.has(event))
    .map((item) => {
      const { first, event: cause, detail, millis } = item
      return createIncident(
        { kind: 'event', start: first, end: first, nodes: [item], cause, detail, millis },
        [item],
      )
    })
  return joinAlike(instants)
}

/**
 * A finding that a node had only during an outage of its own is part of that.
 * @param histories each agent's entries, oldest first
 */
export function findFindings(
  histories: readonly (readonly Observation[])[],
  outages: Involvement,
): Incident[] {
  const findings = histories.flatMap((entries) => {
    const found: Incident[] = []
    const started = new Map<string, Observation>()
    const end = (start: Observation, to: number, endsLater = false): void => {
      const { time: from, detail: cause, hostId } = start
      started.delete(cause)
      if (cause === 'node.stalled' || outages.includes(hostId, { from, to })) return
      found.push(
        createIncident(
          { kind: 'finding', start: from, end: to, endsLater, nodes: [start], cause },
          [start],
        ),
      )
    }
    for (const entry of entries) {
      const { event, detail, time } = entry
      const start = started.get(detail)
      if (event === 'finding.started' && start === undefined) started.set(detail, entry)
      else if (event === 'finding.ended' && start !== undefined) end(start, time)
      else if (event === 'agent.stopping') for (const each of started.values()) end(each, time)
      else if (event === 'agent.ready')
        // A starting agent may have findings before it is ready.
        for (const each of started.values())
          if (time - each.time > TOGETHER_MS) end(each, each.time, true)
    }
    for (const each of started.values()) end(each, Infinity)
    return found
  })
  return joinAlike(findings)
}

function joinAlike(incidents: readonly Incident[]): Incident[] {
  const sorted = incidents.toSorted((a, b) => a.start - b.start)
  const getKey = ({ cause, detail, millis }: Incident): string =>
    `${cause} ${detail} ${Math.round(millis / 1000)}`
  return [...Map.groupBy(sorted, getKey).values()]
    .flatMap((same) => splitWhere(same, ({ start }, _, first) => start - first.start > TOGETHER_MS))
    .map((group) => {
      const [first] = group
      const end = first.kind === 'event' ? first.end : findMax(group, (each) => each.end)
      return createIncident({ ...first, end, nodes: group.flatMap(({ nodes }) => nodes) }, group)
    })
}
