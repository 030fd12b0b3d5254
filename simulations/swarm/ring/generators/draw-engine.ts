/**
 * Draws scenarios with a single storage fault: an engine that rejects long keys, a hung or full
 * disk, or slow scans. Only operations that depend on the faulty storage may be affected.
 */
import type { Random } from '../../../../src/base/random.ts'
import { placeInOneRack, type RingScenario, type RingStep } from '../ring-scenario.ts'

const ONE_IN_SCENARIOS = 48
/** The lowest key size limit that an engine may have. */
const MIN_KEY_LIMIT_BYTES = 75
/** At this rate a scan times out after 15 rows, which models a scan over millions. */
const SLOW_SCAN_MS_PER_ROW = 1000

type EngineScenario = Pick<RingScenario, 'engine' | 'steps' | 'faultPhase' | 'load'>

/** Occasionally replaces the scenario with one that has a storage fault. */
export function withEngineFault(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(ONE_IN_SCENARIOS) > 0) return scenario
  const ring = placeInOneRack(scenario, 4)
  const link = { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } as const
  return {
    ...{ name: scenario.name, ...ring, links: [{ link }], tokens: random.pick([1, 4]) },
    ...{ replicationFactor: 3, maxRowLatency: 4, maxWriteLatency: 0 },
    ...random.pick([withLongKeys, withHangingDisk, withSlowScans, withFullDisk])(random, ring),
  }
}

function withLongKeys(random: Random): EngineScenario {
  const load = { clients: 6, keys: 40, pause: 20, fencing: false, batches: random.int(2) === 0 }
  return {
    engine: { keyBytes: MIN_KEY_LIMIT_BYTES },
    load: { ...load, longKeys: true, mustSucceed: true },
    steps: [],
    faultPhase: 8000,
  }
}

function withHangingDisk(random: Random, { nodes, initialSize }: Ring): EngineScenario {
  const node = random.pick(nodes.slice(0, initialSize)).name
  const at = Math.round(random.between(1000, 3000))
  const span = Math.round(random.between(3000, 12_000))
  const load = { clients: 6, keys: 40, pause: 50, fencing: random.int(2) === 0, mustSucceed: true }
  return {
    load,
    steps: [{ at, action: { kind: 'disk hang', nodes: [node], span } }],
    faultPhase: at + span + 2000,
  }
}

/** A joining node has no disk space for the rows that it streams. */
function withFullDisk(random: Random, { nodes }: Ring): EngineScenario {
  const joiner = nodes.at(-1)?.name ?? ''
  const at = Math.round(random.between(3000, 5000))
  const steps: RingStep[] = [
    { at, action: { kind: 'disk full', nodes: [joiner], span: 12_000 } },
    { at, action: { kind: 'start', nodes: [joiner] } },
  ]
  const load = { clients: 4, keys: 40, pause: 50, fencing: false, mustSucceed: true }
  return { load, steps, faultPhase: at + 14_000 }
}

/**
 * A decommission is cancelled. The other nodes must then scan for the few scattered rows that they
 * have streamed, and hand them back.
 */
function withSlowScans(random: Random, { nodes, initialSize }: Ring): EngineScenario {
  const node = nodes[initialSize - 1]?.name ?? ''
  const at = Math.round(random.between(8000, 10_000))
  const leave = { kind: 'decommission', node, force: false } as const
  const steps = [leave, { kind: 'cancel' } as const].map((request, i): RingStep => {
    return { at: at + i * 6000, action: { kind: 'request', by: 'n1', request } }
  })
  return {
    engine: { perRow: SLOW_SCAN_MS_PER_ROW },
    load: { clients: 4, keys: 300, pause: 60, fencing: false },
    steps,
    faultPhase: at + 8000,
  }
}

type Ring = Pick<RingScenario, 'initialSize' | 'nodes'>
