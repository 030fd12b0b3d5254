/**
 * Reproduces Figures 8 and 9 of the phi accrual report: the trade-off between mistakes and
 * detection time. Heartbeats are generated as the report describes, and fed to the detector of
 * `--compare phi-accrual`.
 */
import { Random } from '../../../src/base/random.ts'
import { ln } from '../../../src/base/math.ts'
import { HeartbeatIntervals } from '../../protocols/intervals.ts'
import { createTimeoutFunction } from '../../protocols/phi-accrual.ts'
import type { Paper } from './paper.ts'

/** By threshold: mistakes per second, and the detection time in seconds. */
const PUBLISHED = [
  [1, '0.087', '0.258'],
  [2, '0.050', '0.269'],
  [3, '0.039', '0.277'],
  [4, '0.033', '0.283'],
  [5, '0.029', '0.289'],
  [6, '0.026', '0.294'],
  [7, '0.024', '0.298'],
  [8, '0.022', '0.304'],
  [10, '0.013', '0.358'],
  [12, '0.0036', '0.601'],
  [14, '0.0025', '1.240'],
  [16, '0.0011', '2.567'],
] as const

/** The interval and round trip are as measured in the report. */
const INTERVAL_MS = 103.5
const ROUND_TRIP_MS = 283.3
const WINDOW_SAMPLES = 1000
/** An hour and a half; the report covers a week. */
const HEARTBEAT_COUNT = 50_000
/**
 * The frequency and mean delay of late heartbeats are fitted to the report's detection times up to
 * phi 8.
 */
const LATE_ONE_IN = 100
const MEAN_LATENESS_MS = 50

export const phiAccrualPaper: Paper = {
  name: 'phi-accrual',
  source:
    'Hayashibara, Défago, Yared and Katayama, "The phi Accrual Failure Detector", report ' +
    'IS-RR-2004-010 of JAIST, 2004, Figures 8 and 9',
  claim: 'Up to about 8, a higher threshold gives fewer mistakes for little extra detection time.',
  setup:
    'As in the report: a heartbeat every 103.5 ms, a round trip of 283 ms (Switzerland to ' +
    'Japan) and a window of 1,000. This run has 50,000 heartbeats instead of 5.8 million.',
  runs: [],
  table: () => {
    const results = evaluateThresholds()
    return {
      head: ['phi', 'mistakes per second', 'report', 'crash detected after', 'report'],
      rows: PUBLISHED.map(([phi, mistakes, detection], i) => [
        ...[String(phi), (results[i]?.mistakes ?? 0).toFixed(3), mistakes],
        ...[`${((results[i]?.detection ?? 0) / 1000).toFixed(3)} s`, `${detection} s`],
      ]),
    }
  },
  plot: {
    title: 'Phi accrual: mistakes',
    unit: 'mistakes per second',
    measuredColumn: 1,
    publishedColumn: 2,
  },
  differences:
    "The report's values are read from its curves, and its recorded trace is not " +
    'available. Instead, one heartbeat in a hundred is late, by 50 ms on average, and none ' +
    'is lost. This model is fitted to the report, so the agreement up to 8 confirms only ' +
    'the shape. Above 8 the report is not reproduced: its detection times grow eightfold ' +
    'and its mistakes fall accordingly, which a normal distribution cannot explain (5.6 ' +
    'standard deviations at 8, 8.2 at 16).',
}

interface ThresholdResult {
  /** Per second. */
  readonly mistakes: number
  readonly detection: number
}

/** Each interval is evaluated against the window as it was when the interval began. */
function evaluateThresholds(): ThresholdResult[] {
  const random = Random.from(1)
  const timeouts = PUBLISHED.map(([phi]) =>
    createTimeoutFunction({
      threshold: phi,
      interval: INTERVAL_MS,
      WS: WINDOW_SAMPLES,
      minStdDeviation: 0,
    }),
  )
  const mistakes = timeouts.map(() => 0)
  const waits = timeouts.map(() => 0)
  const window = new HeartbeatIntervals(WINDOW_SAMPLES)
  let before = 0
  for (let i = 0; i < HEARTBEAT_COUNT + WINDOW_SAMPLES; i++) {
    const late = random.int(LATE_ONE_IN) === 0 ? -MEAN_LATENESS_MS * ln(random.between(1e-9, 1)) : 0
    // An overtaken heartbeat carries no new information.
    const arrival = Math.max(before, i * INTERVAL_MS + late)
    const silence = arrival - before
    before = arrival
    if (i >= WINDOW_SAMPLES)
      for (const [k, timeout] of timeouts.entries()) {
        const wait = timeout(window)
        waits[k] = (waits[k] ?? 0) + wait
        if (silence > wait) mistakes[k] = (mistakes[k] ?? 0) + 1
      }
    if (i > 0) window.add(silence)
  }
  const seconds = (HEARTBEAT_COUNT * INTERVAL_MS) / 1000
  return timeouts.map((_, k) => ({
    mistakes: (mistakes[k] ?? 0) / seconds,
    detection: ROUND_TRIP_MS / 2 + (waits[k] ?? 0) / HEARTBEAT_COUNT,
  }))
}
