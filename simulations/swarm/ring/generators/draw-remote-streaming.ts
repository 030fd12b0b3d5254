/**
 * Draws scenarios in which ranges move in a ring with several datacenters: a keyspace gains three
 * replicas in a new datacenter, or a node is replaced while another datacenter is unreachable. Other
 * scenarios rarely have enough nodes in one datacenter for either.
 */
import type { Random } from '../../../../src/base/random.ts'
import type { RingScenario, RingStep } from '../ring-scenario.ts'

const ONE_IN_SCENARIOS = 32

type Variant = Pick<RingScenario, 'initialSize' | 'steps' | 'faultPhase'> & {
  /** The datacenter number of each node. */
  readonly datacenters: readonly number[]
}

/** Occasionally replaces the scenario with one of these. */
export function withRemoteStreaming(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(ONE_IN_SCENARIOS) > 0) return scenario
  const { datacenters, ...variant } =
    random.int(2) === 0 ? drawNewDatacenter(random) : drawLocalReplacement(random)
  const nodes = datacenters.map((dc, i) => {
    const startAt = i < variant.initialSize ? 0 : null
    return { name: `n${i + 1}`, dc: `dc${dc}`, rack: 'rack1', startAt }
  })
  return {
    ...{
      name: scenario.name,
      nodes,
      links: scenario.links,
      tokens: 2,
      replicationFactor: 3,
      ...variant,
    },
    ...{
      load: { clients: 3, keys: 40, pause: 200, fencing: random.int(3) === 0 },
      maxRowLatency: 50,
      maxWriteLatency: 0,
    },
    ...(random.int(2) === 0 && { repairInterval: 4000 }),
  }
}

/** One of the new replicas fails soon after it starts streaming. */
function drawNewDatacenter(random: Random): Variant {
  const what = random.pick(['crash', 'stall', 'cut off', 'slow disk'] as const)
  const trap = { kind: 'trap', on: 'copy', wait: random.int(800), what, to: [] } as const
  const steps: RingStep[] = [
    { at: 500, action: { kind: 'start', nodes: ['n4', 'n5', 'n6'] } },
    { at: 8000, action: { ...trap, span: random.pick([500, 5000]) } },
    {
      at: 8001,
      action: { kind: 'request', by: 'n1', request: { kind: 'alter', replicationFactor: 3 } },
    },
  ]
  return { datacenters: [1, 1, 1, 2, 2, 2], initialSize: 3, steps, faultPhase: 18_000 }
}

/** The node of dc2 is cut off. The replaced node is with it, or has crashed. */
function drawLocalReplacement(random: Random): Variant {
  const isAlive = random.int(2) === 0
  const steps: RingStep[] = [
    {
      at: 1000,
      action: { kind: 'partition', sides: [isAlive ? ['n3', 'n4'] : ['n4']], span: 18_000 },
    },
    { at: 10_000, action: { kind: 'replace', node: 'n3', by: 'n6' } },
  ]
  if (!isAlive) steps.unshift({ at: 1000, action: { kind: 'crash', nodes: ['n3'] } })
  return { datacenters: [1, 1, 1, 2, 3, 1], initialSize: 5, steps, faultPhase: 20_000 }
}
