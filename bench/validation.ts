/**
 * Validates the simulator: measures real agents and real memberlist in the lab, simulates both with
 * the same settings and link delay, and prints a table of the differences. It takes about seven
 * minutes, and needs root, Python 3, `ip`, `nsenter`, /dev/net/tun and Go.
 *
 *     npm run bench:validation -- [--nodes 30] [--updates 25] [--deaths 5] [--idle SECONDS]
 */
import { loadavg } from 'node:os'
import { parseArgs } from 'node:util'
import * as v from 'valibot'
import { sweep } from '../simulations/command/library/simulate.js'
import type { ProtocolChoice, ScenarioDocument } from '../simulations/command/library/types.js'
import { WARM_UP_MS } from '../simulations/scenarios/built-in/cluster.js'
import { assertDefined } from '../src/base/assert.js'
import { runLabExperiment } from './lab.js'
import { compileMemberlist } from './size/memberlist-binary.js'
import { median } from './statistics.js'

/** One way. On a faster link, the real agents would mostly wait for each other's CPU time. */
const DELAY_MS = 25
const LOSS_PERCENT = { lossless: 0, lossy: 20 } as const
/** Longer than memberlist's state exchange, which delivers an update that gossip has missed. */
const LIMIT_MS = 45_000
const SEEDS = Array.from({ length: 51 }, (_, i) => i + 1)

const SYSTEMS = [
  { name: 'murmur', labArgs: ['--opt', 'rest=--log-level debug'], model: { use: 'murmur' } },
  {
    name: 'memberlist',
    labArgs: [],
    // The values of memberlist's DefaultLANConfig, where they differ from the Lifeguard paper's.
    model: { use: 'lifeguard', settings: { suspicionMult: 4, confirmations: 2, tcpPing: true } },
  },
] as const

const { values: options } = parseArgs({
  options: {
    nodes: { type: 'string', default: '30' },
    updates: { type: 'string', default: '25' },
    deaths: { type: 'string', default: '5' },
    // A whole period of memberlist's state exchange.
    idle: { type: 'string', default: '30' },
  },
})

/** A run that did not finish takes infinitely long. */
const times = v.array(
  v.pipe(
    v.nullable(v.number()),
    v.transform((seconds) => seconds ?? Infinity),
  ),
)
const phaseSchema = v.object({ update_s: times, death_s: times, bytes_per_s: v.number() })
const resultSchema = v.object({
  lossless: phaseSchema,
  lossy: phaseSchema,
  late_ms: v.object({ median: v.number(), p99: v.number() }),
})
type Phase = v.InferOutput<typeof phaseSchema>

async function measureCluster(system: (typeof SYSTEMS)[number]) {
  const measured = await runLabExperiment(system.name, 'validate', [
    ...['--n', options.nodes, '--updates', options.updates, '--times', options.deaths],
    ...['--window', options.idle, '--delay', String(DELAY_MS), '--limit', String(LIMIT_MS / 1000)],
    ...['--loss', String(LOSS_PERCENT.lossy), ...system.labArgs],
  ])
  const { version, result } = assertDefined(measured, `a measurement of ${system.name}`)
  console.error(`${system.name} ${version}: ${JSON.stringify(result)}`)
  return { ...system, real: v.parse(resultSchema, result) }
}

async function simulatePhase(model: ProtocolChoice, lossPercent: number): Promise<Phase> {
  const run = async (seeds: readonly number[], phases: Omit<ScenarioDocument, 'nodes'>) => {
    const link = { delay: { kind: 'constant', of: DELAY_MS }, loss: lossPercent / 100 } as const
    const scenario = { nodes: Number(options.nodes), settled: true, links: [{ link }], ...phases }
    const groups = await sweep({ scenario, protocols: [model], seeds, threads: 0 })
    return groups.flatMap(({ runs }) => runs.map(({ measures }) => measures))
  }
  const idle = await run(SEEDS.slice(0, 3), { faultPhase: LIMIT_MS, recoveryPhase: LIMIT_MS })
  const disturbed = await run(SEEDS, {
    steps: [
      { at: WARM_UP_MS, fault: { kind: 'publish', node: 'n2', key: 'lab', value: 'lossless0' } },
      { at: WARM_UP_MS + 5000, fault: { kind: 'outage', nodes: ['n3'] } },
    ],
    recoveryPhase: LIMIT_MS,
  })
  return {
    update_s: disturbed.map(({ factLastMs = Infinity }) => factLastMs / 1000),
    death_s: disturbed.map(({ detectionLastMs = Infinity }) => detectionLastMs / 1000),
    bytes_per_s: median(idle.map(({ bytesPerSecond = NaN }) => bytesPerSecond)),
  }
}

const MEASURES = [
  { label: 'Update reaches all, s', digits: 2, of: (phase: Phase) => phase.update_s },
  { label: 'All know of a dead host, s', digits: 1, of: (phase: Phase) => phase.death_s },
  { label: 'Idle traffic per node, B/s', digits: 0, of: (phase: Phase) => [phase.bytes_per_s] },
]

function formatSamples(samples: readonly number[], digits: number): string {
  const format = (value: number): string => (value === Infinity ? 'never' : value.toFixed(digits))
  const range = ` (${format(Math.min(...samples))}–${format(Math.max(...samples))})`
  return format(median(samples)) + (samples.length > 1 ? range : '')
}

function formatDeviation(real: readonly number[], simulated: readonly number[]): string {
  const percent = Math.round(100 * (median(simulated) / median(real) - 1))
  const isKnown = Number.isFinite(median(real)) && Number.isFinite(percent)
  return isKnown ? `${percent > 0 ? '+' : ''}${percent} %` : 'unknown'
}

compileMemberlist()
const formatLoad = (): string =>
  loadavg()
    .map((load) => load.toFixed(1))
    .join(', ')
console.error(`Load averages before: ${formatLoad()}`)
// Both clusters run at once, which halves the time: memberlist uses little CPU.
const clusters = await Promise.all(SYSTEMS.map(measureCluster))
console.error(`Load averages after: ${formatLoad()}`)

console.log(
  '| System | Loss | Measure | Real | Simulated | Difference |\n|---|--:|---|--:|--:|--:|',
)
for (const { name, model, real } of clusters) {
  for (const phase of ['lossless', 'lossy'] as const) {
    const simulated = await simulatePhase(model, LOSS_PERCENT[phase])
    for (const { label, digits, of } of MEASURES) {
      const pair = [of(real[phase]), of(simulated)] as const
      const figures = pair.map((samples) => formatSamples(samples, digits))
      const cells = [name, `${LOSS_PERCENT[phase]} %`, label, ...figures, formatDeviation(...pair)]
      console.log(`| ${cells.join(' | ')} |`)
    }
  }
}
