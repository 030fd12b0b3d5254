/**
 * Validates the simulator: measures real agents and real memberlist in the lab, and simulates both
 * with the same settings and link delay. bench/README.md describes the method.
 *
 *   node bench/validation.ts [--nodes 30] [--updates 90] [--deaths 5] [--idle SECONDS]
 */
import { parseArgs } from 'node:util'
import * as v from 'valibot'
import { sweep } from '../simulations/command/library/simulate.ts'
import type { ProtocolChoice, ScenarioDocument } from '../simulations/command/library/types.ts'
import { WARM_UP_MS } from '../simulations/scenarios/built-in/cluster.ts'
import { runLabExperiment } from './lab.ts'
import { printRecord } from './publish/records.ts'
import { compileMemberlist } from './size/memberlist-binary.ts'
import { median } from './statistics.ts'

/** One way. On a faster link, the real agents would mostly wait for each other's CPU time. */
const DELAY_MS = 25
const LOSS_PERCENT = { lossless: 0, lossy: 20 } as const
/** Longer than memberlist's state exchange, which delivers an update that gossip has missed. */
const LIMIT_MS = 45_000
/** With 25 seeds, the median time of an update was a third too short. */
const SEEDS = Array.from({ length: 100 }, (_, i) => i + 1)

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
    updates: { type: 'string', default: '90' },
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
  if (measured === undefined) {
    process.exitCode = 1
    return []
  }
  const { version, result } = measured
  console.error(`${system.name} ${version}: ${JSON.stringify(result)}`)
  return [{ ...system, version, real: v.parse(resultSchema, result) }]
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

/** JSON prints an infinite median as null. */
function summarize(phase: Phase) {
  return {
    updateSeconds: median(phase.update_s),
    deathSeconds: median(phase.death_s),
    bytesPerSecond: phase.bytes_per_s,
  }
}

compileMemberlist()
// Both clusters run at once, which halves the time: memberlist uses little CPU.
const clusters = await Promise.all(SYSTEMS.map(measureCluster))
for (const { name, version, model, real } of clusters.flat())
  for (const phase of ['lossless', 'lossy'] as const) {
    const lossPercent = LOSS_PERCENT[phase]
    printRecord('validation', {
      system: name,
      version,
      lossPercent,
      updates: Number(options.updates),
      seeds: SEEDS.length,
      real: summarize(real[phase]),
      simulated: summarize(await simulatePhase(model, lossPercent)),
    })
  }
