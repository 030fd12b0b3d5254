/**
 * Draws scenarios in which crashed nodes stay dead, while the ring keeps its quorum. The network is
 * healthy, so whatever still waits at the end waits for a dead node or for another change.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import type { ScenarioRequest, RingScenario, RingStep } from '../ring-scenario.ts'

/** One in this many seeds of the ring swarm draws such a scenario. */
const SEEDS_PER_SCENARIO = 16
/** All nodes have marked a crashed one down after this time. */
const DETECTION_MS: Millis = 7000
/** The ring has replaced a dead voter after this time. */
const REPLACEMENT_MS: Millis = 15_000
/** In one in this many scenarios, the dead nodes are a whole rack. */
const LOST_RACK_ONE_IN = 3

type Script = Pick<
  RingScenario,
  'initialSize' | 'nodes' | 'replicationFactor' | 'steps' | 'thresholds'
>

export function isDeadNodeSeed(seed: number): boolean {
  return Random.from(seed).fork('dead nodes stay dead').int(SEEDS_PER_SCENARIO) === 0
}

export function drawDeadNodes(seed: number): RingScenario {
  const random = Random.from(seed).fork('dead nodes')
  const draw = random.pick([drawLostReplica, drawLostReplica, drawLostLockVoters, drawLostVoters])
  return toScenario(seed, draw(random), random)
}

/** Returns undefined for the seeds whose dead nodes are not a whole rack. */
export function drawLostRack(seed: number): RingScenario | undefined {
  const random = Random.from(seed).fork('dead nodes')
  const rack = random.fork('lost rack')
  if (rack.int(LOST_RACK_ONE_IN) > 0) return undefined
  const draw = rack.pick([drawRackLostDuringLeave, drawRackLostBeforeBatch])
  return toScenario(seed, draw(rack), random)
}

function toScenario(seed: number, script: Script, random: Random): RingScenario {
  const steps = script.steps
    .map(({ at, action }) => ({ at: Math.round(at), action }))
    .sort((a, b) => a.at - b.at)
  return {
    ...script,
    name: `dead-nodes-${seed}`,
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 20 }, loss: 0 } }],
    tokens: random.pick([2, 4]),
    load: { clients: 2, keys: 12, pause: 400, fencing: false },
    maxRowLatency: random.pick([400, 1500]),
    maxWriteLatency: random.pick([0, 20, 200]),
    steps,
    faultPhase: (steps.at(-1)?.at ?? 0) + 1000,
    staysDead: true,
    followsAdvice: random.int(2) === 0,
  }
}

/** A member dies during a change. Its removal is refused if ranges have only two replicas. */
function drawLostReplica(random: Random): Script {
  const initialSize = random.pick([4, 5, 6])
  const joiners = random.pick([['n7'], ['n7'], ['n7', 'n8']])
  const start: RingStep = { at: 1000, action: { kind: 'start', nodes: joiners } }
  const leave = requestAt(1000, { kind: 'decommission', node: 'n4', force: true })
  const crashAt = random.between(1500, 4000)
  const removalAt = crashAt + DETECTION_MS
  const loseData = random.int(3) === 0
  const removal = random.pick<RingStep>([
    requestAt(removalAt, { kind: 'remove', node: 'n2', loseData }),
    { at: removalAt, action: { kind: 'replace', node: 'n2', by: 'n9' } },
  ])
  const cancel = requestAt(removalAt + random.between(0, 1500), { kind: 'cancel' })
  const replicationFactor = random.pick([1, 2, 2, 3])
  const change = random.pick([start, start, start, leave])
  // The voters postpone a join for this removal, but only if it has started and still needs n2.
  const postponesJoin =
    change === start && replicationFactor === 2 && removal.action.kind === 'request' && loseData
  const death: RingStep[] = postponesJoin
    ? [{ at: start.at, action: { kind: 'await stage', stage: 'prepare' } }, crash(start.at, 'n2')]
    : [crash(crashAt, 'n2')]
  return {
    initialSize,
    nodes: listNodes(Array<string>(9).fill('dc1'), initialSize),
    replicationFactor,
    steps: [change, ...death, removal, ...(random.int(4) === 0 ? [cancel] : [])],
  }
}

/**
 * Most lock voters die before or while others are decommissioned. They are tie-breakers in racks of
 * their own, so every range keeps its replicas.
 */
function drawLostLockVoters(random: Random): Script {
  const tieBreakers = ['n7', 'n8', 'n9']
  const nodes = listNodes(Array<string>(9).fill('dc1'), 6).map((node) =>
    tieBreakers.includes(node.name) ? { ...node, rack: node.name, tieBreaker: true } : node,
  )
  const leaveAt = 25_000
  const leaves = random
    .sample(['n2', 'n3', 'n4', 'n5', 'n6'], random.pick([1, 2, 2]))
    .map((node) => requestAt(leaveAt, { kind: 'decommission', node, force: true }))
  const crashAt = leaveAt + random.pick([-DETECTION_MS, -500, 200])
  const start: RingStep = { at: 500, action: { kind: 'start', nodes: tieBreakers } }
  return {
    initialSize: 6,
    nodes,
    replicationFactor: 3,
    steps: [start, crash(crashAt, ...tieBreakers), ...leaves],
  }
}

/** Members of a ring with a committee die one at a time, first one that may have no successor. */
function drawLostVoters(random: Random): Script {
  const datacenters = [...Array<string>(6).fill('dc1'), 'dc2', 'dc2', 'dc3', 'dc3']
  const victims = [random.pick(['n7', 'n7', 'n6']), ...random.sample(['n2', 'n3', 'n4', 'n5'], 2)]
  return {
    initialSize: datacenters.length,
    nodes: listNodes(datacenters, datacenters.length),
    replicationFactor: 3,
    steps: victims.map((name, i) => crash(1000 + i * REPLACEMENT_MS, name)),
    ...(random.int(4) > 0 && { thresholds: { membersWithoutCommittee: 3 } }),
  }
}

/**
 * The rack of n2 and n5 dies while n4 is decommissioned, whose streams a hanging disk prolongs. Two of
 * the four nodes that would remain are then dead. An operator may remove one of them.
 */
function drawRackLostDuringLeave(random: Random): Script {
  const span = random.between(30_000, 40_000)
  const removalAt = random.between(15_000, 2 * span)
  const removal = requestAt(removalAt, { kind: 'remove', node: 'n2', loseData: false })
  return {
    initialSize: 5,
    nodes: listNodesInRacks([1, 2, 3, 1, 2]),
    replicationFactor: 3,
    steps: [
      { at: 1000, action: { kind: 'disk hang', nodes: ['n1'], span } },
      requestAt(1000, { kind: 'decommission', node: 'n4', force: false }),
      crash(random.between(3000, 5000), 'n2', 'n5'),
      ...(random.int(2) === 0 ? [removal] : []),
    ],
  }
}

/**
 * The rack of n2 and n5 is dead, and the removal of n2 cannot start without n5. A batch then exchanges
 * all or most of the live members, and would have to hand the locks to the dead ones.
 */
function drawRackLostBeforeBatch(random: Random): Script {
  const leavers = random.pick([
    ['n1', 'n3', 'n4'],
    ['n1', 'n3', 'n4'],
    ['n3', 'n4'],
  ])
  const leaveAt = 2 * DETECTION_MS
  return {
    initialSize: 5,
    nodes: listNodesInRacks([1, 2, 3, 1, 2, 1, 3, 1]),
    replicationFactor: 3,
    steps: [
      requestAt(500, { kind: 'configure', name: 'batchWindow', value: '10' }),
      crash(3000, 'n2', 'n5'),
      { at: 3000 + DETECTION_MS, action: { kind: 'start', nodes: ['n6', 'n7', 'n8'] } },
      requestAt(leaveAt, { kind: 'remove', node: 'n2', loseData: false }),
      ...leavers.map((node) => requestAt(leaveAt, { kind: 'decommission', node, force: false })),
    ],
  }
}

/** The first five are the initial members. */
function listNodesInRacks(racks: readonly number[]): PlannedNode[] {
  return racks.map((rack, i) => {
    return { name: `n${i + 1}`, dc: 'dc1', rack: `rack${rack}`, startAt: i < 5 ? 0 : null }
  })
}

function listNodes(datacenters: readonly string[], initialSize: number): PlannedNode[] {
  return datacenters.map((dc, i) => {
    return { name: `n${i + 1}`, dc, rack: 'rack1', startAt: i < initialSize ? 0 : null }
  })
}

function crash(at: Millis, ...nodes: string[]): RingStep {
  return { at, action: { kind: 'crash', nodes } }
}

/** n1 never fails, and receives the operator's requests. */
function requestAt(at: Millis, request: ScenarioRequest): RingStep {
  return { at, action: { kind: 'request', by: 'n1', request } }
}
