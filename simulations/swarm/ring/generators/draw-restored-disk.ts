/**
 * Draws a healthy ring in which a range movement waits for a node that is down, and that node then
 * starts from an old backup. The ranges have two replicas, before or after the movement, so the
 * stale disk is no minority.
 */
import { Random } from '../../../../src/base/random.ts'
import { DEFAULT_TOKENS } from '../../../../src/ring/weight.ts'
import type { ScenarioRequest, RingScenario, ScriptedAction } from '../ring-scenario.ts'

/** The seeds of CI are lower. `restored-disk.slow.test.ts` runs each movement instead. */
const FIRST_SEED = 1020
const SEEDS_PER_RESTORED_DISK = 50
const TOKENS = 2
const RESTORED_NODE = 'n2'

interface Movement {
  readonly action: ScriptedAction
  /** Each datacenter has `replicationFactor` replicas. */
  readonly datacenters?: number
  readonly replicationFactor?: number
}

const request = (request: ScenarioRequest): ScriptedAction => {
  return { kind: 'request', by: 'n1', request }
}
const DECOMMISSION = request({ kind: 'decommission', node: RESTORED_NODE, force: false })

const MOVEMENTS = {
  join: { action: { kind: 'start', nodes: ['n5'] } },
  'batch of joins': { action: { kind: 'start', nodes: ['n5', 'n6'] } },
  decommission: { action: DECOMMISSION },
  'decommission beside another datacenter': {
    action: DECOMMISSION,
    datacenters: 2,
    replicationFactor: 1,
  },
  'token move': {
    action: request({ kind: 'reweight', node: RESTORED_NODE, weight: TOKENS / DEFAULT_TOKENS / 4 }),
  },
  'higher factor': { action: request({ kind: 'alter', replicationFactor: 3 }) },
  'lower factor': {
    action: request({ kind: 'alter', replicationFactor: 2 }),
    replicationFactor: 3,
  },
  'single replica': { action: request({ kind: 'alter', replicationFactor: 1 }) },
} satisfies Record<string, Movement>

type MovementKind = keyof typeof MOVEMENTS
export const RESTORED_DISK_MOVEMENTS = Object.keys(MOVEMENTS).filter(
  (kind): kind is MovementKind => kind in MOVEMENTS,
)

export function isRestoredDiskSeed(seed: number): boolean {
  return seed >= FIRST_SEED && (seed - FIRST_SEED) % SEEDS_PER_RESTORED_DISK === 0
}

/** @param kind by default, the seed chooses it */
export function drawRestoredDisk(seed: number, kind?: MovementKind): RingScenario {
  const random = Random.from(seed).fork('restored disk scenario')
  const movement: Movement =
    MOVEMENTS[kind ?? random.fork('movement').pick(RESTORED_DISK_MOVEMENTS)]
  const { action, datacenters = 1, replicationFactor = 2 } = movement
  const initialSize = 4
  return {
    name: `restored-disk-${seed}`,
    initialSize,
    nodes: Array.from({ length: 6 }, (_, i) => {
      const dc = `dc${1 + (i % datacenters)}`
      return { name: `n${i + 1}`, dc, rack: 'rack1', startAt: i < initialSize ? 0 : null }
    }),
    links: [],
    tokens: TOKENS,
    replicationFactor,
    load: { clients: 3, keys: 60, pause: 100, fencing: random.int(4) === 0 },
    maxRowLatency: random.pick([4, 50, 200]),
    maxWriteLatency: random.pick([0, 0, 20]),
    steps: [],
    faultPhase: 4000,
    repairInterval: random.pick([500, 1000, 3000]),
    finalRowFaults: [],
    restoreBeforeMove: { node: RESTORED_NODE, action, holdsRepair: random.int(4) > 0 },
  }
}
