/**
 * Turns a drawn scenario into one in which a cluster has long lived with some condition, such as
 * slow members, when one, several or nearly all of its hosts die at once. Nothing else goes wrong,
 * so that nothing else justifies a slow detection.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { LEARNING_TIME_MS } from '../../../checkers/time-bounds.ts'
import type { Link, LinkOverride } from '../../../engine/links.ts'
import type { Scenario } from '../../../engine/scenario.ts'

const CONDITIONS = ['slow members', 'slow members', 'distant datacenters', 'none'] as const
/** Runs with slow members are long, so their clusters are small. */
const SIZES_WITH_SLOW_MEMBERS = [6, 8, 12]
const SIZES = [5, 8, 12, 20, 30]
const SLOW_MEMBER_COUNTS = [1, 2, 3, 4]
const SLOW_ROUND_TRIPS: readonly Millis[] = [300, 700, 1600]
const DISTANT_ROUND_TRIP_MS: Millis = 300
/** In a quarter of the runs, CPU time is limited to the supported minimum. */
const CORES_PER_NODE = [null, null, null, 0.1]

/** The nodes have started by then, even on shared cores. */
const STARTED_AT: Millis = 10_000
/** By then, the start no longer excuses a worsening of local health. */
const CALM_AT: Millis = 42_000

export function makeLasting(random: Random, scenario: Scenario): Scenario {
  const condition = random.pick(CONDITIONS)
  const hasSlowMembers = condition === 'slow members'
  const size = random.pick(hasSlowMembers ? SIZES_WITH_SLOW_MEMBERS : SIZES)
  const datacenters = condition === 'distant datacenters' ? 2 : 1
  const nodes = Array.from({ length: size }, (_, index) => ({
    name: `n${index + 1}`,
    dc: `dc${1 + (index % datacenters)}`,
    rack: 'rack1',
    startAt: random.int(500),
  }))
  const names = nodes.map(({ name }) => name)
  const links: LinkOverride[] = hasSlowMembers ? drawSlowMembers(random, names) : []
  if (datacenters > 1)
    links.push({ between: ['dc1', 'dc2'], link: createLink(DISTANT_ROUND_TRIP_MS) })
  const massLosses = [Math.ceil(size / 2), size - 3, size - 2, size - 1]
  const deaths = random.pick(condition === 'none' ? massLosses : [1, 1, 1, 2, ...massLosses])
  const at = (hasSlowMembers ? STARTED_AT + LEARNING_TIME_MS : CALM_AT) + random.int(3000)
  const coresPerNode = random.pick(CORES_PER_NODE)
  return {
    ...scenario,
    nodes,
    links,
    ...(coresPerNode !== null && { cores: coresPerNode * size }),
    steps: [{ at, fault: { kind: 'outage', nodes: random.sample(names, deaths) } }],
    faultPhase: at + 1000,
  }
}

function drawSlowMembers(random: Random, names: readonly string[]): LinkOverride[] {
  const slow = random.sample(names, random.pick(SLOW_MEMBER_COUNTS))
  const link = createLink(random.pick(SLOW_ROUND_TRIPS))
  return [
    { from: slow, link },
    { to: slow, link },
  ]
}

function createLink(roundTrip: Millis): Partial<Link> {
  return { delay: { kind: 'uniform', from: roundTrip * 0.49, to: roundTrip * 0.51 } }
}
