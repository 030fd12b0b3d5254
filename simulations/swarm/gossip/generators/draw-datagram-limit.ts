/**
 * Makes the links of a drawn scenario lose every large datagram for the whole run, as a tunnel with
 * too small an MTU does. After the faults, some members publish enough to exceed that limit.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { FaultStep } from '../../../engine/fault.ts'
import type { Scenario } from '../../../engine/scenario.ts'

/** What an MTU of 420, 576 (the smallest of IPv4) or 1280 (IPv6) leaves after headers and encryption. */
const LIMITS = [352, 508, 1192]

/** A value of this size travels in no rumor or introduction. */
const LARGE_VALUE_BYTES = 300
/** By then, the large value has spread. */
const BURST_DELAY_MS: Millis = 5000

export function addDatagramLimit(random: Random, scenario: Scenario): Scenario {
  const names = scenario.nodes.map(({ name }) => name)
  const link = { datagramLimit: random.pick(LIMITS) }
  const some = random.sample(names, 1 + random.int(names.length))
  const selector = random.pick([{}, {}, { from: some }, { to: some }])
  const publishers = random.sample(names, random.pick([1, 3, 8]))
  const steps = publishers.flatMap((node) => drawUpdates(random, node, scenario.faultPhase))
  return {
    ...scenario,
    links: [...scenario.links, { ...selector, link }],
    steps: [...scenario.steps, ...steps],
  }
}

/**
 * An introduction carries a member's metadata up to its first large value. That value comes first,
 * because a member whose introduction exceeds the limit cannot make contact.
 */
function drawUpdates(random: Random, node: string, at: Millis): FaultStep[] {
  const publish = (delay: Millis, key: string, bytes: number): FaultStep => ({
    at: at + delay,
    fault: { kind: 'publish', node, key, value: 'v'.repeat(bytes) },
  })
  const gap = random.pick([0, 0, 30])
  const burst = Array.from({ length: random.pick([2, 3, 3, 6]) }, (_, index) =>
    publish(BURST_DELAY_MS + index * gap, `k${index}`, random.pick([100, 200, 200])),
  )
  return [publish(0, 'large', LARGE_VALUE_BYTES), ...burst]
}
