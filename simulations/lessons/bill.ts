/**
 * Lesson on the cost of membership: packets and bytes per second of the busiest node, for four
 * protocols and several cluster sizes.
 */
import { at } from '../../src/base/assert.ts'
import type { Machine, Millis } from '../../src/base/machine.ts'
import type { Kernel } from '../engine/kernel.ts'
import type { MachineEvent } from '../engine/process-driver.ts'
import { formatFixed, defineLesson, seed, formatTextTable, wrapLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'
import { Digester } from './toys/digester.ts'
import { Heartbeater } from './toys/heartbeater.ts'
import { Swimmer } from './toys/swimmer.ts'
import { toyCluster } from './toys/toy.ts'
import { Voter } from './toys/voter.ts'

const options = {
  period: {
    kind: 'number',
    unit: 'ms',
    default: 1000,
    min: 100,
    max: 10_000,
    why: 'interval between heartbeats or probes of the toy protocols',
  },
  seed,
} as const

const CLUSTER_SIZES = [4, 8, 16, 32, 64]
const WARM_UP_MS: Millis = 10_000
const MEASUREMENT_MS: Millis = 10_000

interface TrafficRate {
  readonly packets: number
  readonly bytes: number
}

type Approach = readonly [name: string, key: string, bill: (nodes: number) => TrafficRate]

export const billLesson = defineLesson(
  'bill',
  'the network cost of membership on the busiest node',
  options,
  ({ period, seed }) => {
    const swim = { period, timeout: period * 0.3, relays: 3, suspicion: 5 * period }
    const electionSettings = { heartbeat: period, wait: 3 * period, spread: period }
    const heartbeatSettings = { period, timeout: 3 * period }
    const approaches: readonly Approach[] = [
      [
        'all to all',
        'heartbeats',
        (n) =>
          measureBusiestNode(
            toyCluster(n, { seed }, (context) => new Heartbeater(heartbeatSettings, context)),
          ),
      ],
      [
        'a leader',
        'leader',
        (n) =>
          measureBusiestNode(
            toyCluster(n, { seed }, (context) => new Voter(electionSettings, context)),
          ),
      ],
      [
        'whole digests',
        'digests',
        (n) => measureBusiestNode(toyCluster(n, { seed }, (context) => new Digester(context))),
      ],
      [
        'SWIM, a toy',
        'swim',
        (n) => measureBusiestNode(toyCluster(n, { seed }, (context) => new Swimmer(swim, context))),
      ],
    ]
    const rates = approaches.map(([, , measure]) => CLUSTER_SIZES.map((nodes) => measure(nodes)))
    const rows = (pick: (bill: TrafficRate) => string): string[][] =>
      approaches.map(([name], i) => [name, ...at(rates, i).map(pick)])
    const head = ['nodes', ...CLUSTER_SIZES]
    return {
      text: [
        wrapLessonText(
          'The busiest node of a stable cluster: no joins, no failures. ' +
            'Headers of 42 bytes per packet are counted.',
        ),
        '',
        'Packets sent per second:',
        formatTextTable([head, ...rows(({ packets }) => formatFixed(packets))]),
        'Bytes sent per second:',
        formatTextTable([head, ...rows(({ bytes }) => formatFixed(bytes, 0))]),
      ].join('\n'),
      measures: Object.fromEntries(
        approaches.flatMap(([, key], i) =>
          CLUSTER_SIZES.flatMap((nodes, k) => [
            [`${key}Packets${nodes}`, Number(formatFixed(at(at(rates, i), k).packets))],
            [`${key}Bytes${nodes}`, Math.round(at(at(rates, i), k).bytes)],
          ]),
        ),
      ),
      figure: plotTraffic(approaches, rates),
    }
  },
)

function plotTraffic(
  approaches: readonly Approach[],
  rates: readonly (readonly TrafficRate[])[],
): string {
  return renderLessonPlot({
    title: 'Bytes per second that the busiest node sends, by cluster size',
    x: { label: 'nodes', from: 4, to: 64, ticks: CLUSTER_SIZES, log: true },
    y: {
      label: 'bytes per second',
      from: 32,
      to: 8192,
      ticks: [32, 128, 512, 2048, 8192],
      log: true,
    },
    series: approaches.map(([name], i) => ({
      name,
      points: CLUSTER_SIZES.map((nodes, k) => [nodes, at(at(rates, i), k).bytes] as const),
    })),
  })
}

function measureBusiestNode<M extends Machine<C, E>, C, E extends MachineEvent>(
  kernel: Kernel<M, C, E>,
): TrafficRate {
  kernel.run(WARM_UP_MS)
  const before = kernel.hosts.map(({ packetsSent, bytesSent }) => ({ packetsSent, bytesSent }))
  kernel.run(MEASUREMENT_MS)
  const seconds = MEASUREMENT_MS / 1000
  const rates = kernel.hosts.map((host, i) => ({
    packets: (host.packetsSent - at(before, i).packetsSent) / seconds,
    bytes: (host.bytesSent - at(before, i).bytesSent) / seconds,
  }))
  return rates.reduce((most, each) => (each.bytes > most.bytes ? each : most))
}
