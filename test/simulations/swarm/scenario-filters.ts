/**
 * Filters that select the ring scenarios in which a planted bug can be triggered. Generating a
 * scenario takes under a millisecond and running it a second, so the search runs only the matching
 * ones.
 */
import type { ReplicaFault } from '../../../simulations/swarm/ring/drills/combinations.ts'
import type { DrillEpisode } from '../../../simulations/swarm/ring/drills/drill-plan.ts'
import type { Millis } from '../../../src/base/machine.ts'
import {
  hasRepair,
  type RingAction,
  type RingScenario,
} from '../../../simulations/swarm/ring/ring-scenario.ts'
import type { RevisionScenarioName } from '../../../simulations/swarm/ring/generators/draw-revisions.ts'

export type ScenarioFilter = (scenario: RingScenario) => boolean
type ActionFilter = (action: RingAction, scenario: RingScenario) => boolean

/** The time that a movement takes, from the request to the end of streaming. */
const MOVEMENT_DURATION_MS: Millis = 5500
/** With more steps, one of them tends to end the movement or repair the rows that it missed. */
const MAX_STEPS = 9

/** The agents have their default settings, and repair on their own schedule. */
export const usesDefaults: ScenarioFilter = (scenario) => scenario.usesDefaults === true

/** A node has been dead for an hour when the faults begin. */
export const hasLongDeadNode: ScenarioFilter = ({ prelude }) => prelude?.death !== undefined

/** The automatic policies must cope without an operator. */
export const isUnattended: ScenarioFilter = ({ policies }) => policies !== undefined

export const isOutage: ScenarioFilter = ({ policies }) => policies?.outage !== undefined

export const leavesNodesDead: ScenarioFilter = ({ staysDead }) => staysDead === true

/** A whole datacenter fails at the end. */
export const losesDatacenter: ScenarioFilter = ({ failover }) => failover === true

/** The ring record has nearly the maximum number of settings. */
export const hasFullSettings: ScenarioFilter = ({ prelude }) => prelude?.settings !== undefined

/** Applications have filled the metadata quota of their nodes. */
export const hasFullMetadata: ScenarioFilter = ({ steps }) =>
  steps.some(({ action }) => action.kind === 'publish')

/** A disk is rolled back, and the operator follows the doctor's advice. */
export const followsAdvice: ScenarioFilter = ({ followsAdvice, steps }) =>
  followsAdvice === true &&
  steps.some(({ action }) => action.kind === 'restart' && action.disk === 'old')

/** At least four nodes bootstrap with slow links and disks, so that their ballots compete. */
export const hasSlowBootstrap: ScenarioFilter = ({ initialSize, links, maxWriteLatency }) =>
  initialSize >= 4 &&
  maxWriteLatency >= 200 &&
  links.some(({ link: { delay } }) => delay?.kind === 'uniform' && delay.from >= 20)

/** A ring change is requested while disk writes fail on a majority of the initial nodes. */
export const changesDuringDiskFailure: ScenarioFilter = (scenario) =>
  occursWithin(scenario, failsMajorityOfDisks, changesRing, -4000, 1500)

/** A replica has missed writes when its range moves. */
export const movesAfterMisses: ScenarioFilter = (scenario) =>
  hasThreeReplicasWithoutRepair(scenario) &&
  occursWithin(scenario, causesMissedWrites, movesRanges, -500, 3000)

/** A coordinator dies with hints for rows that no client accesses again before they move. */
export const losesHints: ScenarioFilter = ({ load, steps }) =>
  load.keys >= 300 &&
  ['cut', 'crash'].every((kind) => steps.some(({ action }) => action.kind === kind))

/** A replica has missed writes when the replication factor is lowered. */
export const lowersReplicationAfterMisses: ScenarioFilter = (scenario) =>
  hasThreeReplicasWithoutRepair(scenario) &&
  occursWithin(scenario, causesMissedWrites, lowersReplication, -500, 5000)

/** The first node to apply a record gets a slow disk, so it applies the following records late. */
export const movesPastSlowDisks: ScenarioFilter = (scenario) => {
  const slowsDisk: ActionFilter = (action) =>
    action.kind === 'trap' &&
    action.on === 'changed' &&
    action.what === 'slow disk' &&
    action.span >= 5000
  const releasesRanges: ActionFilter = (action) =>
    movesRanges(action, scenario) || lowersReplication(action, scenario)
  return (
    scenario.storeFailureInterval === undefined &&
    occursWithin(scenario, slowsDisk, releasesRanges, -6000, 3000)
  )
}

/**
 * A node that is being removed returns before the other voters are asked, and the proposer does not
 * know.
 */
export const hasReturningNode: ScenarioFilter = ({ steps, initialSize }) =>
  initialSize > 2 &&
  steps.some(
    ({ action }) => action.kind === 'late return' && action.late > 20 && action.to.length > 1,
  )

/**
 * Like `hasReturningNode`, and the proposer crashes after sending its requests, before a majority
 * has replied.
 */
export const hasReturnAndProposerCrash: ScenarioFilter = (scenario) =>
  hasReturningNode(scenario) &&
  scenario.steps.some(
    ({ action }) =>
      action.kind === 'late return' &&
      action.span > 0 &&
      action.late > 20 &&
      action.after >= 2 * action.late,
  )

/** External stores move a range at RF 1 while clients write. */
export const movesExternalStore: ScenarioFilter = (scenario) =>
  scenario.storeFailureInterval !== undefined &&
  scenario.replicationFactor === 1 &&
  scenario.steps.length <= MAX_STEPS &&
  scenario.load.clients / scenario.load.pause >= 0.02 &&
  scenario.steps.some(
    ({ at, action }) =>
      movesRanges(action, scenario) && at + MOVEMENT_DURATION_MS <= scenario.faultPhase,
  )

/** External stores crash often, while two other replicas keep accepting writes. */
export const crashesExternalStores: ScenarioFilter = (scenario) =>
  scenario.storeFailureInterval !== undefined &&
  scenario.storeFailureInterval <= 3000 &&
  scenario.faultPhase >= 12_000 &&
  hasThreeReplicas(scenario)

/** Repair runs continuously, and a node whose messages are delayed loses a range. */
export const movesDuringRepair: ScenarioFilter = (scenario) =>
  hasFrequentRepair(scenario) &&
  scenario.steps.some(
    ({ action }) => action.kind === 'lag' && action.by >= 400 && action.span >= scenario.faultPhase,
  ) &&
  scenario.steps.some(
    ({ at, action }) =>
      (movesRanges(action, scenario) || lowersReplication(action, scenario)) &&
      at + MOVEMENT_DURATION_MS <= scenario.faultPhase,
  )

/** At RF 2, one replica's disk is rolled back while repair rounds wait for the other. */
export const restoresDiskDuringRepair: ScenarioFilter = ({
  finalRowFaults = [],
  replicationFactor,
  storeFailureInterval,
}) =>
  storeFailureInterval === undefined &&
  replicationFactor === 2 &&
  finalRowFaults.some(({ kind }) => kind === 'disk hang')

/**
 * Many rows move at RF 1, and the source is slow to persist the record that starts the movement.
 */
export const streamsFromLaggingSource: ScenarioFilter = (scenario) =>
  hasSingleReplica(scenario) && scenario.steps.some(({ action }) => action.kind === 'slow disk')

/** Many rows at RF 1, so that a row that streaming misses is noticed. */
export const hasSingleReplica: ScenarioFilter = ({ replicationFactor, load }) =>
  replicationFactor === 1 && load.keys > 100

/** Hundreds of rows move. */
export const hasManyRows: ScenarioFilter = ({ load, engine }) =>
  load.keys >= 300 && engine === undefined

/** Repair runs continuously, and the writes of one coordinator reach one of two replicas late. */
export const hasDelayedWrites: ScenarioFilter = ({ links }) =>
  links.some(({ from }) => from !== undefined)

/** A range movement starts from a restored disk. */
export const restoresBeforeMove: ScenarioFilter = ({ restoreBeforeMove }) =>
  restoreBeforeMove !== undefined

/** A node returns while another one stays dead. */
export const hasPermanentlyDeadNode: ScenarioFilter = ({ deadNode }) => deadNode !== undefined

/** Clients write keys that are too long for the storage engine. */
export const hasLongKeys: ScenarioFilter = ({ engine }) => engine?.keyBytes !== undefined

/** The storage engine is slow to scan rows. */
export const scansSlowly: ScenarioFilter = ({ engine }) => engine?.perRow !== undefined

/** The disk of a joining node fills up during streaming, with no other faults. */
export const fillsDiskWhileStreaming: ScenarioFilter = ({ load, steps }) =>
  load.mustSucceed === true && steps.some(({ action }) => action.kind === 'disk full')

/** A disk fills up, in a short run. */
export const fillsDisk: ScenarioFilter = ({ steps, storeFailureInterval, faultPhase }) =>
  storeFailureInterval === undefined &&
  faultPhase < 10_000 &&
  steps.some(({ action }) => action.kind === 'disk full')

export const corruptsRows: ScenarioFilter = ({ steps }) =>
  steps.some(({ action }) => action.kind === 'corrupt rows')

/** Of several datacenters, one has at least two replicas of each row. */
export const forwardsWrites: ScenarioFilter = ({ nodes, initialSize, replicationFactor }) => {
  const datacenters = nodes.slice(0, initialSize).map(({ dc }) => dc)
  const { size } = new Set(datacenters)
  return replicationFactor > 1 && size > 1 && size < initialSize
}

/** One disk hangs, with no other faults. */
export const hasHangingDisk: ScenarioFilter = ({ steps }) =>
  steps.some(({ action }) => action.kind === 'disk hang')

/**
 * Whether a step matching `follower` occurs between `from` and `to` ms after a step matching `trigger`.
 */
function occursWithin(
  scenario: RingScenario,
  trigger: ActionFilter,
  follower: ActionFilter,
  from: Millis,
  to: Millis,
): boolean {
  const { steps } = scenario
  const others = steps.filter(({ action }) => follower(action, scenario))
  return steps.some(
    ({ at, action }) =>
      trigger(action, scenario) &&
      others.some((step) => step.at >= at + from && step.at <= at + to),
  )
}

/** RF 3 in one datacenter, with enough keys that rows are not constantly overwritten. */
function hasThreeReplicas({ replicationFactor, initialSize, nodes, load }: RingScenario): boolean {
  const dcs = new Set(nodes.slice(0, initialSize).map(({ dc }) => dc))
  return replicationFactor === 3 && initialSize > 2 && dcs.size === 1 && load.keys > 4
}

function hasThreeReplicasWithoutRepair(scenario: RingScenario): boolean {
  return hasThreeReplicas(scenario) && !hasRepair(scenario)
}

/** Clients delete half of what they write, and repair rounds start several times a second. */
function hasFrequentRepair({ load, storeFailureInterval }: RingScenario): boolean {
  return load.deletions !== undefined && storeFailureInterval === undefined
}

/** A node joins or is decommissioned. */
const movesRanges: ActionFilter = (action, { nodes }) => {
  const isJoiner = (name: string): boolean =>
    nodes.some((node) => node.name === name && node.startAt === null)
  return action.kind === 'start'
    ? action.nodes.some(isJoiner)
    : isRequestOfKind(action, ['decommission'])
}

const changesRing: ActionFilter = (action) =>
  action.kind === 'start' ||
  action.kind === 'replace' ||
  isRequestOfKind(action, ['decommission', 'remove', 'rebalance', 'reweight', 'alter'])

function isRequestOfKind(action: RingAction, kinds: readonly string[]): boolean {
  return action.kind === 'request' && kinds.includes(action.request.kind)
}

const lowersReplication: ActionFilter = (action, { replicationFactor }) =>
  action.kind === 'request' &&
  action.request.kind === 'alter' &&
  action.request.replicationFactor < replicationFactor

/** A fault that makes one node miss writes. */
const causesMissedWrites: ActionFilter = (action) => {
  switch (action.kind) {
    case 'crash':
      return action.nodes.length === 1
    case 'restart':
      return action.disk === 'kept'
    case 'cut':
    case 'partition':
      return action.span > 300
    case 'lossy':
      return action.way !== 'out'
    default:
      return false
  }
}

const failsMajorityOfDisks: ActionFilter = (action, { nodes, initialSize }) => {
  const names = nodes.slice(0, initialSize).map(({ name }) => name)
  const isLong = action.kind === 'disk' && action.span >= 1500
  return isLong && action.nodes.filter((name) => names.includes(name)).length > initialSize / 2
}

/** An operator repeats or revises a request at another agent: see `draw-revisions.ts`. */
export function revises(scenarioName: RevisionScenarioName): ScenarioFilter {
  return ({ name }) => name.startsWith(scenarioName.replaceAll(' ', '-'))
}

/** Several nodes join or leave in one movement. */
export const exchangesHosts: ScenarioFilter = ({ name }) => name.startsWith('exchanges')

export const movesInBatches: ScenarioFilter = ({ name }) => name.startsWith('batches')

/** A drill holds a replica in this state. */
export function drillsFault(wanted: ReplicaFault): ScenarioFilter {
  return ({ drill }) => drill?.rounds.some(({ fault }) => fault === wanted) === true
}

/** A drill ends with this episode. */
export function drillsEpisode(wanted: DrillEpisode): ScenarioFilter {
  return ({ drill }) => drill?.episodes?.includes(wanted) === true
}
