/**
 * The ring diagram for a keyspace, with a key lookup form and a caption for the range under the
 * pointer.
 */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { EndpointsResponse, RangesResponse } from '../../../../client/response-schemas.js'
import { createKeyspaceDraft, rebalanceDraft } from '../changes/draft.js'
import { ChangeButton } from '../changes/operate.js'
import type { DashboardView } from '../live/view.js'
import { formatRequestError } from '../live/api.js'
import { useApi } from '../live/use-api.js'
import { showsKeyspaces } from '../panels/keyspaces-panel.js'
import { getNodesAt, type HistoryEntry } from '../past/history.js'
import { formatMoment } from '../format.js'
import { KeyForm } from './key-form.js'
import { RingLegend } from './ring-legend.js'
import { RingPicture } from './ring-picture.js'
import { findArcAt, computeRangeArcs, tokenToTurn, type RingArc } from './range-arcs.js'

interface RingPanelProps {
  readonly view: DashboardView
  /** The history entry to show; undefined for the present. */
  readonly past: HistoryEntry | undefined
  readonly chosen: string | undefined
  readonly onChoose: (hostId: string) => void
}

const MAX_WIDTH_PX = 500
/** Also used before the page has been laid out. */
const MIN_WIDTH_PX = 240

export function RingPanel({ view, past, chosen, onChoose }: RingPanelProps) {
  const { cluster, status } = view
  const names = cluster.keyspaces.map(({ name }) => name)
  const [selectedKeyspace, setSelectedKeyspace] = useState('')
  const keyspace = names.includes(selectedKeyspace) ? selectedKeyspace : (names[0] ?? '')
  const epoch = past === undefined || past.epoch === cluster.epoch ? undefined : past.epoch
  const {
    data: ranges,
    error,
    isStale,
  } = useApi(
    'GET /v1/ranges',
    { keyspace: keyspace || 'any', epoch: epoch ?? undefined },
    status.digest,
    status.nodes.length,
  )
  // Memoized, because every pointer move renders this component, and a large ring has thousands of
  // ranges.
  const nodes = useMemo(
    () => (past === undefined ? status.nodes : getNodesAt(past, ranges, status.nodes)),
    [past, ranges, status.nodes],
  )
  const spans = useMemo(() => computeRangeArcs(ranges, nodes), [ranges, nodes])
  const [found, setFound] = useState<EndpointsResponse | undefined>(undefined)
  const [pointed, setPointed] = useState<number | undefined>(undefined)
  const [containerRef, width] = useWidth()
  const marked = pointed ?? (found && tokenToTurn(found.token))
  const span = marked === undefined ? undefined : findArcAt(spans, marked)
  return (
    <section aria-labelledby="ring-title" class="card">
      <h2 id="ring-title">Ring</h2>
      <KeyForm
        keyspaces={names}
        keyspace={keyspace}
        time={view.time}
        onKeyspace={setSelectedKeyspace}
        onFound={setFound}
      />
      <div ref={containerRef} aria-busy={isStale}>
        <RingPicture
          width={Math.max(MIN_WIDTH_PX, Math.min(width, MAX_WIDTH_PX))}
          nodes={nodes}
          spans={spans}
          chosen={chosen}
          marked={marked}
          span={span}
          onChoose={onChoose}
          onPoint={setPointed}
        />
      </div>
      <p class="caption">
        {past !== undefined && (
          <strong>
            Showing the ring at {formatMoment(past.time, view.time)},{' '}
            {past.epoch === 0
              ? 'before it was bootstrapped'
              : `epoch ${past.epoch ?? cluster.epoch}`}
            .{' '}
          </strong>
        )}
        {/** The agent may no longer have that ring record, or the keyspace may not have existed yet. */}
        {error !== undefined && past !== undefined && past.epoch !== 0
          ? formatRequestError(error)
          : formatCaption(view, ranges, span)}
      </p>
      <RingLegend showsRanges={ranges?.replicationFrom === 'record'} />
      {cluster.epoch !== null && (
        <p class="buttons">
          <ChangeButton draft={rebalanceDraft} />
          {!showsKeyspaces(view) && <ChangeButton draft={createKeyspaceDraft(status.nodes)} />}
        </p>
      )}
    </section>
  )
}

/** Describes the range under the pointer and its replicas, or else the whole ring. */
function formatCaption(
  view: DashboardView,
  ranges: RangesResponse | undefined,
  span?: RingArc,
): string {
  if (ranges === undefined) return ''
  const getNodeName = (id: string): string =>
    view.status.nodes.find(({ hostId }) => hostId === id)?.name ?? id.slice(0, 8)
  if (span !== undefined)
    return `(${span.range.join(', ')}]: ${span.replicas.map(getNodeName).join(', ')}`
  const { length } = ranges.ranges
  if (ranges.replicationFrom !== 'record') return `${length} token ranges, no keyspaces.`
  return `${ranges.keyspace}: ${length} token ranges, ${ranges.replication}.`
}

/** Returns a ref for an element, and that element's current width. */
function useWidth() {
  const containerRef = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(320)
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 320))
    if (containerRef.current !== null) observer.observe(containerRef.current)
    return () => observer.disconnect()
  }, [])
  return [containerRef, width] as const
}
