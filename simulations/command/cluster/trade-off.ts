/** The output of `murmur simulate cluster`: one row for each choice of settings, and how to apply one. */
import { command, msg, renderMessage } from '../../../src/base/text/message.ts'
import { flagName } from '../../../src/base/settings/settings.ts'
import { createColours, type CommandContext } from '../../../src/cli/command-context.ts'
import { isDetectorSetting } from '../../../src/cluster/detector-overrides.ts'
import { DEFAULT_VARIANT } from '../../protocols/configurations.ts'
import { getMeasure, type MeasureName } from '../../scenarios/measures/declarations.ts'
import { formatMeasureValue, UNFINISHED } from '../../scenarios/measures/labels.ts'
import { describeSweepBound } from '../false-alarm-bound.ts'
import { formatParameter, formatParameterValue, getParameterLabel } from '../parameters.ts'
import type { RunGroup } from '../sweep/tally.ts'
import { formatDefinitions, formatIndentedTable, formatParagraph } from '../text-layout.ts'

/** The profile and every gossip setting in force, as text without units. */
export type PresentSettings = Readonly<Record<string, string>>

const COLUMNS: readonly (readonly [header: string, MeasureName, 'mean' | 'least' | 'median'])[] = [
  ['crash', 'detectionLastMs', 'mean'],
  ['dead host', 'deadHostLastMs', 'mean'],
  ['update', 'factLastMs', 'mean'],
  ['gossip', 'steadyBytesPerSecond', 'mean'],
  ['first down', 'deadHostFirstMs', 'least'],
  ['median', 'deadHostFirstMs', 'median'],
]

const LEGEND = [
  [
    'crash, dead host',
    'mean time until all nodes know that a process has ended, or that a host is silent',
  ],
  ['update', 'mean time until all nodes have a metadata update'],
  ['gossip', 'traffic per node of gossip alone, without the ring, rows and encryption'],
  [
    'first down',
    'the least time until the first node marks a silent host down, and the median. A pause that long causes a down, so only shorter ones are tolerated',
  ],
] as const

const REPLAY_LEGEND = ['downs', 'how many of the real silences cause a down, on average'] as const

/** The results of the replay of real silences. */
export interface ReplayColumn {
  describeRow(group: RunGroup): string
  /** Undefined unless the row of the present settings differs much from what happened. */
  describeMismatch(): string | undefined
}

export function formatTradeOff(
  groups: readonly RunGroup[],
  present: PresentSettings,
  context: CommandContext,
  replay?: ReplayColumn,
): string[] {
  const colours = createColours(context)
  const varied = Object.keys(groups[0]?.varied ?? {})
  const hasProtocols = groups.some(({ protocol }) => protocol !== DEFAULT_VARIANT.name)
  const hasAlarms = groups.some(({ spreads }) => (spreads['falseAlarms']?.most ?? 0) > 0)
  const columns = hasAlarms
    ? [...COLUMNS, ['false alarms', 'falseAlarms', 'mean'] as const]
    : COLUMNS
  const labels = [...varied.map(getParameterLabel), ...(hasProtocols ? ['protocol'] : [])]
  const rows = groups.map((group) => {
    const cells = [
      ...Object.entries(group.varied).map(([name, value]) => formatParameterValue(name, value)),
      ...(hasProtocols ? [group.protocol] : []),
    ]
    const isPresent = isPresentRow(group, present)
    return [
      ...(cells.length === 0
        ? ['present']
        : cells.map((cell, i) => (isPresent && i === cells.length - 1 ? `${cell} *` : cell))),
      ...columns.map(([, name, statistic]) =>
        name in group.unfinished
          ? UNFINISHED
          : formatMeasureValue(group.spreads[name]?.[statistic], getMeasure(name).unit),
      ),
      ...(replay ? [replay.describeRow(group)] : []),
    ]
  })
  const replayColumns = replay ? [REPLAY_LEGEND] : []
  const keys = labels.length === 0 ? ['settings'] : labels
  const legend = [
    ...(labels.length === 0 ? [] : [['*', 'the present settings'] as const]),
    ...LEGEND,
    ...replayColumns,
  ]
  return [
    ...formatIndentedTable(
      [...keys, ...[...columns, ...replayColumns].map(([header]) => header)],
      rows,
      colours,
      keys.length,
    ),
    '',
    ...formatDefinitions(legend).map((line) => colours.dim(line)),
    ...[replay?.describeMismatch() ?? [], describeSweepBound(groups)]
      .flat()
      .flatMap((text) => ['', ...formatParagraph(text)]),
  ]
}

export function isPresentRow(
  row: Pick<RunGroup, 'protocol' | 'varied'>,
  present: PresentSettings,
): boolean {
  return row.protocol === DEFAULT_VARIANT.name && listChanges(row, present).length === 0
}

/**
 * Says how to apply the last row that changes something, which has the highest values.
 * @param named the settings that the command line gives
 * @param isTunable whether `config set` takes the settings of the failure detector
 */
export function formatApplyExample(
  groups: readonly RunGroup[],
  present: PresentSettings,
  named: readonly string[],
  isTunable: boolean,
  { out }: CommandContext,
): string[] {
  const changes = groups
    .map((group) => addKeptValues(listChanges(group, present), present, named))
    .findLast(({ length }) => length > 0)
  if (changes === undefined)
    return formatParagraph(
      'To compare other settings, add --set phiThreshold=4,12 or --profile calm,wan.',
    )
  const { live = [], fixed = [] } = Object.groupBy(changes, ([name]) =>
    isTunable && isDetectorSetting(name) ? 'live' : 'fixed',
  )
  const flags = fixed.map(([name, value]) => `${flagName(name)}=${value}`)
  const note =
    'The failure detector can be tuned without a restart only once the cluster has a ring.'
  return [
    ...(fixed.some(([name]) => isDetectorSetting(name)) ? formatParagraph(note) : []),
    `For example, to apply ${changes.map((change) => formatParameter(...change)).join(', ')}:`,
    ...live.map(
      (change) =>
        `  ${renderMessage(msg`${command('config set', ...change)}`, out.style).replaceAll('`', '')}`,
    ),
    ...(flags.length === 0
      ? []
      : [`  restart every agent, one at a time, with ${flags.join(' ')}`]),
  ]
}

function listChanges(
  { varied }: Pick<RunGroup, 'varied'>,
  present: PresentSettings,
): [string, string][] {
  return Object.entries(varied).filter(([name, value]) => value !== (present[name] ?? value))
}

/** Adds the present values that a row keeps, and that its profile could otherwise replace. */
function addKeptValues(
  changes: [string, string][],
  present: PresentSettings,
  named: readonly string[],
): [string, string][] {
  const changed = new Set(changes.map(([name]) => name))
  if (!changed.has('profile')) return changes
  const kept = Object.entries(present).filter(
    ([name]) => named.includes(name) && !changed.has(name) && !isDetectorSetting(name),
  )
  return [...changes, ...kept]
}
