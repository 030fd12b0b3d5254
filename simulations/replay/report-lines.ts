/**
 * Formats a replay report as text: how far it got, why it stopped, and the node's state at that
 * point.
 */
import { formatPhi } from '../../src/cli/layout/phi.ts'
import { formatStatus } from '../../src/cli/layout/status.ts'
import { formatPaddedTable, formatTable } from '../../src/cli/layout/table.ts'
import { formatClockTime, formatDateTime, formatElapsed } from '../../src/cli/layout/time.ts'
import type { Colours } from '../../src/cli/command-context.ts'
import type { DifferenceReport, ReplayReport } from './report.ts'

/** The JSON output has all entries. */
const MAX_EVIDENCE_LINES = 20

export function formatReplayReport(report: ReplayReport, colours: Colours): string[] {
  return [
    `${colours.bold(report.node)} at ${formatDateTime(Date.parse(report.at))}, ${formatProgress(report)}`,
    formatVerdict(report, colours),
    ...(report.difference === null ? [] : ['', ...formatDifference(report.difference, colours)]),
    '',
    ...formatStatus(report.status, { showNames: true, colours }),
    '',
    ...formatEvidence(report, colours),
    '',
    ...formatCounters(report),
  ]
}

function formatProgress({ step, steps, segment, began, at }: ReplayReport): string {
  const span = formatElapsed(Date.parse(at) - Date.parse(began))
  return `step ${step}: ${steps} steps in ${span}, segment ${segment}`
}

function formatVerdict(report: ReplayReport, { green, red }: Colours): string {
  const hash = `trace hash ${report.traceHash}`
  const progressText = `identical up to here, ${hash}`
  switch (report.stopped) {
    case 'end':
      if (report.recordedHash === report.traceHash)
        return `${green('Identical to the end')}, ${hash} as recorded.`
      return `${red('The trace hash differs')}: ${hash}, recorded ${report.recordedHash ?? '-'}.`
    case 'cut':
      return `${green('Identical to the last complete step')}, ${hash}; the file ends there.`
    case 'damaged':
      return `${red('The file is corrupt after this step')}; ${progressText}.`
    case 'time':
    case 'event':
      return `${green('Identical up to here')}, ${hash}.`
    case 'difference':
      return `${red('The next step differs from the recording')}; ${progressText}.`
  }
}

function formatDifference(difference: DifferenceReport, colours: Colours): string[] {
  const list = (effects: readonly string[]): string[] =>
    effects.length === 0 ? ['  nothing'] : effects.map((effect) => `  ${effect}`)
  return [
    `Step ${difference.step} at ${formatClockTime(Date.parse(difference.at))}: ${difference.input}`,
    colours.dim('recorded'),
    ...list(difference.expected),
    colours.dim('found'),
    ...list(difference.found),
  ]
}

function formatEvidence(report: ReplayReport, colours: Colours): string[] {
  const all = report.evidence
    .flatMap(({ node, evidence }) => evidence.map((entry) => ({ node, ...entry })))
    .sort((a, b) => Date.parse(a.time) - Date.parse(b.time))
  if (all.length === 0) return ['There is no evidence yet.']
  const shown = all.slice(-MAX_EVIDENCE_LINES)
  const rows = shown.map((entry) => [
    formatClockTime(Date.parse(entry.time)),
    entry.node,
    entry.kind,
    entry.by,
    formatPhi(entry.phi),
    entry.detail,
  ])
  const columns = ['Time', 'Node', 'Event', 'Source', 'Phi', 'Reason']
  const [head = '', ...lines] = formatTable([columns, ...rows])
  const omissionNote =
    all.length > shown.length ? ` (the last ${shown.length} of ${all.length})` : ''
  return [`Evidence, oldest first${omissionNote}:`, colours.dim(head), ...lines]
}

function formatCounters({ counters, health }: ReplayReport): string[] {
  const entries = Object.entries({ 'health score': health, ...counters })
  return [
    'Counters:',
    ...formatPaddedTable(entries.map(([name, count]) => [`  ${name}`, String(count)])),
  ].map((line) => line.trimEnd())
}
