/**
 * Lesson on phi over time, using the production detector: heartbeats are delayed or lost, the
 * sender pauses, and finally it crashes.
 */
import type { Millis } from '../../src/base/machine.ts'
import { ln } from '../../src/base/math.ts'
import { Random } from '../../src/base/random.ts'
import { PhiAccrual } from '../../src/gossip/probes/phi.ts'
import { formatFixed, defineLesson, listSeeds, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'

const options = {
  jitter: {
    kind: 'number',
    unit: 'ms',
    default: 60,
    min: 0,
    max: 1000,
    why: 'mean of the random part of the delay of a heartbeat',
  },
  loss: {
    kind: 'number',
    unit: '',
    default: 0,
    min: 0,
    max: 0.9,
    fraction: true,
    why: 'share of heartbeats that are lost',
  },
  pause: {
    kind: 'number',
    unit: 'ms',
    default: 2500,
    min: 0,
    max: 10_000,
    why: 'how long the sender pauses after 20 s',
  },
  threshold: {
    kind: 'number',
    unit: '',
    default: 8,
    min: 0.5,
    max: 20,
    fraction: true,
    why: 'phi threshold',
  },
  floor: {
    kind: 'number',
    unit: 'ms',
    default: 100,
    min: 1,
    max: 2000,
    why: 'minimum standard deviation',
  },
  allowed: {
    kind: 'number',
    unit: 'ms',
    default: 0,
    min: 0,
    max: 5000,
    why: 'acceptable pause beyond the mean interval',
  },
  seed,
} as const

const HEARTBEAT_INTERVAL_MS: Millis = 1000
const PAUSE_AT_MS: Millis = 20_000
export const DEATH_AT: Millis = 40_000
export const END: Millis = 50_000
const SAMPLE_INTERVAL_MS: Millis = 50
const PHI_WINDOW_SAMPLES = 64

export interface HeartbeatStream {
  readonly jitter: Millis
  readonly loss: number
  readonly pause: Millis
  readonly threshold: number
  readonly floor: Millis
  readonly allowed: Millis
  readonly seed: number
}

export interface PhiCurve {
  readonly points: readonly (readonly [seconds: number, phi: number])[]
  /** How often phi crossed the threshold while the sender was alive. */
  readonly falseAlarms: number
  /**
   * The time from the crash until phi crossed the threshold; Infinity if it did not within the run.
   */
  readonly detection: Millis
}

/** Heartbeats are sent every second with a random delay, and some are lost. */
function drawArrivalTimes(stream: HeartbeatStream): Millis[] {
  const random = Random.from(stream.seed).fork('heartbeats')
  const found: Millis[] = []
  for (let sent = 0; sent < DEATH_AT; sent += HEARTBEAT_INTERVAL_MS) {
    const isPaused = sent >= PAUSE_AT_MS && sent < PAUSE_AT_MS + stream.pause
    const late = -ln(1 - random.between(0, 1)) * stream.jitter
    const lost = random.between(0, 1) < stream.loss
    if (!lost) found.push((isPaused ? PAUSE_AT_MS + stream.pause : sent) + late)
  }
  return found.sort((a, b) => a - b)
}

// ANCHOR: phi-curve
/** Feeds the arrivals to the detector and reads phi twenty times a second. */
export function phiCurve(stream: HeartbeatStream): PhiCurve {
  const settings = {
    phiWindow: PHI_WINDOW_SAMPLES,
    phiMinStdDev: stream.floor,
    phiAcceptablePause: stream.allowed,
  }
  const detector = new PhiAccrual(settings, HEARTBEAT_INTERVAL_MS, 0)
  const waiting = drawArrivalTimes(stream)
  const points: [number, number][] = []
  let falseAlarms = 0
  let detection = Infinity
  let above = false
  for (let now = 0; now <= END; now += SAMPLE_INTERVAL_MS) {
    while ((waiting[0] ?? Infinity) <= now) detector.recordHeartbeat(waiting.shift() ?? now)
    const phi = detector.phi(now)
    points.push([now / 1000, phi])
    if (phi >= stream.threshold && !above && now < DEATH_AT) falseAlarms++
    if (phi >= stream.threshold && now >= DEATH_AT) detection = Math.min(detection, now - DEATH_AT)
    above = phi >= stream.threshold
  }
  return { points, falseAlarms, detection }
}
// ANCHOR_END: phi-curve

const RUNS = 20

export const phiLesson = defineLesson(
  'phi',
  'how phi changes while heartbeats come late, get lost, pause and end',
  options,
  (stream) => {
    const shown = phiCurve(stream)
    const runs = listSeeds(stream.seed, RUNS).map((seed) => phiCurve({ ...stream, seed }))
    const alarms = runs.reduce((sum, run) => sum + run.falseAlarms, 0)
    const times = runs.map((run) => run.detection).sort((a, b) => a - b)
    const median = times[RUNS / 2] ?? Infinity
    const seconds = (time: Millis): string =>
      time === Infinity ? 'not within 10 s' : `${formatFixed(time / 1000, 2)} s`
    return {
      text: formatLessonText(
        [`Heartbeats each second; a pause of ${stream.pause} ms after 20 s, death after 40 s.`],
        [
          ['', 'this run', `${RUNS} runs`],
          ['false alarms', shown.falseAlarms, alarms],
          ['death noticed after', seconds(shown.detection), seconds(median)],
          ['highest phi before', formatFixed(findPeakBeforeCrash(shown)), ''],
        ],
      ),
      measures: {
        falseAlarms: shown.falseAlarms,
        falseAlarmsInAll: alarms,
        detection: shown.detection / 1000,
        medianDetection: median / 1000,
        highest: Math.round(findPeakBeforeCrash(shown) * 10) / 10,
      },
      figure: plotPhiCurve(stream, shown),
    }
  },
)

function findPeakBeforeCrash({ points }: PhiCurve): number {
  const before = points.filter(([seconds]) => seconds * 1000 < DEATH_AT)
  return before.reduce((most, [, value]) => Math.max(most, value), 0)
}

function plotPhiCurve({ threshold }: HeartbeatStream, { points }: PhiCurve): string {
  return renderLessonPlot({
    title: 'phi over 50 seconds: a saw of heartbeats, a peak in the pause, a climb after the death',
    x: { label: 'seconds', from: 0, to: 50, ticks: [0, 10, 20, 30, 40, 50] },
    y: { label: 'phi', from: 0, to: 28, ticks: [0, 8, 16, 24] },
    series: [
      { name: 'phi', points },
      {
        name: `threshold ${threshold}`,
        points: [
          [0, threshold],
          [50, threshold],
        ],
      },
    ],
    marks: [
      { x: 20, label: 'pause' },
      { x: 40, label: 'death' },
    ],
  })
}
