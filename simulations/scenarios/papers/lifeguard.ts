/**
 * Reproduces Table IV of the Lifeguard paper: SWIM's false positives with each part of Lifeguard.
 */
import { Random } from '../../../src/base/random.ts'
import { stallScenario } from '../built-in/stall.ts'
import { requireProtocol, createPaperRun, type Paper } from './paper.ts'

/**
 * By variant: the paper's FP and FP- (false positives at healthy members), as a percentage of plain
 * SWIM's.
 */
const PUBLISHED = [
  ['swim', '100', '100'],
  ['swim+probe', '67.7', '32.9'],
  ['swim+suspicion', '3.0', '6.7'],
  ['swim+buddy', '94.1', '44.6'],
  ['lifeguard', '1.5', '1.9'],
] as const

/** One cell of the paper's parameter grid, run for a quarter of its duration. */
const GRID_CELL = { nodes: 128, stalled: 16, stop: 8192, run: 64, span: 32_768 }

export const lifeguardPaper: Paper = {
  name: 'lifeguard',
  source:
    'Dadgar, Phillips and Currey, "Lifeguard: Local Health Awareness for More Accurate Failure ' +
    'Detection", 2018 (arXiv 1707.00788), Table IV',
  claim: 'Lifeguard raises 1.5 % of the false alarms that plain SWIM does.',
  setup:
    '128 nodes, of which 16 repeatedly pause for 8.2 s and run for 64 ms, for 33 s. The ' +
    'paper runs every combination of 9, 6 and 8 values of these parameters, ten times, for ' +
    '120 s.',
  runs: PUBLISHED.map(([name]) => {
    const built = stallScenario.build(GRID_CELL, Random.from(1))
    if (built.kind === 'refused') throw new RangeError('a cell of the grid is valid')
    return createPaperRun(built.scenario, requireProtocol(name), 1)
  }),
  table: (summaries) => {
    const all = summaries.map(({ falseAlarms }) => falseAlarms ?? 0)
    const healthy = summaries.map(({ falseAlarmsAtHealthy }) => falseAlarmsAtHealthy ?? 0)
    return {
      head: ['', 'false alarms', '% of SWIM', 'paper', 'at healthy, %', 'paper'],
      rows: PUBLISHED.map(([name, published, atHealthy], i) => [
        name,
        String(all[i]),
        formatPercentage(all[i], all[0]),
        published,
        formatPercentage(healthy[i], healthy[0]),
        atHealthy,
      ]),
    }
  },
  plot: {
    title: 'Lifeguard: false alarms',
    unit: '% of plain SWIM',
    measuredColumn: 2,
    publishedColumn: 3,
  },
  differences:
    "This is one cell of the paper's grid with one seed, and percentages of fewer than a " +
    "hundred alarms are rough. Healthy nodes raise no alarms here, against 0.4 % of SWIM's " +
    'in the paper. Why local health aware probes prevent more than in the paper is not known.',
}

function formatPercentage(part = 0, whole = 0): string {
  return whole === 0 ? '-' : ((100 * part) / whole).toFixed(1)
}
