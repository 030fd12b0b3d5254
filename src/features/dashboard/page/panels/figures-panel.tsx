/** Tiles with the key figures. Those about ranges and requests appear only if they apply. */
import { useRef } from 'preact/hooks'
import { formatBytes } from '../../../../base/text/quantity.ts'
import { storesData, type DashboardView } from '../live/view.ts'
import { formatOptionalBytes } from '../format.ts'
import { countNodesUp } from './nodes-up.ts'

type RequestStats = DashboardView['traffic']['reads']

export function FiguresPanel({ view }: { readonly view: DashboardView }) {
  const {
    status,
    traffic,
    self,
    cluster,
    doctor: { ranges },
  } = view
  const present = status.nodes.filter(({ state }) => state !== 'left')
  const nodeCount = countNodesUp(status.nodes)
  const load = present.reduce((sum, node) => sum + (node.load ?? 0), 0)
  const gossip = useRate(traffic.bytes.gossip, view)
  const rows = useRate(traffic.bytes.rows, view)
  const servesRequests = cluster.keyspaces.length > 0 && storesData(view)
  return (
    <dl class="figures">
      <Figure
        title="Nodes up"
        value={`${nodeCount.up} of ${nodeCount.of}`}
        caption={load === 0 ? '' : `${formatOptionalBytes(load)} on all replicas`}
      />
      {status.applicationHosts && (
        <Figure
          title="Application hosts"
          value={String(status.applicationHosts.length)}
          caption="outside the ring"
        />
      )}
      {ranges && (
        <>
          <Figure
            title="Under-replicated ranges"
            value={`${ranges.underReplicated} of ${ranges.total}`}
            caption="with a replica down"
            tone={ranges.underReplicated > 0 ? 'warn' : undefined}
          />
          <Figure
            title="Unavailable ranges"
            value={`${ranges.unavailable} of ${ranges.total}`}
            caption="without a quorum"
            tone={ranges.unavailable > 0 ? 'critical' : undefined}
          />
        </>
      )}
      {servesRequests ? (
        <>
          <Figure
            title={`Read requests (${self.name})`}
            value={formatRequestRate(traffic.reads, traffic.slotSeconds)}
            caption={formatLatency(traffic.reads)}
            counts={traffic.reads.counts}
          />
          <Figure
            title={`Write requests (${self.name})`}
            value={formatRequestRate(traffic.writes, traffic.slotSeconds)}
            caption={formatLatency(traffic.writes)}
            counts={traffic.writes.counts}
          />
          <Figure
            title={`Replication traffic (${self.name})`}
            value={rows}
            caption={`plus ${gossip} of gossip`}
          />
        </>
      ) : (
        <Figure
          title={`Gossip traffic (${self.name})`}
          value={gossip}
          caption="sent and received"
        />
      )}
    </dl>
  )
}

interface FigureProps {
  readonly title: string
  readonly value: string
  readonly caption: string
  readonly tone?: 'warn' | 'critical' | undefined
  /** Requests in each slot of the last ten minutes, oldest first. */
  readonly counts?: readonly number[]
}

function Figure({ title, value, caption, tone, counts }: FigureProps) {
  return (
    <div class="figure card">
      <dt>{title}</dt>
      <dd class={`value ${tone ?? ''}`}>{value}</dd>
      {counts !== undefined && (
        <dd>
          <Bars counts={counts} />
        </dd>
      )}
      <dd class="more">{caption}</dd>
    </div>
  )
}

const CHART_HEIGHT_PX = 26
const BAR_WIDTH_PX = 1.2

function Bars({ counts }: { readonly counts: readonly number[] }) {
  const maxCount = Math.max(1, ...counts)
  return (
    <svg width={counts.length * BAR_WIDTH_PX} height={CHART_HEIGHT_PX} aria-hidden="true">
      {counts.map((count, i) => {
        const height = Math.max(1, (count / maxCount) * CHART_HEIGHT_PX)
        return (
          <rect
            key={i}
            x={i * BAR_WIDTH_PX}
            y={CHART_HEIGHT_PX - height}
            width={BAR_WIDTH_PX - 0.4}
            height={height}
          />
        )
      })}
    </svg>
  )
}

/** Formats the rate in the last complete time slot. */
function formatRequestRate({ counts }: RequestStats, seconds: number): string {
  const rate = (counts.at(-2) ?? 0) / seconds
  return `${rate === 0 || rate >= 10 ? Math.round(rate) : rate.toFixed(1)}/s`
}

function formatLatency({ medianMs, p99Ms }: RequestStats): string {
  if (medianMs === null || p99Ms === null) return 'none in 10 min'
  return `p50 ${formatMillis(medianMs)}, p99 ${formatMillis(p99Ms)}`
}

function formatMillis(value: number): string {
  return value < 1000 ? `${Number(value.toPrecision(2))} ms` : `${(value / 1000).toFixed(1)} s`
}

/**
 * The number of views over which a rate is averaged. With only two, it would jump at every burst.
 */
const RATE_WINDOW_VIEWS = 8

/**
 * Formats the growth of a byte counter per second. With only one view so far, it averages over the
 * agent's uptime.
 */
function useRate(total: number, { time, self }: DashboardView): string {
  const { current } = useRef<{ readonly time: number; readonly total: number }[]>([])
  // The agent has restarted, which resets its counters.
  if ((current.at(-1)?.total ?? 0) > total) current.length = 0
  if (current.at(-1)?.time !== time) current.push({ time, total })
  if (current.length > RATE_WINDOW_VIEWS) current.shift()
  const start = { time: time - Math.max(1, self.uptime) * 1000, total: 0 }
  const [first = start] = current.length > 1 ? current : []
  const rate = ((total - first.total) * 1000) / (time - first.time)
  return `${formatBytes(Math.max(0, Math.round(rate)))}/s`
}
