/** The output of `murmur explain NODE`: the node's state, who suspected it, and the evidence. */
import type { EvidenceEntry, Explanation } from '../../client/api/response-schemas.ts'
import type { Colours } from '../command-context.ts'
import { NO_COLOURS } from '../command-context.ts'
import { wrapParagraph } from '../terminal/clip.ts'
import { formatSteps, type TextFormat } from './advice.ts'
import { describeOutageGaps } from './history-gaps.ts'
import { describeOutageCause } from './outage-causes.ts'
import { formatPhi, noteCrashProof } from './phi.ts'
import { formatPaddedTable, formatTable } from './table.ts'
import { formatAge, formatClockTime, formatDateTime, formatElapsed } from './time.ts'
import { formatWait } from './tolerated-silence.ts'

const STATE_PHRASES: Readonly<Record<string, string>> = {
  up: 'has been up',
  suspect: 'has been suspected',
  down: 'has been down',
  left: 'left',
  removed: 'was removed',
  replaced: 'was replaced',
}

/** States that are reported as a point in time ("left at") rather than a period ("since"). */
const DEPARTURES: ReadonlySet<string> = new Set(['left', 'removed', 'replaced'])

/** Maximum number of reporters named in the summary. The evidence lists all of them. */
const MAX_REPORTERS = 3

/** A narrower terminal has no space for the age of each entry. */
const MIN_COLUMNS_FOR_AGE = 110

/** Entries of these kinds cancel all earlier suspicions. */
const SIGNS_OF_LIFE = new Set(['up', 'refuted'])

/** @param agentAddress the address of the agent that responded */
export function formatExplanation(
  explanation: Explanation,
  agentAddress: string,
  now: number,
  colours: Colours = NO_COLOURS,
  format: TextFormat = { columns: Infinity },
): string[] {
  const { columns } = format
  const steps = formatSteps(explanation, format)
  return [
    formatVerdict(explanation, now, colours),
    `Host ID ${explanation.hostId}`,
    ...wrapParagraph(formatReporters(explanation), columns),
    ...describeWait(explanation).flatMap((sentence) => wrapParagraph(sentence, columns)),
    '',
    ...formatEarlierOutages(explanation),
    ...formatEvidence(explanation.evidence, now, colours, columns),
    '',
    ...(steps.length === 0 ? [] : ['Steps:', ...steps, '']),
    ...wrapParagraph(
      `This is the view of the agent at ${agentAddress}. Use --api to ask another.`,
      columns,
    ),
  ]
}

function formatVerdict(
  { node, verdict, since }: Explanation,
  now: number,
  colours: Colours,
): string {
  const paint =
    verdict === 'up' ? colours.green : verdict === 'suspect' ? colours.yellow : colours.red
  if (since === null) return `${colours.bold(node)} ${paint(`is ${verdict}`)}.`
  const when = `${DEPARTURES.has(verdict) ? 'at' : 'since'} ${formatDateTime(since)} (${formatAge(since, now)})`
  return `${colours.bold(node)} ${paint(STATE_PHRASES[verdict] ?? `has been ${verdict}`)} ${when}.`
}

/** The first suspicion from each reporter since the node was last known to be alive. */
export function findSuspicionReports(evidence: readonly EvidenceEntry[]): EvidenceEntry[] {
  const from = evidence.findLastIndex((entry) => SIGNS_OF_LIFE.has(entry.kind))
  // Only suspicions carry a phi.
  const recent = evidence.slice(from + 1).filter((entry) => entry.phi !== null)
  return recent.filter((entry, i) => recent.findIndex((other) => other.by === entry.by) === i)
}

function formatReporters({ verdict, since, evidence }: Explanation): string {
  // Without `since` the agent has never seen the node, as the evidence already states.
  if ((verdict !== 'down' && verdict !== 'suspect') || since === null) return ''
  const reporters = findSuspicionReports(evidence).map(({ by, time, phi }) =>
    noteCrashProof(`${by ?? 'an unknown node'} at ${formatClockTime(time)}`, phi),
  )
  if (reporters.length === 0)
    return 'This agent saw no suspicion: the node announced its shutdown, or others reported it down.'
  const more = reporters.length - MAX_REPORTERS
  return `Suspected by ${reporters.slice(0, MAX_REPORTERS).join(', ')}${more > 0 ? ` and ${more} more` : ''}.`
}

function describeWait({ verdict, toleratedSilence }: Explanation): string[] {
  if (toleratedSilence === undefined) return []
  const condition =
    verdict === 'suspect' ? 'If it stays silent' : 'If it falls silent and others confirm that'
  return [`${condition}, it is marked down ${formatWait(toleratedSilence)}.`]
}

function formatEarlierOutages({ earlierOutages = [], historyGaps }: Explanation): string[] {
  const notes = describeOutageGaps(historyGaps)
  if (earlierOutages.length + notes.length === 0) return []
  const rows = earlierOutages.map(({ from, to, cause }) => [
    formatDateTime(from),
    to === null ? 'end not seen' : `for ${formatElapsed(to - from)}`,
    describeOutageCause(cause),
  ])
  return ['Earlier outages:', ...formatTable(rows), ...notes, '']
}

function formatEvidence(
  evidence: readonly EvidenceEntry[],
  now: number,
  colours: Colours,
  columns: number,
): string[] {
  if (evidence.length === 0)
    return ['No evidence: its state has not changed since it was first seen.']
  const ifWide = (cell: string): string[] => (columns >= MIN_COLUMNS_FOR_AGE ? [cell] : [])
  const [head = '', ...rows] = formatPaddedTable([
    ['Time', ...ifWide('Age'), 'Event', 'By', 'Phi'],
    ...evidence.map(({ time, kind, by, phi }) => [
      formatClockTime(time),
      ...ifWide(formatAge(time, now)),
      kind,
      by ?? '',
      formatPhi(phi),
    ]),
  ])
  return [
    'Evidence, oldest first:',
    colours.dim(`${head}  Detail`),
    ...rows.flatMap((row, i) => wrapParagraph(evidence[i]?.detail ?? '', columns, `${row}  `)),
  ]
}
