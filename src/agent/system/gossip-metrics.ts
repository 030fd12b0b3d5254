/** The metrics that come from the gossip view alone. Agents and gossip-only members report them. */
import type { GossipView } from '../../gossip/view.ts'
import type { MetricReporter } from './counter.ts'
import { findGossipMetric } from './metric-definitions.ts'

export function reportGossipMetrics(report: MetricReporter, view: GossipView): void {
  report(
    'member_phi',
    view.members.flatMap(({ name, hostId, phi }) =>
      phi === null ? [] : [[{ node: name, host_id: hostId }, phi] as const],
    ),
  )
  report('health_score', view.health)
  report('overload_seconds', (view.overload ?? 0) / 1000)
  report('differing_views', view.differing.length)
  for (const [name, value] of Object.entries(view.counters)) {
    const metric = findGossipMetric(name)
    if (metric !== undefined) report(metric, value)
  }
}
