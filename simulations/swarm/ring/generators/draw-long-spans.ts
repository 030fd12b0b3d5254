/** Adds long spans to the end of some ring-change scenarios. */
import type { Random } from '../../../../src/base/random.ts'
import { drawLongSpans } from '../../long-spans.ts'
import { FAST_DISK_MS } from '../ring-cluster.ts'
import type { ScenarioRequest, RingScenario } from '../ring-scenario.ts'

export function withLongSpans(scenario: RingScenario, random: Random): RingScenario {
  if (!hasIdleMoments(scenario) || !canRepeatChecks(scenario)) return scenario
  const names = scenario.nodes.slice(0, scenario.initialSize).map(({ name }) => name)
  const longSpans = drawLongSpans(random, names).map((longSpan) => {
    const requests: ScenarioRequest[] = [
      { kind: 'rebalance' },
      { kind: 'decommission', node: random.pick(names), force: false },
    ]
    return random.int(2) === 0 ? longSpan : { ...longSpan, request: random.pick(requests) }
  })
  return { ...scenario, longSpans }
}

/** With slow disks or a slow link, some periodic request is always in flight, so time cannot jump. */
function hasIdleMoments({ maxRowLatency, engine, links }: RingScenario): boolean {
  return maxRowLatency <= FAST_DISK_MS && engine === undefined && links.length === 1
}

/** The final checks of the other scenarios kill nodes for good, or damage their rows. */
function canRepeatChecks(scenario: RingScenario): boolean {
  const { failover, removesDatacenter, gossipOnlyMembers, finalRowFaults } = scenario
  const finalChecks = [failover, removesDatacenter, gossipOnlyMembers, finalRowFaults]
  return finalChecks.every((check) => check === undefined)
}
