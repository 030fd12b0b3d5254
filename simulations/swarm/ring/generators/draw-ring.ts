/**
 * Draws a ring-change scenario from a seed. As in swarm testing of gossip, each scenario enables
 * only a subset of the step kinds.
 */
import { Random } from '../../../../src/base/random.ts'
import { isApplicationSeed, withApplication } from './draw-application.ts'
import { withApplicationHosts } from './draw-application-hosts.ts'
import { drawBatches, isBatchSeed } from './draw-batches.ts'
import { withClockSkew } from './draw-clocks.ts'
import { withDatacenterLoss } from './draw-datacenter-loss.ts'
import { drawDeadNodes, drawLostRack, isDeadNodeSeed } from './draw-dead-nodes.ts'
import { withDefaultSettings } from './draw-defaults.ts'
import type { LinkOverride } from '../../../engine/links.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import { withAbsence } from './draw-absence.ts'
import { withInterruptedStreaming } from './draw-interrupted-streaming.ts'
import { withEngineFault } from './draw-engine.ts'
import { drawExchanges, FIRST_EXCHANGE_ROUND, isExchangeSeed } from './draw-exchanges.ts'
import { withLongDeadNode } from './draw-long-dead-node.ts'
import { drawOutageScenario, findOutageOfSeed } from './draw-outage.ts'
import { withPartialPartition } from './draw-partial-partition.ts'
import { withPathFault } from './draw-path-faults.ts'
import { drawPolicies, isPolicySeed } from './draw-policies.ts'
import { withPrelude } from './draw-prelude.ts'
import { drawRemoval, isRemovalSeed } from './draw-removal.ts'
import { withRemoteStreaming } from './draw-remote-streaming.ts'
import { withRepair } from './draw-repair.ts'
import { drawRestoredDisk, isRestoredDiskSeed } from './draw-restored-disk.ts'
import { withOperationalFaults } from './draw-operational-faults.ts'
import { withLateWrites } from './draw-late-writes.ts'
import { withLongSpans } from './draw-long-spans.ts'
import { withLostNode } from './draw-lost-node.ts'
import { withExternalStores, withHungStore } from './draw-external-stores.ts'
import { drawRowFaults } from './draw-row-faults.ts'
import { withLowThresholds } from './draw-thresholds.ts'
import { withUnderReplicatedRows } from './draw-under-replicated.ts'
import { SCENARIO_SIZES } from './draw-size.ts'
import { drawRequestScenario, pickRequestScenario } from './draw-requests.ts'
import type { RingScenario } from '../ring-scenario.ts'
import { drawRevisions, pickRevisionScenario } from './draw-revisions.ts'
import { withWeightChanges } from './draw-weights.ts'
import { drawDrill, isDrillSeed } from '../drills/draw-drill.ts'
import { drawSilentLoss, isSilentLossSeed } from './draw-silent-loss.ts'
import { drawSteps } from './draw-steps.ts'

const NODE_COUNT = 9
/** In one in this many runs, the operator follows the doctor's advice. */
const FOLLOW_DOCTOR_ONE_IN = 4

export function drawRingScenario(seed: number): RingScenario {
  const random = Random.from(seed)
  const scenario = withDiskDeletion(drawWithDefaultThresholds(seed), random.fork('deleted disks'))
  const scaled = withLowThresholds(scenario, random.fork('thresholds'))
  const timed =
    withDefaultSettings(scenario, scaled !== scenario, random.fork('defaults')) ?? scaled
  return withApplicationHosts(timed, random.fork('application hosts'))
}

/** In the other runs, a node that has left keeps its disk, and may be started again. */
function withDiskDeletion(scenario: RingScenario, random: Random): RingScenario {
  const decommissions = scenario.steps.some(
    ({ action }) => action.kind === 'request' && action.request.kind === 'decommission',
  )
  return decommissions && random.int(2) === 0 ? { ...scenario, deletesDisks: true } : scenario
}

function drawWithDefaultThresholds(seed: number): RingScenario {
  if (FIRST_EXCHANGE_ROUND.includes(seed)) return drawExchanges(seed)
  if (isDrillSeed(seed)) return drawDrill(seed)
  const outage = findOutageOfSeed(seed)
  if (outage !== undefined) return drawOutageScenario(seed, outage)
  if (isRestoredDiskSeed(seed)) return drawRestoredDisk(seed)
  const random = Random.from(seed).fork('ring scenario')
  const requestScenario = pickRequestScenario(random.fork('wishes'))
  if (requestScenario !== undefined) return drawRequestScenario(seed, requestScenario)
  if (isPolicySeed(random.fork('policy run'))) return drawPolicies(seed)
  const revision = pickRevisionScenario(random.fork('revisions'))
  if (revision !== undefined) return drawRevisions(seed, revision)
  if (isDeadNodeSeed(seed)) return drawLostRack(seed) ?? drawDeadNodes(seed)
  if (isBatchSeed(seed)) return withDatacenterFaults(drawBatches(seed), random)
  if (isRemovalSeed(random.fork('removal run'))) return drawRemoval(seed)
  if (isSilentLossSeed(random.fork('silent loss'))) return drawSilentLoss(seed)
  if (isExchangeSeed(seed)) return drawExchanges(seed)
  const general = drawGeneralScenario(seed, random)
  if (isApplicationSeed(seed)) return withApplication(general, random.fork('application'))
  const faulty = withPathFault(withNodeAndRowFaults(general, random), random.fork('path faults'))
  return withExtensions(faulty, random)
}

function drawGeneralScenario(seed: number, random: Random): RingScenario {
  const size = random.pick(SCENARIO_SIZES)
  const initialSize = random.pick(size.initialSizes)
  const nodes = drawNodes(random.fork('nodes'), initialSize)
  const pause = random.pick(size.pauses)
  const faultPhase = Math.round(random.between(size.minFaultPhase, size.maxFaultPhase))
  return {
    name: `ring-${seed}`,
    initialSize,
    nodes,
    links: drawLinks(random.fork('links')),
    tokens: random.pick([1, 2, 4, 4, 8]),
    replicationFactor: random.pick([1, 1, 2, 3, 3, 3]),
    load: {
      clients: random.pick(size.clients),
      keys: random.pick([4, 12, 40]),
      pause,
      fencing: random.fork('guards').int(4) === 0,
    },
    maxRowLatency: random.pick([4, 400, 1500]),
    maxWriteLatency: random.pick([0, 0, 0, 20, 200]),
    steps: drawSteps(random.fork('steps'), nodes, initialSize, faultPhase, size),
    faultPhase,
  }
}

function withNodeAndRowFaults(general: RingScenario, random: Random): RingScenario {
  const partitioned = withPartialPartition(general, random.fork('partial partition'))
  const operational = withOperationalFaults(partitioned, random.fork('field'))
  // This must precede the row faults, which are allowed only if each row retains an intact replica.
  const lost = withLostNode(operational, random.fork('lost for good'))
  const rowFaults = drawRowFaults(random.fork('rows'), { ...general, steps: lost.steps })
  return { ...lost, steps: [...lost.steps, ...rowFaults].sort((a, b) => a.at - b.at) }
}

/**
 * Each extension uses its own fork of the seed, so that they are independent. The labels seed the
 * generators, so rewording one would change the runs.
 */
function withExtensions(general: RingScenario, random: Random): RingScenario {
  let scenario = withRepair(general, random.fork('mending'))
  scenario = withExternalStores(scenario, random.fork('outside'))
  scenario = withUnderReplicatedRows(scenario, random.fork('sole rows'))
  scenario = withAbsence(scenario, random.fork('a dead node'))
  scenario = withLateWrites(scenario, random.fork('late writes'))
  scenario = withInterruptedStreaming(scenario, random.fork('broken copies'))
  scenario = withRemoteStreaming(scenario, random.fork('remote streaming'))
  scenario = withBatchesAndBursts(scenario, random)
  scenario = withClockSkew(scenario, random.fork('clocks'))
  scenario = withLongDeadNode(scenario, random.fork('an hour ago'))
  scenario = withEngineFault(scenario, random.fork('engines'))
  scenario = withPrelude(scenario, random.fork('full shutdown'))
  scenario = withDatacenterFaults(scenario, random)
  scenario = withWeightChanges(scenario, random.fork('weights'))
  scenario = withGossipOnlyMembers(scenario, random.fork('gossip-only members'))
  scenario = withHungStore(scenario, random.fork('hung store'))
  scenario = withLongSpans(scenario, random.fork('long spans'))
  const followsAdvice = random.fork('advice').int(FOLLOW_DOCTOR_ONE_IN) === 0
  return followsAdvice ? { ...scenario, followsAdvice } : scenario
}

function withGossipOnlyMembers(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(6) > 0 || scenario.failover === true) return scenario
  return { ...scenario, gossipOnlyMembers: random.pick([2, 10, 24]) }
}

function withBatchesAndBursts(scenario: RingScenario, random: Random): RingScenario {
  const batches = random.fork('batched writes').int(6) === 0 && { batches: true }
  const bursts = random.fork('write bursts').int(3) === 0 && { bursts: true }
  const atChanges = random.fork('bursts at changes').int(4) === 0 && { burstsAtRingChanges: true }
  return { ...scenario, load: { ...scenario.load, ...batches, ...bursts, ...atChanges } }
}

/** Adds the outage of a datacenter, its removal, or both, to some scenarios that have several. */
function withDatacenterFaults(scenario: RingScenario, random: Random): RingScenario {
  const hasSeveralDatacenters = scenario.nodes.some(({ dc }) => dc !== 'dc1')
  const removesDatacenter = hasSeveralDatacenters && random.fork('removal').int(2) === 0
  return {
    ...withDatacenterLoss(scenario, random.fork('datacenter loss')),
    ...(removesDatacenter && { removesDatacenter }),
  }
}

function drawNodes(random: Random, initialSize: number): PlannedNode[] {
  const hasSeveralDatacenters = random.pick([false, false, false, true])
  const datacenters = hasSeveralDatacenters ? random.fork('datacenters').pick([2, 3]) : 1
  const racks = random.pick([1, 1, 2, 3])
  return Array.from({ length: NODE_COUNT }, (_, index) => ({
    name: `n${index + 1}`,
    dc: `dc${1 + (index % datacenters)}`,
    rack: `rack${1 + random.int(racks)}`,
    startAt: index < initialSize ? 0 : null,
  }))
}

function drawLinks(random: Random): LinkOverride[] {
  const delay = random.pick([
    { kind: 'uniform', from: 0.2, to: 0.8 },
    { kind: 'uniform', from: 0.2, to: 0.8 },
    { kind: 'exponential', from: 0.2, mean: 20 },
    { kind: 'lognormal', median: 2, sigma: 1.5 },
    { kind: 'uniform', from: 20, to: 120 },
  ] as const)
  return [{ link: { delay, loss: random.pick([0, 0, 0.02]) } }]
}
