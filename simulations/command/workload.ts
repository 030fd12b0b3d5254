/** Turns the workload of a scenario file into publications. */
import { at } from '../../src/base/assert.ts'
import type { Random } from '../../src/base/random.ts'
import type { FaultStep } from '../engine/fault.ts'
import type { Scenario } from '../engine/scenario.ts'
import { listRunChanges } from '../scenarios/uptime.ts'
import type { GossipScenarioFile } from './scenario-schema.ts'

type Workload = NonNullable<GossipScenarioFile['workload']>

/** A burst of publications would otherwise be over before a round of gossip has begun. */
const MIN_SPAN_MS = 1000

/** The span is the same for all protocols, so that one straggler adds no idle time to a cost. */
export function findWorkloadSpan({
  at: from,
  every,
  count,
}: Workload): NonNullable<Scenario['workload']> {
  return { from, to: from + Math.max(MIN_SPAN_MS, count * every) }
}

/**
 * Draws each sender from the selected nodes that run at that time. While none does, nothing is published.
 * Each publication has a key of its own, because a newer value would stand for the older.
 */
export function drawWorkload(
  { at: start, every, count, from }: Workload,
  plan: Pick<Scenario, 'nodes' | 'steps'>,
  random: Random,
): FaultStep[] {
  const selected = from && new Set(from)
  const changes = listRunChanges(plan).filter(({ name }) => selected?.has(name) ?? true)
  const running = new Set<string>()
  let senders: string[] = []
  let applied = 0
  const steps: FaultStep[] = []
  for (let i = 0; i < count; i++) {
    const time = start + i * every
    const before = applied
    while (applied < changes.length && at(changes, applied).at <= time) {
      const { name, runs } = at(changes, applied++)
      if (runs) running.add(name)
      else running.delete(name)
    }
    if (applied > before) senders = [...running]
    if (senders.length === 0) continue
    const node = random.pick(senders)
    steps.push({ at: time, fault: { kind: 'publish', node, key: `workload-${i + 1}`, value: 'v' } })
  }
  return steps
}
