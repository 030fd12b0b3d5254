/**
 * Lesson on joins: the new ring spreads by gossip, and the data is streamed after a fixed delay,
 * even if some nodes still use the old ring. Counts the acknowledged writes that the new owner
 * never receives.
 */
import { at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { formatFixed, defineLesson, listSeeds, meanOf, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'
import { RingMember } from './toys/ring-member.ts'
import { scheduleFault, toyCluster } from './toys/toy.ts'

const options = {
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 30,
    min: 4,
    max: 100,
    why: 'nodes that coordinate writes; the last of them is the one that joins',
  },
  loss: {
    kind: 'number',
    unit: '',
    default: 0.2,
    min: 0,
    max: 0.9,
    fraction: true,
    why: 'share of messages that are lost',
  },
  deaf: {
    kind: 'number',
    unit: 'ms',
    default: 25_000,
    min: 0,
    max: 60_000,
    why: 'how long one node receives nothing, though it can still send',
  },
  seed,
} as const

const STREAMING_DELAYS_MS: readonly Millis[] = [0, 1000, 2000, 5000, 10_000, 20_000, 30_000]
const WRITE_INTERVAL_MS: Millis = 50
const END_MS: Millis = 60_000
const PERIOD: Millis = 1000
const OLD_OWNER_ADDRESS = '10.0.0.0:7946'

interface JoinResult {
  /**
   * Writes that reached only the old owner after streaming. Writes under the new ring go to both
   * owners.
   */
  readonly lost: number
  readonly rejected: number
  /** The number of nodes that did not know the new ring when streaming started. */
  readonly unaware: number
}

const RUNS = 5

export const joiningLesson = defineLesson(
  'joining',
  'writes that are lost when a node joins after a fixed delay',
  options,
  ({ nodes, loss, deaf, seed }) => {
    const run = (delay: Millis, fence: boolean): JoinResult => {
      const runs = listSeeds(seed, RUNS).map((each) =>
        simulateJoin(nodes, { loss, deaf, seed: each }, delay, fence),
      )
      return {
        // Rounded up, so that 0 means that no run lost a write.
        lost: Math.ceil(meanOf(runs, ({ lost }) => lost, 1)),
        rejected: meanOf(runs, ({ rejected }) => rejected),
        unaware: meanOf(runs, ({ unaware }) => unaware),
      }
    }
    const unfenced = STREAMING_DELAYS_MS.map((delay) => run(delay, false))
    const fenced = STREAMING_DELAYS_MS.map((delay) => run(delay, true))
    const rows = STREAMING_DELAYS_MS.map((delay, i) => [
      `${delay / 1000} s`,
      at(unfenced, i).unaware,
      at(unfenced, i).lost,
      at(fenced, i).lost,
      at(fenced, i).rejected,
    ])
    return {
      text: formatLessonText(
        [
          `${nodes} nodes, ${1000 / WRITE_INTERVAL_MS} writes a second,`,
          `${formatFixed(loss * 100, 0)} % of messages lost, one node receives nothing for ${deaf / 1000} s.`,
          `Means of ${RUNS} runs.`,
        ],
        [['copy after', 'had not heard', 'lost', 'fenced: lost', 'refused'], ...rows],
      ),
      measures: Object.fromEntries(
        STREAMING_DELAYS_MS.flatMap((delay, i) => [
          [`lost${delay / 1000}`, at(unfenced, i).lost],
          [`unaware${delay / 1000}`, at(unfenced, i).unaware],
          [`fenced${delay / 1000}`, at(fenced, i).lost],
          [`refused${delay / 1000}`, at(fenced, i).rejected],
        ]),
      ),
      figure: plotLostWrites(unfenced, fenced),
    }
  },
)

/** The nodes take turns writing while one node joins. */
function simulateJoin(
  nodes: number,
  { loss, deaf, seed }: { loss: number; deaf: Millis; seed: number },
  delay: Millis,
  fence: boolean,
): JoinResult {
  const newOwner = `10.0.0.${nodes - 1}:7946`
  const gossip = { period: PERIOD, fanOut: 1 }
  const settings = { gossip, fence, oldOwner: OLD_OWNER_ADDRESS, newOwner }
  const kernel = toyCluster(
    nodes,
    { seed, link: { loss } },
    (context) => new RingMember(settings, context),
  )
  const joiner = at(kernel.hosts, nodes - 1)
  const others = kernel.hosts.slice(1, nodes - 1).map(({ name }) => name)
  const from = kernel.hosts.map(({ name }) => name)
  scheduleFault(kernel, 0, { kind: 'cut', from, to: [at(others, 0)], span: deaf })
  kernel.sendCommand(joiner, ['learn'])
  for (let i = 0; i * WRITE_INTERVAL_MS < END_MS; i++) {
    const host = kernel.host(at(others, i % others.length))
    kernel.after(i * WRITE_INTERVAL_MS, () => kernel.sendCommand(host, ['write', String(i)]))
  }
  const owner = at(kernel.hosts, 0)
  // With fencing, the old owner learns the new ring before streaming starts.
  if (fence) kernel.after(delay, () => kernel.sendCommand(owner, ['learn']))
  let unaware = 0
  kernel.after(delay, () => {
    unaware = kernel.hosts.filter(({ node }) => node?.knows === false).length
  })
  kernel.run(END_MS)
  const eventsAfterStreaming = kernel.events.filter(
    ({ by, at: time }) => by === owner.name && time > delay,
  )
  const stored = eventsAfterStreaming.filter(({ event }) => event.kind === 'kept')
  return {
    lost: stored.filter(({ event }) => event.ring === 'old').length,
    rejected: kernel.events.filter(({ event }) => event.kind === 'refused').length,
    unaware,
  }
}

function plotLostWrites(unfenced: readonly JoinResult[], fenced: readonly JoinResult[]): string {
  const toPoints = (runs: readonly JoinResult[]): (readonly [number, number])[] =>
    runs.map(({ lost }, i) => [at(STREAMING_DELAYS_MS, i) / 1000, lost] as const)
  const most = Math.max(...unfenced.map(({ lost }) => lost))
  const top = Math.max(20, Math.ceil(most / 20) * 20)
  return renderLessonPlot({
    title: 'Acknowledged writes that are lost, by the delay before streaming',
    x: {
      label: 'seconds from the announcement to streaming',
      from: 0,
      to: 30,
      ticks: [0, 5, 10, 20, 30],
    },
    y: {
      label: 'acknowledged writes lost',
      from: 0,
      to: top,
      ticks: [0, top / 4, top / 2, (3 * top) / 4, top],
    },
    series: [
      { name: 'waiting', points: toPoints(unfenced) },
      { name: 'waiting and a fence', points: toPoints(fenced) },
    ],
  })
}
