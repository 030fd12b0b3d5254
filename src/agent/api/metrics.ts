/**
 * `GET /metrics` for Prometheus. Nothing is counted here: at each scrape the figures that the agent
 * keeps anyway are written into a registry of its own, so an agent that nobody scrapes pays
 * nothing.
 */
import { grouped } from '../../base/grouped.js'
import { shown } from '../../base/shown.js'
import { Counter, Gauge, Registry } from 'prom-client'
import { copiesIn } from '../../cluster/changes/copy-fact.js'
import { FINDINGS } from '../../cluster/reports/finding.js'
import { missedIn } from '../../cluster/reports/missed-fact.js'
import { repairStatus } from '../../cluster/reports/repair-status.js'
import type { GossipView } from '../../gossip/view.js'
import { wallTime } from '../system/clock.js'
import { findingsOf } from './ring-reports.js'
import type { ApiSources } from './sources.js'
import { BOUNDS, type Throughput } from './throughput.js'

export const metricsType = Registry.PROMETHEUS_CONTENT_TYPE

/** The text of one scrape. */
export async function metricsText(sources: ApiSources, throughput?: Throughput): Promise<string> {
  const text = await scraped(sources).metrics()
  return text + (throughput === undefined ? '' : latencies(throughput))
}

/** What is needed of a registry of prom-client, which may be another copy of it. */
export type MetricRegistry = Pick<Registry, 'getSingleMetric' | 'registerMetric'>

/** Puts the metrics of an agent into a registry of its program. They are read anew at each scrape. */
export function registerMetrics(sources: ApiSources, registry: MetricRegistry): void {
  if (registry.getSingleMetric('murmur_info') !== undefined)
    throw new Error('This registry has the metrics of an agent: give each agent one of its own.')
  let latest: Registry | undefined
  const scrape = (): Registry => {
    if (latest !== undefined) return latest
    latest = scraped(sources)
    // A registry reads all of its metrics in one go.
    setImmediate(() => (latest = undefined))
    for (const { name, help, type } of latest.getMetricsAsArray()) {
      if (registry.getSingleMetric(name) !== undefined) continue
      const Kind = String(type) === 'counter' ? Counter : Gauge
      const metric = Object.assign(new Kind({ name, help, registers: [] }), { name })
      const get = async (): Promise<object> => {
        const now = await scrape().getSingleMetric(name)?.get()
        // A registry for OpenMetrics changes the name.
        return { help, type, values: [], ...now, name: metric.name }
      }
      registry.registerMetric(Object.assign(metric, { get }))
    }
    return latest
  }
  scrape()
}

/** A registry with the figures of this moment. */
function scraped(sources: ApiSources): Registry {
  const registry = new Registry()
  const figures = figuresIn(registry)
  const { gauge, count } = figures
  const view = sources.view()
  agentFigures(figures, sources, view)
  findingGauge(figures, sources, view)
  for (const { name, help, value } of sources.traffic()) count(name, help, value)
  for (const [name, value] of Object.entries(view.counters)) {
    count(`gossip_${snake(name)}`, `Gossip: ${words(name)}.`, value)
  }
  gauge(
    'replica_behind_seconds{node,host_id}',
    'For how long a replica was away that may lack rows written meanwhile; absent if it lacks none.',
    missedIn(view, wallTime(), sources.record()?.record).map(({ hostId, away }) => {
      const node = view.members.find((member) => member.hostId === hostId)?.name ?? hostId
      return [{ node, host_id: hostId }, away / 1000]
    }),
  )
  repairGauges(figures, sources, view)
  gauge(
    'copy_left_bytes{node,host_id}',
    'What a node is still to copy for movements, estimated; absent where nothing is copied.',
    copiesIn(view).flatMap(({ name, hostId, bytesLeft }) =>
      bytesLeft === null ? [] : [[{ node: name, host_id: hostId }, bytesLeft]],
    ),
  )
  lockFigures(figures, sources)
  gauge(
    'services{service,state}',
    'Instances of each service beside all agents, as this agent sees them.',
    [...grouped(sources.services.known.all, ({ name, state }) => `${name} ${state}`)].map(
      ([key, all]) => {
        const [service = '', state = ''] = key.split(' ')
        return [{ service: shown(service), state }, all.length]
      },
    ),
  )
  count(
    'events{event}',
    'Events announced, by kind.',
    [...sources.journal.counts].map(([event, value]) => [{ event: shown(event) }, value]),
  )
  return registry
}

/** What the program of this agent, or its clients, lead and own. */
function lockFigures({ gauge, count }: Figures, sources: ApiSources): void {
  const { locks } = sources
  gauge('locks_held', 'Locks that are held at this agent.', locks.size)
  count('locks_granted', 'Locks that were granted at this agent.', locks.counts.granted)
  count('locks_lost', 'Locks that ended without being released.', locks.counts.lost)
  const shared = sources.groups()
  gauge(
    'parts_owned{group}',
    'Parts of a shared group that this program owns.',
    shared.map(({ group, own }) => [{ group }, own.length]),
  )
  count(
    'parts_taken{group}',
    'Parts of a shared group that this program took, at the start or from another owner.',
    shared.map(({ group, taken }) => [{ group }, taken]),
  )
}

const LATENCY = 'murmur_request_duration_seconds'

/** By hand: a histogram of prom-client counts for itself, and takes no finished counts. */
function latencies(throughput: Throughput): string {
  const lines = throughput
    .totals()
    .flatMap(({ kind, atMost, count, seconds }) => [
      ...atMost.map(
        (value, i) => `${LATENCY}_bucket{kind="${kind}",le="${(BOUNDS[i] ?? 0) / 1000}"} ${value}`,
      ),
      `${LATENCY}_bucket{kind="${kind}",le="+Inf"} ${count}`,
      `${LATENCY}_sum{kind="${kind}"} ${seconds}`,
      `${LATENCY}_count{kind="${kind}"} ${count}`,
    ])
  const help = 'How long reads and writes of rows took that this agent answered.'
  return [`\n# HELP ${LATENCY} ${help}`, `# TYPE ${LATENCY} histogram`, ...lines, ''].join('\n')
}

/** Most nodes that are named for one code: an agent that is cut off would make a series for every other node. */
const NAMED = 20

/** What the doctor finds, for alerts: a label takes none but the codes that are known here. */
function findingGauge({ gauge }: Figures, sources: ApiSources, view: GossipView): void {
  const counts = new Map<string, number>()
  const found = findingsOf(sources, view).map(
    ({ code: said, grave, node = '', database }): Value => {
      const code = Object.hasOwn(FINDINGS, said) ? said : 'other'
      const before = counts.get(code) ?? 0
      counts.set(code, before + 1)
      const labels = { code, grave: String(grave), node: before < NAMED ? shown(node) : '' }
      return [database === undefined ? labels : { ...labels, database: shown(database) }, 1]
    },
  )
  const help = 'What murmur doctor finds, by code and node; absent for what it does not find.'
  gauge('findings{code,grave,node,database}', help, found)
}

function repairGauges({ gauge }: Figures, sources: ApiSources, view: GossipView): void {
  const record = sources.record()?.record
  if (record === undefined) return
  const { keyspaces, behind } = repairStatus(view, record)
  gauge(
    'copies_proved_seconds{keyspace}',
    'How long ago the copies of a keyspace were proved equal; absent before they are.',
    keyspaces.flatMap(({ keyspace, provedTo }) =>
      provedTo === null ? [] : [[{ keyspace }, (wallTime() - provedTo) / 1000]],
    ),
  )
  gauge(
    'marks_waiting{keyspace}',
    'Marks of deleted rows that replicas keep until all are proved equal, counted on each replica.',
    keyspaces.map(({ keyspace, marks }) => [{ keyspace }, marks]),
  )
  gauge(
    'rows_missing{node,host_id}',
    'Rows that a node lacks since it was away; absent for nodes that are up to date.',
    behind.map(({ name, hostId, rows }) => [{ node: name, host_id: hostId }, rows]),
  )
}

function agentFigures({ gauge, count }: Figures, sources: ApiSources, view: GossipView): void {
  const sorts = { up: 0, suspect: 0, down: 0, gone: 0 }
  for (const member of view.members) sorts[member.gone === null ? member.liveness : 'gone']++
  gauge(
    'members{liveness}',
    'Members by liveness as this agent sees them; gone are those that left or were removed.',
    Object.entries(sorts).map(([liveness, value]) => [{ liveness }, value]),
  )
  const score = 'Local health score: 0 is well, more distrusts itself.'
  gauge('health_score', score, view.health)
  gauge('ready', 'Whether /readyz says so.', sources.readiness().ready ? 1 : 0)
  const differing = 'Live members that reported another view.'
  gauge('differing_views', differing, view.differing.length)
  gauge('uptime_seconds', 'Seconds since the agent was started.', sources.uptime())
  gauge('resident_memory_bytes', 'Memory of the process.', process.memoryUsage.rss())
  const { user, system } = process.cpuUsage()
  count('cpu_seconds', 'CPU time used by the process.', (user + system) / 1e6)
  const end = sources.certificateEnd?.()
  const ends = 'When the certificate of the API ends, in Unix time; absent for plain HTTP.'
  if (end !== undefined) gauge('api_certificate_end_timestamp_seconds', ends, end / 1000)
  const about = { cluster: shown(view.cluster), host_id: view.self, release: sources.release }
  const which = 'Always 1; the labels say which agent this is.'
  gauge('info{cluster,host_id,release}', which, [[about, 1]])
}

/** A figure with its labels; those with the same labels are added up. */
type Value = readonly [labels: Readonly<Record<string, string>>, value: number]
/** @param name with the names of the labels: `members{liveness}` */
type Told = (name: string, help: string, values: number | readonly Value[]) => void
type Figures = Readonly<Record<'gauge' | 'count', Told>>

function figuresIn(registry: Registry): Figures {
  const telling =
    (Kind: typeof Gauge | typeof Counter, end: string): Told =>
    (figure, help, values) => {
      const [name = '', ...labelNames] = figure.split(/[{,}]/).filter((word) => word !== '')
      const all = { name: `murmur_${name}${end}`, help, labelNames, registers: [registry] }
      const metric = new Kind(all)
      if (typeof values === 'number') metric.inc(values)
      else for (const [labels, value] of values) metric.inc(labels, value)
    }
  return { gauge: telling(Gauge, ''), count: telling(Counter, '_total') }
}

/** `junkVersion` and `junk.version` are `junk_version`. */
function snake(name: string): string {
  return name
    .replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
    .replace(/[^a-z0-9_]+/g, '_')
    .replace(/^_/, '')
}

function words(name: string): string {
  return snake(name).replaceAll('_', ' ')
}
