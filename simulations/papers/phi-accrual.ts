/**
 * Reproduces Figures 8 and 9 of the phi accrual report: the trade-off between mistakes and
 * detection time. Heartbeats are generated as the report describes, and fed to the detector of
 * `--compare phi-accrual`.
 */
import { Random } from '../../src/base/random.js'
import { ln } from '../../src/base/math.js'
import { Intervals } from '../protocols/intervals.js'
import { timeoutOf } from '../protocols/phi-accrual.js'
import type { Paper } from './paper.js'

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
const INTERVAL = 103.5
const ROUND_TRIP = 283.3
const SAMPLES = 1000
/** An hour and a half; the report covers a week. */
const HEARTBEATS = 50_000
/**
 * The frequency and mean delay of late heartbeats are fitted to the report's detection times up to
 * phi 8.
 */
const LATE = 100
const LATENESS = 50

export const phiAccrual: Paper = {
  name: 'phi-accrual',
  source:
    'Hayashibara, Défago, Yared and Katayama, "The phi Accrual Failure Detector", report ' +
    'IS-RR-2004-010 of JAIST, 2004, Figures 8 and 9',
  shows: 'Up to about 8, a higher threshold gives fewer mistakes for little extra detection time.',
  setting:
    'As in the report: a heartbeat every 103.5 ms, a round trip of 283 ms (Switzerland to ' +
    'Japan) and a window of 1,000. This run has 50,000 heartbeats instead of 5.8 million.',
  runs: [],
  table: () => {
    const found = judged()
    return {
      head: ['phi', 'mistakes per second', 'report', 'crash detected after', 'report'],
      rows: PUBLISHED.map(([phi, mistakes, detection], i) => [
        ...[String(phi), (found[i]?.mistakes ?? 0).toFixed(3), mistakes],
        ...[`${((found[i]?.detection ?? 0) / 1000).toFixed(3)} s`, `${detection} s`],
      ]),
    }
  },
  plot: { title: 'Phi accrual: mistakes', unit: 'mistakes per second', here: 1, published: 2 },
  differs:
    "The report's values are read from its curves, and its recorded trace is not " +
    'available. Instead, one heartbeat in a hundred is late, by 50 ms on average, and none ' +
    'is lost. This model is fitted to the report, so the agreement up to 8 confirms only ' +
    'the shape. Above 8 the report is not reproduced: its detection times grow eightfold ' +
    'and its mistakes fall accordingly, which a normal distribution cannot explain (5.6 ' +
    'standard deviations at 8, 8.2 at 16).',
}

interface Judged {
  /** Per second. */
  readonly mistakes: number
  readonly detection: number
}

/** Each interval is evaluated against the window as it was when the interval began. */
function judged(): Judged[] {
  const random = Random.from(1)
  const limits = PUBLISHED.map(([phi]) =>
    timeoutOf({ threshold: phi, interval: INTERVAL, WS: SAMPLES, minStdDeviation: 0 }),
  )
  const mistakes = limits.map(() => 0)
  const waits = limits.map(() => 0)
  const window = new Intervals(SAMPLES)
  let before = 0
  for (let i = 0; i < HEARTBEATS + SAMPLES; i++) {
    const late = random.int(LATE) === 0 ? -LATENESS * ln(random.between(1e-9, 1)) : 0
    // An overtaken heartbeat carries no new information.
    const arrival = Math.max(before, i * INTERVAL + late)
    const silence = arrival - before
    before = arrival
    if (i >= SAMPLES)
      for (const [k, timeout] of limits.entries()) {
        const wait = timeout(window)
        waits[k] = (waits[k] ?? 0) + wait
        if (silence > wait) mistakes[k] = (mistakes[k] ?? 0) + 1
      }
    if (i > 0) window.add(silence)
  }
  const seconds = (HEARTBEATS * INTERVAL) / 1000
  return limits.map((_, k) => ({
    mistakes: (mistakes[k] ?? 0) / seconds,
    detection: ROUND_TRIP / 2 + (waits[k] ?? 0) / HEARTBEATS,
  }))
}
