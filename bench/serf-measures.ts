/**
 * Defines the rows of the comparison with Serf: the experiment, the result to read, and the target.
 */

import { median, formatMedianAndRange } from './statistics.js'

export interface RowPlan {
  readonly name: string
  readonly experiment: string
  readonly args: readonly string[]
  /** Number of fresh clusters. Serf uses `serfRuns` instead, if that is set. */
  readonly runs: number
  readonly serfRuns?: number
  /** Dotted path of the value in the lab's result. `aggregation` selects how the values are aggregated. */
  readonly resultPath: string
  readonly aggregation: 'median' | 'sum' | 'max'
  readonly unit: string
  /**
   * The target: at most a multiple of Serf's result, at most a fixed number, or fewer than Serf.
   */
  readonly target: { readonly times: number } | { readonly max: number } | { readonly fewer: true }
}

/**
 * Budget of an idle agent: CPU in ms per second, memory in MiB, and the factor allowed with
 * encryption.
 */
export const IDLE_BUDGET = { cpu: 4, memory: 70, encryptionFactor: 4 / 3 } as const

/** Six kills per fresh cluster. */
const TOTAL_KILLS = 54

const detectArgs = (kill: number): readonly string[] => [
  '--n',
  '30',
  '--times',
  '6',
  '--kill',
  `${kill}`,
]

export interface RowFigures {
  readonly name: string
  readonly serf: readonly number[]
  readonly murmur: readonly number[]
  /** Clusters that did not finish. They contribute no values, and count as failures. */
  readonly failed: Readonly<Record<'serf' | 'murmur', number>>
}

export const rows: readonly RowPlan[] = [
  killRow(': detection by all agents', 'last', 's', { max: 0.7 }, 'median'),
  killRow(': slowest detection', 'last', 's', { max: 1 }, 'max'),
  killRow(': false positives', 'false_failed', 'events', { fewer: true }, 'sum'),
  createRowPlan(
    'crash of 3 of 30: detection by all agents',
    'detect',
    detectArgs(3),
    2,
    'last',
    's',
    {
      max: 0.8,
    },
  ),
  createRowPlan(
    'propagation of a graceful leave, 30 agents',
    'detect',
    [...detectArgs(1), '--how', 'leave'],
    1,
    'last',
    's',
    {
      times: 1,
    },
  ),
  bootstrapRow(30, { times: 1 }),
  bootstrapRow(60, { max: 3 }),
  createRowPlan(
    'convergence after a 60 s partition heals (starts spread over 40 s)',
    'partition',
    ['--n', '30', '--secs', '60', '--over', '40', '--jitter', '0'],
    3,
    'whole_s',
    's',
    { max: 5 },
  ),
  ...[30, 60, 100].flatMap((n) => steadyRows(n)),
  stressRow('false positives, 8 of 32 paused 8 s, running 0.5 s', 8, 8, 0.5, 3),
  stressRow('false positives, 16 of 32 paused 8 s, running 0.1 s', 16, 8, 0.1, 3),
  stressRow('false positives, 16 of 32 paused 16 s, running 0.1 s', 16, 16, 0.1, 3),
  lossRow(40),
  lossRow(50),
]

function createRowPlan(
  name: string,
  experiment: string,
  args: readonly string[],
  runs: number,
  resultPath: string,
  unit: string,
  target: RowPlan['target'],
  aggregation: RowPlan['aggregation'] = 'median',
): RowPlan {
  return { name, experiment, args, runs, resultPath, unit, target, aggregation }
}

/** A row for kill detection. Serf detects so much more slowly that it gets only three clusters. */
function killRow(
  name: string,
  resultPath: string,
  unit: string,
  target: RowPlan['target'],
  aggregation: RowPlan['aggregation'],
): RowPlan {
  const row = createRowPlan(
    `crash of 1 of 30${name}`,
    'detect',
    detectArgs(1),
    TOTAL_KILLS / 6,
    resultPath,
    unit,
    target,
    aggregation,
  )
  return { ...row, serfRuns: 3 }
}

function bootstrapRow(n: number, target: RowPlan['target']): RowPlan {
  const name = `convergence after the last agent is ready, ${n} agents`
  return createRowPlan(name, 'bootstrap', ['--n', `${n}`], 8, 'whole_after_ready_s', 's', target)
}

function steadyRows(n: number): RowPlan[] {
  const args = ['--n', `${n}`, '--windows', '1']
  const runs = 2
  return [
    createRowPlan(
      `traffic of an idle agent, ${n}`,
      'steady',
      args,
      runs,
      'bytes_per_s.median',
      'B/s',
      {
        times: 1,
      },
    ),
    createRowPlan(
      `CPU time of an idle agent, ${n}`,
      'steady',
      args,
      runs,
      'cpu_ms_per_s.median',
      'ms/s',
      {
        max: IDLE_BUDGET.cpu,
      },
    ),
    createRowPlan(
      `memory of an idle agent, ${n}`,
      'steady',
      args,
      runs,
      'rss_MiB.median',
      'MiB RSS',
      {
        max: IDLE_BUDGET.memory,
      },
    ),
  ]
}

function stressRow(name: string, slow: number, down: number, up: number, runs: number): RowPlan {
  const args = [
    '--n',
    '32',
    '--slow',
    `${slow}`,
    '--down',
    `${down}`,
    '--up',
    `${up}`,
    '--secs',
    '48',
    '--settle',
    '8',
  ]
  return createRowPlan(name, 'stress', args, runs, 'false.events', 'events', { fewer: true }, 'sum')
}

function lossRow(percent: number): RowPlan {
  const args = ['--n', '30', '--loss', `${percent}`, '--secs', '48', '--settle', '8']
  return createRowPlan(
    `false positives, ${percent} % loss`,
    'loss',
    args,
    4,
    'false.events',
    'events',
    { fewer: true },
    'sum',
  )
}

export function aggregateValues(plan: RowPlan, values: readonly number[]): number {
  if (plan.aggregation === 'median') return median(values)
  if (plan.aggregation === 'max') return Math.max(...values)
  return values.reduce((sum, value) => sum + value, 0)
}

/** Formats the median with its range, or the sum with its terms, including the unit. */
export function formatRowValues(plan: RowPlan, values: readonly number[]): string {
  if (values.length === 0) return 'none'
  if (plan.aggregation !== 'sum') return `${formatMedianAndRange(values)} ${plan.unit}`
  const sum = aggregateValues(plan, values)
  const unit = sum === 1 ? 'event' : 'events'
  const runs = values.length === 1 ? 'run' : 'runs'
  const parts = sum === 0 || values.length === 1 ? '' : ` (${values.join(', ')})`
  return `${sum} ${unit} in ${values.length} ${runs}${parts}`
}

export function formatRowTarget(plan: RowPlan): string {
  if ('max' in plan.target) return `at most ${plan.target.max} ${plan.unit}`
  if (!('times' in plan.target)) return 'fewer than Serf, or 0'
  return plan.target.times === 1 ? "at most Serf's" : `at most ${plan.target.times} of Serf's`
}

/** Whether Murmuration meets the row's target; undefined if either system has no values. */
export function meetsRowTarget(
  plan: RowPlan,
  { murmur: ours, serf: theirs, failed }: RowFigures,
): boolean | undefined {
  if (ours.length === 0 || theirs.length === 0) return undefined
  if (failed.murmur > 0) return false
  const a = aggregateValues(plan, ours)
  const b = aggregateValues(plan, theirs)
  if ('times' in plan.target) return a <= b * plan.target.times
  if ('max' in plan.target) return a <= plan.target.max
  return b > 0 ? a < b : a === 0
}
