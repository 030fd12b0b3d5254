/**
 * Draws operator requests for a small ring without clients. The scenarios cover revised requests
 * (two values of a setting in quick succession, a cancelled join, a joining node restarted with
 * other settings), a setting changed while a policy is blocked, and the limits on settings and node
 * metadata.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import type { RingAction, ScenarioRequest, RingScenario, RingStep } from '../ring-scenario.ts'

const MINUTE: Millis = 60_000
/** The number of settings that fit into a ring record. */
const MAX_SETTINGS = 4096
/** Sizes in bytes. Publishing all of them in order fills the node's metadata quota exactly. */
const METADATA_VALUE_SIZES = [
  30_000, 30_000, 4000, 1000, 400, 200, 100, 50, 50, 20, 20, 10, 5, 1, 1, 1,
]

export const REQUEST_SCENARIOS = [
  'another value',
  'a cancelled join',
  'another rack',
  'a replacement after all',
  'a setting beside a policy',
  'full settings',
  'full facts',
] as const
export type RequestScenarioName = (typeof REQUEST_SCENARIOS)[number]

const STEPS_BY_SCENARIO: Readonly<Record<RequestScenarioName, (random: Random) => RingStep[]>> = {
  'another value': drawOverwrittenSetting,
  'a cancelled join': drawCancelledJoin,
  'another rack': drawRackChange,
  'a replacement after all': drawJoinTurnedReplacement,
  'a setting beside a policy': drawSettingDuringPolicy,
  'full settings': drawSettingsAtLimit,
  'full facts': drawMetadataAtQuota,
}

/** One in this many seeds of the ring swarm draws a request scenario. */
const ONE_IN_SEEDS = 16

/** Returns undefined for most seeds. */
export function pickRequestScenario(random: Random): RequestScenarioName | undefined {
  return random.int(ONE_IN_SEEDS) === 0 ? random.pick(REQUEST_SCENARIOS) : undefined
}

export function drawRequestScenario(seed: number, scenarioName: RequestScenarioName): RingScenario {
  const random = Random.from(seed).fork('wishes')
  const steps = STEPS_BY_SCENARIO[scenarioName](random).map((step) => ({
    ...step,
    at: Math.round(step.at),
  }))
  const names = ['n1', 'n2', 'n3', 'n4']
  return {
    name: `${scenarioName.replaceAll(' ', '-')}-${seed}`,
    initialSize: 3,
    nodes: names.map((name, i) => ({ name, dc: 'dc1', rack: 'rack1', startAt: i < 3 ? 0 : null })),
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    // With replication factor 3, a node can still join while one replica is dead.
    replicationFactor: scenarioName === 'a setting beside a policy' ? 3 : 2,
    ...{ tokens: 4, maxRowLatency: 4, maxWriteLatency: 0 },
    load: { clients: 0, keys: 1, pause: 1000, fencing: false },
    ...(scenarioName === 'full settings' && { prelude: { settings: MAX_SETTINGS - 1 } }),
    steps,
    faultPhase: (steps.at(-1)?.at ?? 0) + 20_000,
  }
}

function drawOverwrittenSetting(random: Random): RingStep[] {
  const at = random.between(1000, 6000)
  const first = requestAt('n1', { kind: 'configure', name: 'app.schema', value: '7' })
  const other = random.pick(['n1', 'n2'])
  const second = requestAt(other, { kind: 'configure', name: 'app.schema', value: '8' })
  return [
    { at, action: first },
    { at: at + random.between(20, 1000), action: second },
  ]
}

/**
 * With replication factor 2, a join that takes over ranges of a dead node is blocked until that
 * node returns.
 */
function drawBlockedJoin(random: Random): RingStep[] {
  return [
    { at: 500, action: { kind: 'crash', nodes: ['n3'] } },
    { at: random.between(20_000, 60_000), action: { kind: 'start', nodes: ['n4'] } },
  ]
}

function drawCancelledJoin(random: Random): RingStep[] {
  const at = 90_000 + random.between(0, 10_000)
  const back = at + random.between(40_000, 60_000)
  return [
    ...drawBlockedJoin(random),
    { at, action: requestAt('n1', { kind: 'cancel join', node: 'n4' }) },
    { at: back, action: { kind: 'start', nodes: ['n3'] } },
  ]
}

function drawRackChange(random: Random): RingStep[] {
  const at = 90_000 + random.between(0, 10_000)
  return [
    ...drawBlockedJoin(random),
    { at, action: { kind: 'settings', node: 'n4', rack: 'rack2' } },
    { at: at + random.between(20_000, 40_000), action: { kind: 'start', nodes: ['n3'] } },
  ]
}

function drawJoinTurnedReplacement(random: Random): RingStep[] {
  const joins = random.between(40_000, 60_000)
  const again = joins + random.between(300, 3000)
  return [
    { at: 500, action: { kind: 'crash', nodes: ['n3'] } },
    { at: joins, action: { kind: 'start', nodes: ['n4'] } },
    { at: again, action: { kind: 'settings', node: 'n4', replaces: 'n3' } },
    { at: again + 60_000, action: { kind: 'start', nodes: ['n3'] } },
  ]
}

/**
 * After an hour, the older members want the dead node removed. A node that joined later has
 * observed a shorter downtime, and disagrees.
 */
function drawSettingDuringPolicy(random: Random): RingStep[] {
  const requestedAt = random.between(61, 70) * MINUTE
  const policy = { kind: 'configure', name: 'autoReplace', value: 'true' } as const
  return [
    { at: 500, action: requestAt('n1', policy) },
    { at: 10_000, action: { kind: 'crash', nodes: ['n3'] } },
    { at: random.between(20, 45) * MINUTE, action: { kind: 'start', nodes: ['n4'] } },
    {
      at: requestedAt,
      action: requestAt('n1', { kind: 'configure', name: 'app.schema', value: '7' }),
    },
    { at: requestedAt + 2 * MINUTE, action: { kind: 'start', nodes: ['n3'] } },
  ]
}

/** One more setting fits and the next does not. The ring must keep making progress. */
function drawSettingsAtLimit(random: Random): RingStep[] {
  const at = random.between(1000, 6000)
  const set = (name: string, value: string): RingAction =>
    requestAt(random.pick(['n1', 'n2']), { kind: 'configure', name, value })
  return [
    { at, action: set('app.last', '1') },
    { at: at + random.between(20, 9000), action: set('app.more', '1') },
    { at: at + random.between(20, 9000), action: set('app.00007', '2') },
    { at: at + random.between(20, 9000), action: { kind: 'start', nodes: ['n4'] } },
  ]
}

/** Applications fill the metadata quota of two nodes, one of them before it has joined. */
function drawMetadataAtQuota(random: Random): RingStep[] {
  const at = random.between(1000, 6000)
  const fill = (node: string, from: Millis): RingStep[] =>
    METADATA_VALUE_SIZES.map((size, i) => {
      return { at: from, action: { kind: 'publish', node, key: `f${i}`, value: 'x'.repeat(size) } }
    })
  return [
    ...fill('n1', at),
    { at, action: { kind: 'start', nodes: ['n4'] } },
    ...fill('n4', at + random.pick([1, 1, 40, 2000])),
    {
      at: at + 20_000,
      action: requestAt('n1', { kind: 'configure', name: 'app.schema', value: '7' }),
    },
  ]
}

function requestAt(by: string, request: ScenarioRequest): RingAction {
  return { kind: 'request', by, request }
}
