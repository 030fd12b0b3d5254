/**
 * The order of the columns of a sweep's runs. Scripts select columns by position, so the released
 * ones keep theirs, and any other follows them, wherever its option or measure is declared.
 */
import type { RunRow } from './data-folder.ts'

/** The released options of each scenario, after `nodes`. */
const RELEASED_OPTIONS: Readonly<Partial<Record<string, readonly string[]>>> = {
  convergence: ['loss'],
  bootstrap: ['spread'],
  detection: ['crash'],
  loss: ['loss', 'span'],
  stall: ['stalled', 'stop', 'span', 'what'],
  noise: ['noise', 'victim', 'span'],
  flipflop: ['fault', 'faulty'],
  partition: ['span', 'minority'],
  churn: ['every', 'span'],
  rolling: ['down', 'gap'],
  wan: ['loss'],
}

function listSpreadColumns(event: string): string[] {
  return ['FirstMs', 'MedianMs', 'P99Ms', 'LastMs', 'Missed'].map((suffix) => event + suffix)
}

/** The columns after the parameters, as far as version 0.6.0 had them. */
const RELEASED_RESULTS: readonly string[] = [
  ...['detection', 'departure', 'arrival', 'fact'].flatMap(listSpreadColumns),
  ...['factRounds', 'factHops', 'factMessages', 'factBytes', 'wholeMs', 'agreedMs'],
  ...['falseAlarms', 'falseAlarmsAtHealthy', 'troubledCalledDown', 'suspicions', 'refutations'],
  ...['viewSizes', 'mostTables', 'steadyBytesPerSecond', 'bytesPerSecond', 'mostBytesPerSecond'],
  ...['detectionCoverage', 'departureCoverage', 'arrivalCoverage', 'factCoverage'],
  ...['partitionCoverage', 'wholeCoverage', ...listSpreadColumns('partition')],
  ...['traceHash', 'violation', 'repeat', 'runMs'],
]

/** The released options that follow `RELEASED_RESULTS`, because they came after those columns. */
const LATER_OPTIONS: Readonly<Partial<Record<string, readonly string[]>>> = {
  rebalance: [
    ...['joins', 'leaves', 'deaths', 'tokens', 'racks', 'replicas'],
    ...['loss', 'partition', 'minority'],
  ],
}

/** The last of the released columns. A release appends those that it has added. */
const LAST_COLUMNS: readonly string[] = [
  ...['ringFinalMs', 'ringCoverage', 'ringRequestsMs', 'ringRatifiedMs', 'ringEpochs'],
  ...['ringProposers', 'ringProposals', 'ringCompeting', 'ringBytes', 'ringMovedPercent'],
  ...['ringMinimumPercent', 'ringFullestBeforePercent', 'ringFullestAfterPercent'],
  ...['size', 'ringLostQuorumPercent', 'ringLostPercent', 'totalMessages', 'totalBytes'],
  ...[...listSpreadColumns('deadHost'), 'deadHostCoverage', 'simulatedMs'],
]

/** @param settings the names that `--set` gives, in its order */
export function orderColumns(row: RunRow, scenario: string, settings: readonly string[]): RunRow {
  const released = [
    ...['run', 'scenario', 'protocol', 'seed', 'nodes', ...(RELEASED_OPTIONS[scenario] ?? [])],
    ...['delay', 'profile', ...settings, ...RELEASED_RESULTS],
    ...(LATER_OPTIONS[scenario] ?? []),
    ...LAST_COLUMNS,
  ]
  const placeholders = released.filter((name) => name in row).map((name) => [name, null] as const)
  // A key keeps the position at which it first occurs.
  return { ...Object.fromEntries(placeholders), ...row }
}
