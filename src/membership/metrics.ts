/**
 * A member's metrics in the application's Prometheus registry. A registry only calls `get` and
 * `reset` of its metrics, so plain objects do, and no library is loaded.
 *
 * There is no `murmur_info`: the alert rules take its presence to mean that an agent runs.
 */
import type { AgentTransport } from '../agent/net/transport.ts'
import { listTransportCounters } from '../agent/net/transport-counters.ts'
import type { Counter, MetricReporter, MetricSample } from '../agent/system/counter.ts'
import { reportGossipMetrics } from '../agent/system/gossip-metrics.ts'
import { formatMetricName, METRICS } from '../agent/system/metric-definitions.ts'
import { GOSSIP_METRIC_NAMES, type MetricName } from '../agent/system/metric-definitions.ts'
import { countNodes } from '../base/node-counts.ts'
import { escapeDeep } from '../base/text/escape-text.ts'
import type { GossipView } from '../gossip/view.ts'
import type { MemberMetricRegistry } from './membership.ts'

interface MetricSources {
  readonly view: () => GossipView
  readonly transport: AgentTransport
  readonly encryption: { readonly counters: readonly Counter[] } | undefined
}

type Samples = ReadonlyMap<MetricName, readonly MetricSample[]>

/** Returns what removes the metrics again, or a description of why none was added. */
export function registerMemberMetrics(
  registry: MemberMetricRegistry,
  sources: MetricSources,
): Disposable | string {
  let latest: Samples | undefined
  const scrape = (): Samples => {
    // A registry reads all of its metrics in one synchronous run, which shares one view.
    if (latest === undefined) queueMicrotask(() => (latest = undefined))
    return (latest ??= collectSamples(sources))
  }
  // An OpenMetrics registry renames counters, but still finds them under their first names.
  const metrics = new Map(
    scrape()
      .keys()
      .map((name) => createMetric(name, scrape))
      .map((metric) => [metric.name, metric]),
  )
  const taken = metrics.keys().find((name) => registry.getSingleMetric(name) !== undefined)
  if (taken !== undefined)
    return `This registry already has ${taken}. Use one registry for each member or agent.`
  for (const metric of metrics.values()) registry.registerMetric(metric)
  return {
    [Symbol.dispose]() {
      for (const [name, metric] of metrics)
        if (registry.getSingleMetric(name) === metric) registry.removeSingleMetric(name)
    },
  }
}

function createMetric(name: MetricName, scrape: () => Samples) {
  const { help, type } = METRICS[name]
  const description = { help, type, aggregator: 'sum' }
  const metric = {
    ...description,
    name: formatMetricName(name, METRICS[name]),
    get(): Promise<object> {
      const samples = scrape().get(name) ?? []
      // Labels hold names that other members have chosen.
      const values = samples.map(([labels, value]) => ({ labels: escapeDeep(labels), value }))
      return Promise.resolve({ ...description, name: metric.name, values })
    },
    /** The values are the member's own state, which a registry cannot reset. */
    reset: (): void => undefined,
  }
  return metric
}

function collectSamples({ view: readView, transport, encryption }: MetricSources): Samples {
  const collected = new Map<MetricName, readonly MetricSample[]>()
  const report: MetricReporter = (name, samples) => {
    collected.set(name, typeof samples === 'number' ? [[{}, samples]] : samples)
  }
  const view = readView()
  const counts = countNodes(
    view.members.map((member) => ({ ...member, state: member.gone === null ? 'normal' : 'left' })),
  )
  report(
    'members',
    Object.entries(counts).map(([liveness, value]) => [{ liveness }, value]),
  )
  // The view lacks a counter until its first increment.
  for (const name of GOSSIP_METRIC_NAMES) report(name, 0)
  reportGossipMetrics(report, view)
  const counters = listTransportCounters(transport.datagrams, transport.streams)
  for (const { name, value } of [...counters, ...(encryption?.counters ?? [])]) report(name, value)
  return collected
}
