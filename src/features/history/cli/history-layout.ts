/** The output of `murmur history`: one line for each incident or each entry, and what was not read. */
import { formatCount } from '../../../base/text/quantity.ts'
import type { Colours } from '../../../cli/command-context.ts'
import { describeEmptyHistory, describeHistoryGaps } from '../../../cli/layout/history-gaps.ts'
import { describeOutageCause } from '../../../cli/layout/outage-causes.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatRange, insertDayLabels } from '../../../cli/layout/time-labels.ts'
import { formatClockTime, formatDateTime, formatElapsed } from '../../../cli/layout/time.ts'
import type { HistoryResponse } from '../../../client/api/history-schemas.ts'
import { formatIncidentLength, isOutage } from '../../common/cli/incident-list.ts'

type Item = HistoryResponse['items'][number]
type Incident = NonNullable<HistoryResponse['incidents']>[number]
type Occurrence = Item['own'][number]

/** What follows the node's name. An entry about the whole ring has no name before it. */
const PHRASES = new Map<string, (detail: string, millis: number) => string>([
  ['member.up', () => 'is up'],
  ['member.down', (cause) => `is down: ${describeOutageCause(cause)}`],
  ['member.refuted', (_, millis) => `was suspected for ${formatElapsed(millis)}`],
  ['member.left', () => 'has left'],
  ['member.removed', (as) => `was ${as}`],
  ['node.stalled', (_, millis) => `stalled for ${formatElapsed(millis)}`],
  ['agent.ready', () => 'started'],
  ['agent.configured', (change) => `set ${change} for this run`],
  ['agent.stopping', (how) => `stopped (${how})`],
  ['agent.unstopped', () => 'found no stop recorded for its previous run'],
  ['link.broken', () => 'is reached only through others'],
  ['link.healed', () => 'is reached directly again'],
  ['quorum.lost', (quorum) => `lacks ${quorum.replace(' ', ' for ')}`],
  ['quorum.regained', (quorum) => `has ${quorum.replace(' ', ' for ')} again`],
  ['change.waits', (change) => `waiting: the ${change}`],
  ['change.proceeds', (change) => `no longer waiting: the ${change.replace(/: .*/, '')}`],
  ['ring.caught-up', (detail) => `caught up with the earlier ring ${detail}`],
  ['self.reborn', () => 'rejoined with a new generation'],
  ['self.banned', (as) => `learned that it was ${as}`],
  [
    'clock.stepped',
    (_, millis) =>
      `found its clock set ${millis < 0 ? 'back' : 'forward'} by ${formatElapsed(Math.abs(millis))}`,
  ],
  ['history.gap', () => 'lost earlier entries, which it could not write'],
  ['finding.started', (code) => `reports ${code}`],
  ['finding.ended', (code) => `no longer reports ${code}`],
  ['store.failed', () => 'failed to write to its disk'],
  ['ring.changed', (detail) => `ring ${detail}`],
  ['ring.frozen', () => 'ring voters lost their quorum'],
  ['ring.thawed', () => 'ring voters regained their quorum'],
  ['ring.withdrawn', (code) => `withdrew a change request (${code})`],
  ['ring.refused', () => 'could not enter the ring'],
  ['ring.muted', () => 'stopped voting on ring changes'],
  ['ring.conflict', () => 'saw two records for one epoch'],
  ['ring.dissolved', () => 'left its ring for an older one'],
])

/** An agent of 0.14.0 sends no incidents. */
export function formatHistory(history: HistoryResponse, all: boolean, colours: Colours): string[] {
  const { since, until, agents, items, besides = [], omittedKinds } = history
  const incidents = all ? undefined : history.incidents
  const lines = incidents
    ? [
        ...formatIncidents(incidents, colours),
        ...besides.map(({ text }, i) => `${i === 0 ? 'Besides:' : '        '} ${text}.`),
      ]
    : formatItems(items, colours)
  const omitted = omittedKinds?.filter(({ event }) => event.startsWith('incident.') === !!incidents)
  const shown = omitted && {
    omitted: omitted.reduce((sum, it) => sum + it.count, 0),
    omittedKinds: omitted,
  }
  return [
    ...(lines.length === 0 ? [describeEmptyHistory(history)] : lines),
    '',
    `Read from ${formatCount(agents, 'agent')}: ${formatRange(since, until)}.`,
    ...((incidents ?? items).some(({ uncertain }) => uncertain)
      ? [
          "~ marks a time that may be wrong, because its agent's clock was set or is off, or an older agent was catching up.",
        ]
      : []),
    ...describeHistoryGaps({ ...history, ...shown }),
  ]
}

function formatIncidents(incidents: readonly Incident[], colours: Colours): string[] {
  const times = incidents.map(({ start }) => Date.parse(start))
  const rows = incidents.map((incident) => {
    const { start, uncertain, text } = incident
    return [
      formatClockTime(Date.parse(start)).slice(0, -'.000'.length) + (uncertain ? '~' : ''),
      formatIncidentLength(incident),
      isOutage(incident) ? colours.red(text) : text,
    ]
  })
  return insertDayLabels(times, formatTable(rows))
}

function formatItems(items: readonly Item[], colours: Colours): string[] {
  const [head = '', ...rows] = formatTable([
    ['Time', 'Agents', 'Last', 'Event'],
    ...items.map((item) => formatRow(item, colours)),
  ])
  return rows.length === 0 ? [] : [colours.dim(head), ...rows]
}

function formatRow(item: Item, colours: Colours): string[] {
  const { time, last, agents, observers, node, uncertain, event, own } = item
  const subject = node === null ? '' : `${node} `
  const verdict = subject + describe(item)
  return [
    formatDateTime(Date.parse(time)) + (uncertain ? '~' : ''),
    String(agents),
    agents > 1 ? `+${formatElapsed(Date.parse(last) - Date.parse(time))}` : '',
    (event === 'member.down' ? colours.red(verdict) : verdict) +
      (own.length === 0 ? '' : `; ${subject}${own.map(describe).join(', ')}`) +
      (observers?.some((name) => name !== node) ? ` (seen by ${observers.join(', ')})` : ''),
  ]
}

function describe({ event, detail = '', millis = 0 }: Occurrence): string {
  return PHRASES.get(event)?.(detail, millis) ?? `${event} ${detail}`.trimEnd()
}
