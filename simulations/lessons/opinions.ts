/**
 * Lesson on diverging views: what each node believes about one peer while a link is cut, and later
 * when that peer crashes.
 */
import { at } from '../../src/base/assert.ts'
import type { Address, Millis } from '../../src/base/machine.ts'
import { formatFixed, defineLesson, seed, formatLessonText } from './lesson.ts'
import { renderTimeline, type Band } from './timeline.ts'
import { Heartbeater, type Opinion } from './toys/heartbeater.ts'
import { scheduleFault, toyCluster, type ToyCluster } from './toys/toy.ts'

const options = {
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 8,
    min: 3,
    max: 20,
    why: 'nodes, n5 or the last of them being the one they talk about',
  },
  timeout: {
    kind: 'number',
    unit: 'ms',
    default: 3000,
    min: 1100,
    max: 20_000,
    why: 'silence after which a node is believed to be down',
  },
  cut: {
    kind: 'number',
    unit: 'ms',
    default: 8000,
    min: 0,
    max: 15_000,
    why: 'how long the link to n1 is cut, from 5 s on',
  },
  loss: {
    kind: 'number',
    unit: '',
    default: 0.2,
    min: 0,
    max: 0.9,
    fraction: true,
    why: 'share of messages that are lost on every link',
  },
  seed,
} as const

const HEARTBEAT_PERIOD_MS: Millis = 1000
const CUT_AT_MS: Millis = 5000
const CRASH_AT_MS: Millis = 22_000
const END_MS: Millis = 32_000
const SUBJECT_NODE_NUMBER = 5

export const opinionsLesson = defineLesson(
  'opinions',
  'what several nodes believe about one of them at the same time',
  options,
  ({ nodes, timeout, cut, loss, seed }) => {
    const settings = { period: HEARTBEAT_PERIOD_MS, timeout }
    const kernel = toyCluster(
      nodes,
      { seed, link: { loss } },
      (context) => new Heartbeater(settings, context),
    )
    const subject = `n${Math.min(SUBJECT_NODE_NUMBER, nodes)}`
    scheduleFault(kernel, CUT_AT_MS, { kind: 'cut', from: [subject], to: ['n1'], span: cut })
    scheduleFault(kernel, CRASH_AT_MS, { kind: 'crash', nodes: [subject] })
    kernel.run(END_MS)
    const observers = kernel.hosts.map(({ name }) => name).filter((name) => name !== subject)
    const rows = observers.map((name) => {
      const bands = collectObserverBands(kernel, name, kernel.host(subject).address)
      return { name, bands }
    })
    const detectedAt = rows.map(({ bands }) => at(bands, bands.length - 1).from)
    const first = Math.min(...detectedAt)
    const last = Math.max(...detectedAt)
    const falseDownSeconds = rows.map(({ bands }) => sumFalseDownSeconds(bands))
    const disagreementSeconds = sumDisagreementSeconds(rows.map(({ bands }) => bands))
    return {
      text: formatLessonText(
        [
          `${nodes} nodes, heartbeats each second.`,
          `The link from ${subject} to n1 is cut at 5 s, ${subject} dies at 22 s.`,
        ],
        [
          ['observer', `believes ${subject} down from`, 'wrongly for'],
          ...observers.map((name, i) => [
            name,
            `${formatFixed(at(detectedAt, i), 2)} s`,
            formatDuration(at(falseDownSeconds, i)),
          ]),
        ],
        `The observers disagreed for ${formatFixed(disagreementSeconds, 2)} s of ${END_MS / 1000}.`,
      ),
      measures: {
        wrongly1: Number(formatFixed(at(falseDownSeconds, 0), 2)),
        first: Number(formatFixed(first, 2)),
        last: Number(formatFixed(last, 2)),
        spread: Number((last - first).toFixed(2)),
        divided: Number(disagreementSeconds.toFixed(2)),
      },
      figure: plotObserverViews(subject, cut, rows),
    }
  },
)

function plotObserverViews(
  subject: string,
  cut: Millis,
  rows: readonly { name: string; bands: readonly Band[] }[],
): string {
  return renderTimeline({
    title: `What each observer believes about ${subject}: only n1 thinks it down while cut off`,
    from: 0,
    to: END_MS / 1000,
    ticks: [0, 5, 10, 15, 20, 25, 30],
    states: ['believes up', 'believes down'],
    rows,
    marks: [
      { x: CUT_AT_MS / 1000, label: 'cut' },
      ...(cut > 0 ? [{ x: (CUT_AT_MS + cut) / 1000, label: 'healed' }] : []),
      { x: CRASH_AT_MS / 1000, label: 'death' },
    ],
  })
}

function formatDuration(seconds: number): string {
  if (seconds === 0) return '-'
  return seconds < 0.01 ? `${formatFixed(seconds * 1000, 0)} ms` : `${formatFixed(seconds, 2)} s`
}

/** What one observer believed about a peer over time. */
function collectObserverBands(
  kernel: ToyCluster<Heartbeater, Opinion>,
  observer: string,
  subject: Address,
): Band[] {
  const changes = kernel.events.filter(({ by, event }) => by === observer && event.peer === subject)
  const bands: Band[] = []
  let from = 0
  let state = 0
  for (const { at: time, event } of changes) {
    const seconds = Number((time / 1000).toFixed(3))
    bands.push({ from, to: seconds, state })
    from = seconds
    state = event.kind === 'down' ? 1 : 0
  }
  return [...bands, { from, to: END_MS / 1000, state }]
}

function sumFalseDownSeconds(bands: readonly Band[]): number {
  const early = bands.filter(({ state, from }) => state === 1 && from < CRASH_AT_MS / 1000)
  return early.reduce((sum, { from, to }) => sum + Math.min(to, CRASH_AT_MS / 1000) - from, 0)
}

function sumDisagreementSeconds(rows: readonly (readonly Band[])[]): number {
  const starts = rows.flatMap((bands) => bands.map(({ from }) => from)).sort((a, b) => a - b)
  let sum = 0
  starts.forEach((from, i) => {
    const states = new Set(rows.map((bands) => stateAt(bands, from)))
    if (states.size > 1) sum += (starts[i + 1] ?? END_MS / 1000) - from
  })
  return sum
}

function stateAt(bands: readonly Band[], time: number): number {
  return bands.find(({ from, to }) => from <= time && time < to)?.state ?? 0
}
