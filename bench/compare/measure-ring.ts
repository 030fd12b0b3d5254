/**
 * Runs a ring situation under a fixed load at QUORUM, and measures what the client, the operator
 * and the network see. No operator helps, so a change that needs help does not finish.
 */
import { isDataFrame } from '../../simulations/swarm/ring/simulated-parts/frames.ts'
import { RingCluster } from '../../simulations/swarm/ring/ring-cluster.ts'
import { performAction, type RingAction } from '../../simulations/swarm/ring/ring-scenario.ts'
import { setUpRing } from '../../simulations/swarm/ring/ring-setup.ts'
import {
  applyRowFault,
  isRowFault,
} from '../../simulations/swarm/ring/simulated-parts/row-faults.ts'
import { parseRingScenario } from '../../simulations/command/ring-file.ts'
import type { Millis } from '../../src/base/machine.ts'
import type { Measures, RingSituation } from './situation.ts'

const REQUEST_INTERVAL_MS: Millis = 200
/** Odd, so that each key is both written and read. */
const KEY_COUNT = 37
/** Longer than a coordinator's timeout. */
const LAST_RESPONSE_MS: Millis = 3000

/** @throws {Error} if the build does not accept the scenario */
export async function measureRing(situation: RingSituation, seed: number): Promise<Measures> {
  const parsed = parseRingScenario(situation.scenario, situation.title)
  if (parsed.kind !== 'ring') throw new Error(JSON.stringify(parsed.problems))
  const cluster = new RingCluster(parsed.ring, seed)
  const { world, checks, scenario } = cluster
  await setUpRing(cluster)

  const messages = countMessages(cluster)
  const change = situation.change && timeChange(cluster, situation.change)
  const latencies = scheduleRequests(cluster, situation)
  for (const { at, action } of scenario.steps) world.after(at, () => perform(cluster, action))
  await cluster.advance(scenario.faultPhase + LAST_RESPONSE_MS)
  checks.checkLinearizability()

  latencies.sort((a, b) => a - b)
  return {
    failedRequests: scenario.faultPhase / REQUEST_INTERVAL_MS - latencies.length,
    requestP99Ms: latencies[Math.ceil(0.99 * latencies.length) - 1] ?? null,
    ...change,
    ...messages,
    violations: checks.violations.length,
  }
}

function perform({ world, checks }: RingCluster, action: RingAction): void {
  if (
    action.kind === 'mid-move crash' ||
    action.kind === 'trap' ||
    action.kind === 'await stage' ||
    action.kind === 'late return' ||
    action.kind === 'packet limit' ||
    action.kind === 'dead connections' ||
    action.kind === 'stalled connections' ||
    action.kind === 'graceful restart'
  )
    throw new Error(`a comparison cannot inject the fault "${action.kind}"`)
  if (isRowFault(action)) applyRowFault(world, checks, action)
  else performAction(world, action)
}

/** @returns counters that grow as the run advances */
function countMessages({ world: { network } }: RingCluster): Measures {
  const counts = { controlMessages: 0, rowMessages: 0 }
  const { onSent } = network
  network.onSent = (sent) => {
    onSent?.(sent)
    counts[isDataFrame(sent.bytes) ? 'rowMessages' : 'controlMessages']++
  }
  return counts
}

/** @returns a measure that is set once every member has a ring with the change completed */
function timeChange(
  { world }: RingCluster,
  { since, members }: NonNullable<RingSituation['change']>,
): Measures {
  const result: Measures = { changeMs: null }
  const requestedAt = world.now + since
  const hasCompleted = (name: string): boolean => {
    const record = world.host(name).node?.record?.record
    return (
      record?.moves.length === 0 &&
      record.members.length === members.length &&
      record.members.every((member) => members.includes(member.name) && member.state === 'normal')
    )
  }
  const { onEvent } = world
  world.onEvent = (entry) => {
    onEvent(entry)
    if (result.changeMs === null && members.every(hasCompleted))
      result.changeMs = entry.at - requestedAt
  }
  return result
}

/**
 * Alternates writes and reads over the healthy nodes that are members throughout the run.
 * @returns the latencies of the successful requests, which are added as the run advances
 */
function scheduleRequests(
  { world, clients, scenario }: RingCluster,
  { impaired, change }: RingSituation,
): Millis[] {
  const latencies: Millis[] = []
  const coordinators = world.live.filter(
    ({ name }) => !impaired.includes(name) && (change?.members.includes(name) ?? true),
  )
  for (let i = 0; i < scenario.faultPhase / REQUEST_INTERVAL_MS; i++) {
    const coordinator = coordinators[(i >> 1) % coordinators.length]
    if (coordinator === undefined) throw new Error('no node can coordinate requests')
    const request = { key: `k${i % KEY_COUNT}`, level: 'QUORUM' } as const
    world.after(i * REQUEST_INTERVAL_MS, () => {
      const sentAt = world.now
      clients.sendOnce(coordinator, i % 2 === 0 ? 'write' : 'read', request, ({ kind }) => {
        if (kind !== 'failed') latencies.push(world.now - sentAt)
      })
    })
  }
  return latencies
}
