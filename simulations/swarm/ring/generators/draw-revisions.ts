/**
 * Draws scenarios in which an operator repeats or revises a request at another agent, while the
 * first request is stuck at an agent that is cut off, stopped, or waiting for a dead node.
 * `request-order.ts` has the check for them.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import type { ScenarioRequest, RingAction, RingScenario, RingStep } from '../ring-scenario.ts'

/** Each action follows the previous one after the given pause. */
type Script = readonly (readonly [pause: Millis, action: RingAction])[]

const SCRIPTS = {
  'a drop of a recreated keyspace': drawRecreatedKeyspace,
  'a revised setting': drawRevisedSetting,
  'a revised replication': drawRevisedReplication,
  'a repeated and cancelled change': drawRepeatedChange,
  'a decommission whose agent dies': drawOrphanedDecommission,
} satisfies Record<string, (random: Random) => Script>

export type RevisionScenarioName = keyof typeof SCRIPTS
export const REVISION_SCENARIOS = Object.keys(SCRIPTS).filter(
  (name): name is RevisionScenarioName => Object.hasOwn(SCRIPTS, name),
)

/** One in this many seeds of the ring swarm draws such a scenario. */
const SEEDS_PER_SCENARIO = 24
const NODES = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']
/** Long enough for a request to be decided, and for a failure to be detected. */
const SETTLE_MS: Millis = 15_000
const KEYSPACE = 'other'

/** Returns undefined for most seeds. */
export function pickRevisionScenario(random: Random): RevisionScenarioName | undefined {
  return random.int(SEEDS_PER_SCENARIO) === 0 ? random.pick(REVISION_SCENARIOS) : undefined
}

export function drawRevisions(seed: number, scenarioName: RevisionScenarioName): RingScenario {
  let at = 1000
  const steps = SCRIPTS[scenarioName](Random.from(seed).fork('revisions')).map(
    ([pause, action]): RingStep => ({ at: (at += Math.round(pause)), action }),
  )
  const hasSecondDc = scenarioName === 'a revised replication'
  return {
    name: `${scenarioName.replaceAll(' ', '-')}-${seed}`,
    initialSize: NODES.length,
    nodes: NODES.map((name) => {
      return { name, dc: hasSecondDc && name === 'n6' ? 'dc2' : 'dc1', rack: 'rack1', startAt: 0 }
    }),
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    ...{ replicationFactor: 3, tokens: 8, maxRowLatency: 4, maxWriteLatency: 50 },
    load: { clients: 0, keys: 1, pause: 1000, fencing: false },
    steps,
    faultPhase: at + 2 * SETTLE_MS,
  }
}

/** n1 accepts `stale` while it is cut off. The others get `later`, and then n1 returns. */
function strandAtN1(random: Random, stale: ScenarioRequest, later: readonly RingAction[]): Script {
  const span = (later.length + 2) * SETTLE_MS
  const stop: Script = random.int(2) === 0 ? [[500, { kind: 'crash', nodes: ['n1'] }]] : []
  const restarted = random.pick([[], NODES.slice(1)])
  return [
    [SETTLE_MS, { kind: 'partition', sides: [['n1']], span }],
    [random.between(0, 5000), requestAt('n1', stale)],
    ...stop,
    ...later.map((action) => [SETTLE_MS, action] as const),
    [SETTLE_MS / 2, { kind: 'restart', nodes: restarted, disk: 'kept' }],
    [2 * SETTLE_MS, { kind: 'start', nodes: ['n1'] }],
  ]
}

function drawRecreatedKeyspace(random: Random): Script {
  const create = { kind: 'create', keyspace: KEYSPACE, replicationFactor: 3 } as const
  const drop = { kind: 'drop keyspace', keyspace: KEYSPACE } as const
  const later = [drop, create].map((request) => requestAt(random.pick(['n2', 'n3']), request))
  return [[0, requestAt('n1', create)], ...strandAtN1(random, drop, later)]
}

function drawRevisedSetting(random: Random): Script {
  const set = (value: string) => ({ kind: 'configure', name: 'app.schema', value }) as const
  return strandAtN1(random, set('7'), [requestAt('n2', set('8'))])
}

/** The first change needs n6, the only node of dc2, and the second does not. */
function drawRevisedReplication(random: Random): Script {
  return [
    [0, requestAt('n1', { kind: 'create', keyspace: KEYSPACE, replicationFactor: 2, dc: 'dc1' })],
    [SETTLE_MS, { kind: 'crash', nodes: ['n6'] }],
    [SETTLE_MS, requestAt('n1', { kind: 'alter', keyspace: KEYSPACE, replicationFactor: 2 })],
    [
      random.between(100, SETTLE_MS),
      requestAt('n2', { kind: 'alter', keyspace: KEYSPACE, replicationFactor: 3, dc: 'dc1' }),
    ],
    [2 * SETTLE_MS, { kind: 'start', nodes: ['n6'] }],
  ]
}

/** The second request queues behind the movement of the first, which the operator then cancels. */
function drawRepeatedChange(random: Random): Script {
  const request = random.pick<ScenarioRequest>([
    { kind: 'remove', node: 'n6', loseData: false },
    { kind: 'alter', replicationFactor: 4 },
  ])
  const nodes = request.kind === 'remove' ? ['n6'] : []
  return [
    [0, { kind: 'crash', nodes }],
    [SETTLE_MS, { kind: 'slow disk', nodes: ['n4', 'n5'], maxLatency: 5000, span: SETTLE_MS }],
    [0, requestAt('n1', request)],
    [random.between(20, 500), requestAt(random.pick(['n1', 'n2']), request)],
    [random.between(4000, 6000), requestAt('n3', { kind: 'cancel' })],
  ]
}

/** The disk of n1 is slow, so that the decommission still waits for n1 when that agent dies. */
function drawOrphanedDecommission(random: Random): Script {
  return [
    [0, { kind: 'slow disk', nodes: ['n1'], maxLatency: 3000, span: SETTLE_MS }],
    [0, requestAt('n1', { kind: 'decommission', node: 'n6', force: false })],
    [random.between(4000, 8000), { kind: 'crash', nodes: ['n1'] }],
    [3 * SETTLE_MS, requestAt('n2', { kind: 'remove', node: 'n1', loseData: false })],
  ]
}

function requestAt(by: string, request: ScenarioRequest): RingAction {
  return { kind: 'request', by, request }
}
