/** The output of `murmur history`: one line for each occurrence, and what was not read. */
import { formatCount } from '../../../base/text/quantity.ts'
import type { Colours } from '../../../cli/command-context.ts'
import { describeEmptyHistory, describeHistoryGaps } from '../../../cli/layout/history-gaps.ts'
import { describeOutageCause } from '../../../cli/layout/outage-causes.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatRange } from '../../../cli/layout/time-labels.ts'
import { formatDateTime, formatElapsed } from '../../../cli/layout/time.ts'
import type { HistoryResponse } from '../../../client/api/history-schemas.ts'

type Item = HistoryResponse['items'][number]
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

export function formatHistory(history: HistoryResponse, colours: Colours): string[] {
  const { since, until, agents, items } = history
  const range = formatRange(since, until)
  const [head = '', ...rows] = formatTable([
    ['Time', 'Agents', 'Last', 'Event'],
    ...items.map((item) => formatRow(item, colours)),
  ])
  const notes = [
    `Read from ${formatCount(agents, 'agent')}: ${range}.`,
    ...(items.some(({ uncertain }) => uncertain)
      ? [
          "~ marks a time that may be wrong, because the agent's clock has been set since, or is off.",
        ]
      : []),
    ...describeHistoryGaps(history),
  ]
  return [
    ...(rows.length === 0 ? [describeEmptyHistory(history)] : [colours.dim(head), ...rows]),
    '',
    ...notes,
  ]
}

function formatRow(item: Item, colours: Colours): string[] {
  const { time, last, agents, node, uncertain, event, own } = item
  const subject = node === null ? '' : `${node} `
  const verdict = subject + describe(item)
  return [
    formatDateTime(Date.parse(time)) + (uncertain ? '~' : ''),
    String(agents),
    agents > 1 ? `+${formatElapsed(Date.parse(last) - Date.parse(time))}` : '',
    (event === 'member.down' ? colours.red(verdict) : verdict) +
      (own.length === 0 ? '' : `; ${subject}${own.map(describe).join(', ')}`),
  ]
}

function describe({ event, detail = '', millis = 0 }: Occurrence): string {
  return PHRASES.get(event)?.(detail, millis) ?? `${event} ${detail}`.trimEnd()
}
