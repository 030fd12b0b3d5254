/**
 * Reproduces Figure 3(a) of the SWIM paper: the time to the first detection of a crash is
 * independent of the group size.
 */
import { Random } from '../../../src/base/random.ts'
import { suspicionTimeout } from '../../../src/gossip/detector/silence-estimate.ts'
import { protocolSettings } from '../../../src/gossip/protocol-settings.ts'
import { mean } from '../../engine/statistics.ts'
import type { Summary } from '../measures/summary.ts'
import { detectionScenario } from '../built-in/detection.ts'
import { requireProtocol, createPaperRun, type Paper } from './paper.ts'

/** By size: the mean of the figure's data points for nearby group sizes, in protocol periods. */
const PUBLISHED = [
  [12, '1.11 (9 to 12)'],
  [20, '1.98 (18 to 21)'],
  [30, '2.06 (27 to 30)'],
  [40, '1.17 (35 to 40)'],
] as const

const RUNS_PER_SIZE = 25
const PROTOCOL_PERIOD_MS = 2000
/**
 * The lowest allowed value, because the paper measures the start of a suspicion, not its timeout.
 */
const SUSPICION_FACTOR = 0.1
/** Plain SWIM has a fixed suspicion timeout, which confirmations do not shorten. */
const PLAIN_SUSPICION = {
  phiThreshold: protocolSettings.phiThreshold.default,
  suspicionFactor: SUSPICION_FACTOR,
  suspicionMaxFactor: 1,
  confirmations: 0,
}

export const swimPaper: Paper = {
  name: 'swim',
  source:
    'Das, Gupta and Motivala, "SWIM: Scalable Weakly-consistent Infection-style Process Group ' +
    'Membership Protocol", DSN 2002, Figure 3(a) and section 3.1',
  claim: 'The first detection of a crash takes 1.58 periods on average, at any cluster size.',
  setup:
    'As in the paper: a period of 2 s, one indirect probe, one crash per run. This run has ' +
    `${RUNS_PER_SIZE} crashes per size; the paper has one for each of 28 sizes.`,
  runs: PUBLISHED.flatMap(([nodes]) =>
    Array.from({ length: RUNS_PER_SIZE }, (_, i) => {
      const built = detectionScenario.build({ nodes }, Random.from(i + 1))
      if (built.kind === 'refused') throw new RangeError('the size is valid')
      const given = { probeInterval: String(PROTOCOL_PERIOD_MS), k: '1' }
      const settings = { ...given, suspicionFactor: String(SUSPICION_FACTOR) }
      return createPaperRun(built.scenario, requireProtocol('swim', settings), i + 1)
    }),
  ),
  table: (summaries) => ({
    head: ['nodes', 'periods, mean', 'paper, expected', 'paper, measured'],
    rows: PUBLISHED.map(([nodes, published], i) => {
      const group = summaries
        .slice(i * RUNS_PER_SIZE, (i + 1) * RUNS_PER_SIZE)
        .map(getFirstDetectionMs)
      const suspicion = suspicionTimeout(PLAIN_SUSPICION, nodes, 1)
      const periods = ((mean(group) ?? 0) - suspicion) / PROTOCOL_PERIOD_MS
      return [String(nodes), periods.toFixed(2), '1.58', published]
    }),
  }),
  plot: {
    title: 'SWIM: time to the first detection',
    unit: 'periods',
    measuredColumn: 1,
    publishedColumn: 3,
  },
  differences:
    'The expected 1.58 is the time until some member probes the dead one. The time ' +
    'measured here also includes the rest of that period, for indirect probes, and members ' +
    'probe in shuffled round-robin order instead of at random.',
}

function getFirstDetectionMs({ detectionFirstMs }: Summary): number {
  if (typeof detectionFirstMs === 'number') return detectionFirstMs
  throw new RangeError('no node detected the crash in one of the runs')
}
