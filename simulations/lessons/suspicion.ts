/** Compares four failure detectors on a lossy network: plain probes, with relays, with suspicion, and with both. */
import { at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { formatFixed, defineLesson, listSeeds, meanOf, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'
import { Swimmer, type SwimSettings } from './toys/swimmer.ts'
import { scheduleFault, toyCluster } from './toys/toy.ts'

const options = {
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 20,
    min: 4,
    max: 60,
    why: 'number of nodes; each probes one peer per second',
  },
  relays: {
    kind: 'number',
    unit: 'nodes',
    default: 3,
    min: 0,
    max: 10,
    why: 'number of indirect probes',
  },
  suspicion: {
    kind: 'number',
    unit: 'ms',
    default: 5000,
    min: 0,
    max: 30_000,
    why: 'suspicion timeout',
  },
  loss: {
    kind: 'number',
    unit: '',
    default: 0.2,
    min: 0,
    max: 0.6,
    fraction: true,
    why: 'share of messages that are lost, in the table',
  },
  seed,
} as const

const CRASH_AT_MS: Millis = 60_000
const END_MS: Millis = 100_000
const RUNS = 5
const LOSS_RATES = [0, 0.05, 0.1, 0.15, 0.2]

interface Outcome {
  /** Live nodes that were declared dead in the first minute. */
  readonly falseDeaths: number
  /** Seconds from the crash until the last node detected it; Infinity if some node never did. */
  readonly detectionSeconds: number
  /** Messages per node and second. */
  readonly messages: number
}

export const suspicionLesson = defineLesson(
  'suspicion',
  'what relays and suspicion do for a detector on a lossy network',
  options,
  ({ nodes, relays, suspicion: wait, loss, seed }) => {
    const base = { period: 1000, timeout: 300 }
    const variants: [name: string, settings: SwimSettings][] = [
      ['probe alone', { ...base, relays: 0, suspicion: 0 }],
      ['with relays', { ...base, relays, suspicion: 0 }],
      ['with suspicion', { ...base, relays: 0, suspicion: wait }],
      ['with both', { ...base, relays, suspicion: wait }],
    ]
    const run = (settings: SwimSettings, lossRate: number): Outcome => {
      const runs = listSeeds(seed, RUNS).map((each) =>
        simulateDetector(nodes, settings, { seed: each, loss: lossRate }),
      )
      return {
        falseDeaths: meanOf(runs, ({ falseDeaths }) => falseDeaths),
        detectionSeconds: meanOf(runs, ({ detectionSeconds }) => detectionSeconds, 1),
        messages: meanOf(runs, ({ messages }) => messages, 1),
      }
    }
    const outcomes = variants.map(([, settings]) => run(settings, loss))
    const rows = variants.map(([name], i) => {
      const { falseDeaths, detectionSeconds, messages } = at(outcomes, i)
      const detection =
        detectionSeconds === Infinity ? 'not always' : `${formatFixed(detectionSeconds)} s`
      return [name, falseDeaths, detection, formatFixed(messages)]
    })
    return {
      text: formatLessonText(
        [
          `${nodes} nodes, ${formatFixed(loss * 100, 0)} % of all messages lost,`,
          'one minute without failures; then one node dies. Messages: per second and node.',
          `Means of ${RUNS} runs.`,
        ],
        [['', 'false positives', 'all know after', 'messages'], ...rows],
      ),
      measures: Object.fromEntries(
        ['alone', 'relays', 'suspicion', 'both'].flatMap((name, i) => [
          [`${name}False`, at(outcomes, i).falseDeaths],
          [`${name}All`, Number(formatFixed(at(outcomes, i).detectionSeconds))],
          [`${name}Messages`, Number(formatFixed(at(outcomes, i).messages))],
        ]),
      ),
      // The figure needs the table's runs at each of five loss rates.
      get figure() {
        return renderLessonPlot({
          title: 'Live nodes declared dead in one minute, by the share of lost messages',
          x: { label: 'messages lost, %', from: 0, to: 20, ticks: [0, 5, 10, 15, 20] },
          y: { label: 'called dead, but alive', from: 0, to: 160, ticks: [0, 40, 80, 120, 160] },
          series: variants.map(([name, settings], i) => ({
            name,
            points: LOSS_RATES.map((lossRate) => {
              const outcome = lossRate === loss ? at(outcomes, i) : run(settings, lossRate)
              return [lossRate * 100, outcome.falseDeaths] as const
            }),
          })),
        })
      },
    }
  },
)

function simulateDetector(
  nodes: number,
  settings: SwimSettings,
  { seed, loss }: { seed: number; loss: number },
): Outcome {
  const kernel = toyCluster(
    nodes,
    { seed, link: { loss } },
    (context) => new Swimmer(settings, context),
  )
  const victim = at(kernel.hosts, nodes - 1)
  let messages = 0
  kernel.after(CRASH_AT_MS, () => {
    messages = kernel.hosts.reduce((sum, { packetsSent }) => sum + packetsSent, 0)
  })
  scheduleFault(kernel, CRASH_AT_MS, { kind: 'crash', nodes: [victim.name] })
  kernel.run(END_MS)
  const early = kernel.events.filter(({ at: time, event }) => event.own && time < CRASH_AT_MS)
  const falseDeaths = new Set(early.map(({ event }) => `${event.peer} ${event.incarnation}`))
  const detections = kernel.hosts
    .filter((host) => host !== victim)
    .map(({ name }) =>
      kernel.events.find(
        ({ at: time, by, event }) =>
          time >= CRASH_AT_MS && by === name && event.peer === victim.address,
      ),
    )
  return {
    falseDeaths: falseDeaths.size,
    detectionSeconds:
      (Math.max(...detections.map((detection) => detection?.at ?? Infinity)) - CRASH_AT_MS) / 1000,
    messages: messages / nodes / (CRASH_AT_MS / 1000),
  }
}
