/** Merges the histories of many agents into incidents. It is a pure function of their entries. */
import type { Millis } from '../../../base/machine.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import type { ChargedOutage } from './absences.ts'
import { addLostQuorums, countDisturbances, Involvement, joinQuorums } from './consequences.ts'
import type { Disturbances } from './consequences.ts'
import { createIncident, type Incident } from './incident.ts'
import { IncidentWording } from './incident-text.ts'
import { findEvents, findFindings } from './local-incidents.ts'
import { findMax, splitWhere } from './observation.ts'
import type { AgentHistory, SurveyedNode, Observation } from './observation.ts'
import { findBrokenLinks, OutageFinder } from './outage-incidents.ts'
import { findRingChanges, findWaits } from './ring-incidents.ts'
import { readTestimony, type Testimony } from './testimony.ts'
import { listItems, type TimelineItem } from './timeline.ts'

/** The entries this long before and after a range are evidence for the incidents in it. */
export const LOOK_AROUND_MS: Millis = 120_000
/** This many like incidents, each this soon after the last, are one that repeats. */
const REPEATS = { count: 3, gapMs: 60_000 }

export interface MergeOptions {
  /** The members whose history was not read. */
  readonly unread?: readonly SurveyedNode[]
  /** Entries outside this range are only evidence. */
  readonly since?: number
  readonly until?: number
  /** Where the entries end, if that is in the past. What lasted until then is not open. */
  readonly readUntil?: number
}

export interface MergedHistory {
  /** Oldest first, like the items. */
  readonly incidents: readonly (Incident & { readonly text: string })[]
  readonly besides: readonly Disturbances[]
  readonly items: readonly TimelineItem[]
}

export function mergeHistories(
  histories: readonly AgentHistory[],
  options?: MergeOptions,
): MergedHistory {
  return mergeTestimonies(histories.map(readTestimony), options)
}

/** The second half of `mergeHistories`. An agent does the first for each reply as it arrives. */
export function mergeTestimonies(
  testimonies: readonly Testimony[],
  { unread = [], since = -Infinity, until = Infinity, readUntil = Infinity }: MergeOptions = {},
): MergedHistory {
  const nodes = new Map(
    [...unread, ...testimonies.map(({ agent }) => agent)].map((node) => [node.hostId, node]),
  )
  const byAgent = testimonies.map(({ others }) => others)
  const select = (...events: string[]): Observation[] =>
    byAgent.flatMap((entries) => entries.filter(({ event }) => events.includes(event)))

  const outages = new OutageFinder(testimonies, nodes).find()
  markVerdicts(outages)
  const items = listItems(testimonies.map(({ entries }) => entries))
  const faults = addLostQuorums(outages, select('quorum.lost', 'ring.frozen'))
  const involvement = new Involvement(faults)
  const incidents = [
    ...[
      ...faults,
      ...findBrokenLinks(testimonies),
      ...findFindings(byAgent, involvement),
      ...findEvents(items),
    ],
    ...[...findRingChanges(items), ...findWaits(byAgent)],
  ]
    .filter(({ start, end }) => start <= until && end >= since)
    .map((each) => (each.end > readUntil ? { ...each, end: readUntil, endsLater: true } : each))

  const isInRange = (time: number): boolean => time >= since && time <= until
  const listed = items.filter(({ first, last }) => first <= until && last >= since)
  const hostIds = new Map(nodes.values().map(({ name, hostId }) => [name, hostId]))
  const besides = countDisturbances(
    select('node.stalled').filter(({ time }) => isInRange(time)),
    listed,
    new Set(outages.flatMap(({ own }) => own)),
    (name, time) => involvement.includes(hostIds.get(name) ?? '', { from: time, to: time }),
  )
  const wording = new IncidentWording(nodes)
  return {
    incidents: foldRepeats(incidents).map((each) => ({ ...each, text: wording.describe(each) })),
    besides: besides.sort((a, b) => compareNatural(a.node.name, b.node.name)),
    items: listed,
  }
}

function markVerdicts(outages: readonly ChargedOutage[]): void {
  for (const outage of outages)
    for (const { entries } of outage.losses)
      for (const entry of entries)
        if (entry.event === 'member.down' || entry.event === 'member.up') entry.outage = outage
}

/** @returns the incidents, oldest first */
function foldRepeats(incidents: readonly Incident[]): Incident[] {
  const byStart = (a: Incident, b: Incident): number => a.start - b.start
  const getKey = ({ kind, cause, detail, nodes }: Incident): string =>
    [kind, cause, detail, ...nodes.map(({ hostId, name }) => hostId || name).sort()].join(' ')
  return [...Map.groupBy(incidents.toSorted(byStart), getKey).values()]
    .flatMap((same) =>
      splitWhere(same, ({ start }, previous) => start - previous.end > REPEATS.gapMs),
    )
    .flatMap((run) => {
      if (run.length < REPEATS.count || run[0].kind === 'wait' || run[0].cause === 'clock.stepped')
        return run
      const folded = {
        ...run[0],
        end: findMax(run, ({ end }) => end),
        endsLater: run.at(-1)?.endsLater ?? false,
        count: run.length,
        millis: findMax(run, ({ millis }) => millis),
        peers: run.flatMap(({ peers }) => peers),
        quorums: joinQuorums(run.flatMap(({ quorums }) => quorums)),
      }
      return createIncident(folded, run)
    })
    .sort(byStart)
}
