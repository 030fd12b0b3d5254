/**
 * Lesson on the failure detector timeout: the trade-off between false alarms and detection time.
 */
import { formatPercent } from '../../src/base/text/format-percent.ts'
import { at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { formatFixed, defineLesson, createKeyedMeasures, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'
import { Heartbeater } from './toys/heartbeater.ts'
import { scheduleFault, toyCluster } from './toys/toy.ts'

const options = {
  loss: {
    kind: 'number',
    unit: '',
    default: 0.05,
    min: 0,
    max: 0.9,
    fraction: true,
    why: 'share of heartbeats that are lost',
  },
  slow: {
    kind: 'number',
    unit: '',
    default: 0.03,
    min: 0,
    max: 1,
    fraction: true,
    why: 'share of heartbeats that are late, by up to two seconds',
  },
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 10,
    min: 2,
    max: 30,
    why: 'nodes that all watch each other',
  },
  seed,
} as const

const HEARTBEAT_PERIOD_MS: Millis = 1000
const TIMEOUTS_MS: readonly Millis[] = [1100, 1500, 2000, 2500, 3000, 4000, 5000, 6000, 8000]
const CRASH_AT_MS: Millis = 240_000
const END_MS: Millis = CRASH_AT_MS + 12_000

interface Cost {
  /** False alarms per minute, summed over all observers. */
  readonly falseAlarms: number
  /** Seconds until all observers had detected the crash. */
  readonly detectionSeconds: number
}

export const timeoutLesson = defineLesson(
  'timeout',
  'what a longer wait costs in time and saves in false alarms',
  options,
  ({ loss, slow, nodes, seed }) => {
    const costs = TIMEOUTS_MS.map((wait) => measureCost(wait, loss, slow, nodes, seed))
    const rows = TIMEOUTS_MS.map((wait, i) => {
      const { falseAlarms, detectionSeconds } = at(costs, i)
      return [
        `${formatFixed(wait / 1000)} s`,
        formatFixed(falseAlarms, 2),
        formatFixed(detectionSeconds, 2),
      ]
    })
    return {
      text: formatLessonText(
        [
          `${nodes} nodes, heartbeats each second,`,
          `${formatPercent(loss, { dropZeros: true })} lost, ${formatPercent(slow, { dropZeros: true })} late by up to 2 s.`,
        ],
        [['time-out', 'false alarms a minute', 'all know after, s'], ...rows],
        `Total messages per second: ${nodes * (nodes - 1)}.`,
      ),
      measures: {
        ...createKeyedMeasures('alarms', TIMEOUTS_MS, (i) =>
          Number(formatFixed(at(costs, i).falseAlarms, 2)),
        ),
        ...createKeyedMeasures('all', TIMEOUTS_MS, (i) =>
          Number(formatFixed(at(costs, i).detectionSeconds, 2)),
        ),
        messages: nodes * (nodes - 1),
      },
      figure: plotTradeOff(costs),
    }
  },
)

function measureCost(wait: Millis, loss: number, slow: number, nodes: number, seed: number): Cost {
  const link = { loss, late: slow, lateMax: 2000 }
  const settings = { period: HEARTBEAT_PERIOD_MS, timeout: wait }
  const kernel = toyCluster(nodes, { seed, link }, (context) => new Heartbeater(settings, context))
  const victim = at(kernel.hosts, nodes - 1)
  scheduleFault(kernel, CRASH_AT_MS, { kind: 'crash', nodes: [victim.name] })
  kernel.run(END_MS)
  const alarms = kernel.events.filter(
    ({ at: time, event }) => time < CRASH_AT_MS && event.kind === 'down',
  )
  const detection = kernel.hosts
    .filter((host) => host !== victim)
    .map(({ name }) => findDetectionSeconds(kernel.events, name, victim.address))
  return {
    falseAlarms: alarms.length / (CRASH_AT_MS / 60_000),
    detectionSeconds: Math.max(...detection),
  }
}

/** Seconds from the crash until an observer marked the victim down for the last time. */
function findDetectionSeconds(
  events: readonly { at: Millis; by: string; event: { kind: string; peer: string } }[],
  observer: string,
  victim: string,
): number {
  const last = events.filter(({ by, event }) => by === observer && event.peer === victim).at(-1)
  return last?.event.kind === 'down' ? Math.max(0, last.at - CRASH_AT_MS) / 1000 : Infinity
}

function plotTradeOff(costs: readonly Cost[]): string {
  const most = Math.max(1, ...costs.map(({ falseAlarms }) => falseAlarms))
  const top = [5, 10, 20, 50, 100, 200, 500, 1000].find((each) => each >= most) ?? 5000
  return renderLessonPlot({
    title: 'False alarms against the time until all know of a death, one dot per timeout',
    x: { label: 'seconds until all know of a death', from: 0, to: 9, ticks: [0, 2, 4, 6, 8] },
    y: {
      label: 'false alarms a minute',
      from: 0,
      to: top,
      ticks: [0, top / 4, top / 2, (3 * top) / 4, top],
    },
    series: [
      {
        name: 'timeouts from 1.1 to 8 s',
        as: 'dots',
        points: costs.map(
          ({ detectionSeconds, falseAlarms }) => [detectionSeconds, falseAlarms] as const,
        ),
        // The label of 2.5 s would overlap that of 3 s.
        words: TIMEOUTS_MS.map((wait) => (wait === 2500 ? '' : `${wait / 1000} s`)),
      },
    ],
  })
}
