/** The tables of `bench/simulated.ts`, and the costs of the built-in scenarios. */
import { formatCount, formatNumber, NOT_MEASURED, type Table } from './cells.ts'
import {
  HEAVY_LOSS_CASES,
  HEAVY_LOSS_PROTOCOLS,
  MAX_SIMULATION_SECONDS,
  type RecordOf,
} from './records.ts'
import type { Results } from './results.ts'

const NOISE_TITLES: Readonly<Record<string, string>> = {
  pauses: 'Two hosts pause',
  jitter: 'Two hosts have heavy-tailed delays',
  'moving-pauses': 'The pauses move between hosts',
}

export function noise(results: Results): Table {
  const format = ({ falseDowns, margin }: RecordOf<'noise'>['phi']): string =>
    `${Math.round(falseDowns)} ± ${Math.round(margin)}`
  return [
    ['Noise', '`phiThreshold`', 'Detection', 'False downs with phi', 'With a fixed timeout'],
    ...results
      .list('noise', 'noise')
      .map(({ noise: name, phiThreshold, phi, fixed }) => [
        NOISE_TITLES[name] ?? name,
        String(phiThreshold),
        formatNumber(phi.detectionSeconds, ' s'),
        format(phi),
        format(fixed),
      ]),
  ]
}

export function heavyLoss(results: Results): Table {
  const formatTime = (seconds: number | null): string =>
    seconds === null ? 'never' : formatNumber(seconds, ' s')
  const rows = HEAVY_LOSS_CASES.flatMap(({ nodes, rounds }) =>
    HEAVY_LOSS_PROTOCOLS.flatMap(({ protocol, isLimited }) =>
      results
        .list('heavy-loss', 'heavy-loss', { nodes, protocol, isLimited })
        .map((record) => [
          `\`${protocol}${isLimited ? `:rounds=${rounds}` : ''}\``,
          formatCount(nodes),
          formatTime(record.medianSeconds),
          formatTime(record.p99Seconds),
          `${Number((100 * record.unfinishedShare).toFixed(1))} %`,
        ]),
    ),
  )
  return [['Protocol', 'Nodes', 'Median', '99th percentile', 'Unfinished runs'], ...rows]
}

export function scenarioCost(results: Results): Table {
  const format = (run: RecordOf<'simulator-cost'> | undefined): string => {
    if (run === undefined) return NOT_MEASURED
    if (run.isCutOff === true) return `over ${MAX_SIMULATION_SECONDS} s`
    const cost = `${formatNumber(run.cpuSeconds, ' s')}, ${formatNumber(run.residentMib, ' MiB')}`
    return run.hasFailed === true ? `${cost}; it fails` : cost
  }
  const commit = results.findOtherCommit('scenario-cost-large')
  return [
    ['Scenario', '100 nodes', `1,000 nodes${commit === undefined ? '' : ` (commit ${commit})`}`],
    ...results
      .list('scenario-cost', 'simulator-cost')
      .map((run) => [
        `\`${run.scenario}\``,
        format(run),
        format(results.find('scenario-cost-large', 'simulator-cost', { scenario: run.scenario })),
      ]),
  ]
}
