/**
 * Draws address changes and a full shutdown that precede the other faults. The nodes then run on
 * stored state that is out of date: addresses in the ring record, and times in the member table.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { RingPrelude, RingScenario } from '../ring-scenario.ts'

const MINUTE: Millis = 60_000
const HOUR: Millis = 3_600_000
/** The longest exceeds `minTombstoneAge`, after which gossip discards its stored members. */
const DOWNTIMES: readonly Millis[] = [MINUTE, 10 * HOUR, 80 * HOUR]
/** One ordinary scenario in this many has a prelude. */
const SCENARIOS_PER_PRELUDE = 12

/** Gives some scenarios a prelude, unless they have a history already. */
export function withPrelude(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(SCENARIOS_PER_PRELUDE) > 0 || scenario.prelude !== undefined) return scenario
  const initialMembers = scenario.nodes.slice(0, scenario.initialSize).map(({ name }) => name)
  return { ...scenario, prelude: drawPrelude(random, initialMembers) }
}

/** @param staysDown an initial member that is stopped first, and is not restarted after the shutdown */
export function drawPrelude(
  random: Random,
  initialMembers: readonly string[],
  staysDown?: string,
): RingPrelude {
  // One node must keep its address, or the nodes could not find each other again.
  const movable = initialMembers.slice(1)
  const moved = movable.filter(() => random.int(2) === 0)
  const shutdown = {
    how: random.pick(['drain', 'outage'] as const),
    downtime: random.pick(DOWNTIMES),
    ...(staysDown !== undefined && { staysDown }),
  }
  const hasShutdown = staysDown !== undefined || moved.length === 0 || random.int(2) === 0
  return { ...(moved.length > 0 && { moved }), ...(hasShutdown && { shutdown }) }
}
