/**
 * Turns a drawn scenario into a deployment of the membership library, as under a container
 * scheduler: gossip-only members, crash loops, and addresses that pass from one process to another.
 * The nodes may form two clusters with the same name.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { FaultStep } from '../../../engine/fault.ts'
import type { PlannedNode, Scenario } from '../../../engine/scenario.ts'

/** Fits the largest drawn value, but not together with two deleted keys. */
const METADATA_QUOTA_BYTES = 2048

/**
 * @param seedCount the number of leading nodes that are running at the end of the faults
 * @param end no fault starts after this time
 */
export function addChurn(
  random: Random,
  scenario: Scenario,
  seedCount: number,
  end: Millis,
): Scenario {
  const gossipOnlyShare = random.pick([0.5, 1, 1])
  const mixed = scenario.nodes.map((node) =>
    random.between(0, 1) < gossipOnlyShare ? { ...node, gossipOnly: true } : node,
  )
  const hasTwoClusters = mixed.length > seedCount && random.int(2) === 0
  const nodes = hasTwoClusters ? splitIntoTwoClusters(mixed, seedCount) : mixed
  const gossipOnly = nodes.filter((node) => node.gossipOnly === true).map(({ name }) => name)
  // A process at the address of another cluster's seed is asked to join that cluster.
  const movable = nodes.slice(hasTwoClusters ? seedCount : 0).map(({ name }) => name)
  // Further restarts could make a node with a stale disk reuse a generation.
  const hasStaleDisk = scenario.steps.some(
    ({ fault }) => fault.kind === 'restart' && fault.disk === 'old',
  )
  const swappable = movable.filter((name) => !hasStaleDisk || gossipOnly.includes(name))
  const steps = [
    ...scenario.steps,
    ...drawCrashLoops(random, gossipOnly, end),
    ...drawAddressSwaps(random, swappable, end),
  ]
  const settings = { ...scenario.settings, maxMetadataBytes: METADATA_QUOTA_BYTES }
  return { ...scenario, nodes, steps, settings }
}

/** Assigns the nodes to the clusters alternately, so that each gets half of the seeds. */
function splitIntoTwoClusters(nodes: readonly PlannedNode[], seedCount: number): PlannedNode[] {
  return nodes.map((node, index) => {
    const seeds = nodes.slice(0, seedCount).filter((_, other) => other % 2 === index % 2)
    return { ...node, seeds: seeds.map(({ name }) => name) }
  })
}

/** Each loop restarts one member repeatedly, at the same address or at a new one each time. */
function drawCrashLoops(random: Random, names: readonly string[], end: Millis): FaultStep[] {
  const steps: FaultStep[] = []
  for (const name of random.sample(names, random.pick([0, 1, 1, 2, 4]))) {
    const nodes = [name]
    const kind = random.pick(['crash', 'crash', 'outage', 'leave'] as const)
    const uptime = random.pick([300, 2000, 8000])
    const downtime = random.pick([1, 200, 3000])
    const changesAddress = random.int(3) === 0
    let at = Math.round(random.between(2000, end))
    for (let count = random.pick([1, 4, 12]); count > 0 && at + downtime < end; count--) {
      steps.push({ at, fault: { kind, nodes } })
      at += downtime
      if (changesAddress) steps.push({ at, fault: { kind: 'readdress', nodes } })
      steps.push({ at, fault: { kind: 'restart', nodes, disk: 'kept' } })
      at += Math.round(random.between(0, 2 * uptime))
    }
  }
  return steps
}

function drawAddressSwaps(random: Random, names: readonly string[], end: Millis): FaultStep[] {
  if (names.length < 2) return []
  return Array.from({ length: random.pick([0, 1, 3, 6]) }, () => ({
    at: Math.round(random.between(2000, end)),
    fault: { kind: 'swap', nodes: random.sample(names, 2) },
  }))
}
