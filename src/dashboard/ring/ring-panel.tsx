/**
 * The ring diagram for a keyspace, with a key lookup form and a caption for the range under the
 * pointer.
 */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { EndpointsAnswer, RangesAnswer } from '../../client/answers.js'
import { createKeyspace, rebalance } from '../changes/draft.js'
import { ChangeButton } from '../changes/operate.js'
import type { View } from '../live/view.js'
import { sayFailure } from '../live/api.js'
import { useAnswer } from '../live/use-answer.js'
import { showsKeyspaces } from '../panels/copies-panel.js'
import { nodesAt, type PastMoment } from '../past/moments.js'
import { momentOf } from '../words.js'
import { KeyForm } from './key-form.js'
import { RingLegend } from './ring-legend.js'
import { RingPicture } from './ring-picture.js'
import { spanAt, spansOf, turnOfToken, type RingArc } from './spans.js'

interface RingPanelProps {
  readonly view: View
  /** The history entry to show; undefined for the present. */
  readonly past: PastMoment | undefined
  readonly chosen: string | undefined
  readonly onChoose: (hostId: string) => void
}

const WIDEST = 500
/** Also used before the page has been laid out. */
const LEAST = 240

export function RingPanel({ view, past, chosen, onChoose }: RingPanelProps) {
  const { cluster, status } = view
  const names = cluster.keyspaces.map(({ name }) => name)
  const [wanted, setWanted] = useState('')
  const keyspace = names.includes(wanted) ? wanted : (names[0] ?? '')
  const epoch = past === undefined || past.epoch === cluster.epoch ? undefined : past.epoch
  const {
    answer: ranges,
    refusal,
    isLate,
  } = useAnswer(
    'GET /v1/ranges',
    { keyspace: keyspace || 'any', epoch: epoch ?? undefined },
    status.digest,
    status.nodes.length,
  )
  // Memoized, because every pointer move renders this component, and a large ring has thousands of
  // ranges.
  const nodes = useMemo(
    () => (past === undefined ? status.nodes : nodesAt(past, ranges, status.nodes)),
    [past, ranges, status.nodes],
  )
  const spans = useMemo(() => spansOf(ranges, nodes), [ranges, nodes])
  const [found, setFound] = useState<EndpointsAnswer | undefined>(undefined)
  const [pointed, setPointed] = useState<number | undefined>(undefined)
  const [place, width] = useWidth()
  const marked = pointed ?? (found && turnOfToken(found.token))
  const span = marked === undefined ? undefined : spanAt(spans, marked)
  return (
    <section aria-labelledby="ring-title" class="card">
      <h2 id="ring-title">Ring</h2>
      <KeyForm
        keyspaces={names}
        keyspace={keyspace}
        time={view.time}
        onKeyspace={setWanted}
        onFound={setFound}
      />
      <div ref={place} aria-busy={isLate}>
        <RingPicture
          width={Math.max(LEAST, Math.min(width, WIDEST))}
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
            Showing the ring at {momentOf(past.time, view.time)},{' '}
            {past.epoch === 0
              ? 'before it was bootstrapped'
              : `epoch ${past.epoch ?? cluster.epoch}`}
            .{' '}
          </strong>
        )}
        {/** The agent may no longer have that ring record, or the keyspace may not have existed yet. */}
        {refusal !== undefined && past !== undefined && past.epoch !== 0
          ? sayFailure(refusal)
          : caption(view, ranges, span)}
      </p>
      <RingLegend showsRanges={ranges?.replicationFrom === 'record'} />
      {cluster.epoch !== null && (
        <p class="buttons">
          <ChangeButton draft={rebalance} />
          {!showsKeyspaces(view) && <ChangeButton draft={createKeyspace(status.nodes)} />}
        </p>
      )}
    </section>
  )
}

/** Describes the range under the pointer and its replicas, or else the whole ring. */
function caption(view: View, ranges: RangesAnswer | undefined, span?: RingArc): string {
  if (ranges === undefined) return ''
  const nameOf = (id: string): string =>
    view.status.nodes.find(({ hostId }) => hostId === id)?.name ?? id.slice(0, 8)
  if (span !== undefined)
    return `(${span.range.join(', ')}]: ${span.replicas.map(nameOf).join(', ')}`
  const { length } = ranges.ranges
  if (ranges.replicationFrom !== 'record') return `${length} token ranges, no keyspaces.`
  return `${ranges.keyspace}: ${length} token ranges, ${ranges.replication}.`
}

/** Returns a ref for an element, and that element's current width. */
function useWidth() {
  const place = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(320)
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 320))
    if (place.current !== null) observer.observe(place.current)
    return () => observer.disconnect()
  }, [])
  return [place, width] as const
}
