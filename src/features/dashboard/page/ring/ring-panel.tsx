/**
 * The ring diagram for a keyspace, with its caption and legend, and a key lookup form.
 */
import { useMemo, useRef, useState } from 'preact/hooks'
import type { EndpointsResponse } from '../../../../client/api/response-schemas.ts'
import { createKeyspaceDraft, rebalanceDraft } from '../changes/draft.ts'
import { ChangeButton } from '../changes/operate.tsx'
import type { DashboardView } from '../live/view.ts'
import { formatRequestError } from '../live/api.ts'
import { useApi } from '../live/use-api.ts'
import { shouldShowKeyspaces } from '../panels/keyspaces-panel.tsx'
import { getNodesAt, type HistoryEntry } from '../past/history.ts'
import { formatTimeOfDay } from '../format.ts'
import { useWidth } from '../use-width.ts'
import { KeyForm } from './key-form.tsx'
import { assignColours, type NodeColours } from '../../../../cli/layout/node-colours.ts'
import { formatRingCaption } from './ring-caption.ts'
import { RingLegend } from './ring-legend.tsx'
import { RingPicture } from './ring-picture.tsx'
import {
  findArcAt,
  computeMovingArcs,
  computeRangeArcs,
  tokenToTurn,
} from '../../../../cli/layout/range-arcs.ts'

interface RingPanelProps {
  readonly view: DashboardView
  /** The history entry to show; undefined for the present. */
  readonly pastEntry: HistoryEntry | undefined
  readonly selectedHostId: string | undefined
  readonly onSelect: (hostId: string) => void
}

const MAX_WIDTH_PX = 500
/** Also used before the page has been laid out. */
const MIN_WIDTH_PX = 240

export function RingPanel({ view, pastEntry, selectedHostId, onSelect }: RingPanelProps) {
  const { cluster, status } = view
  const names = cluster.keyspaces.map(({ name }) => name)
  const [selectedKeyspace, setSelectedKeyspace] = useState('')
  const keyspace = names.includes(selectedKeyspace) ? selectedKeyspace : (names[0] ?? '')
  const epoch =
    pastEntry === undefined || pastEntry.epoch === cluster.epoch ? undefined : pastEntry.epoch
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
    () => (pastEntry === undefined ? status.nodes : getNodesAt(pastEntry, ranges, status.nodes)),
    [pastEntry, ranges, status.nodes],
  )
  const arcs = useMemo(() => computeRangeArcs(ranges, nodes), [ranges, nodes])
  const moving = useMemo(() => computeMovingArcs(ranges), [ranges])
  const lastColours = useRef<NodeColours>(new Map())
  const colours = useMemo(
    () => (lastColours.current = assignColours(lastColours.current, nodes, cluster.banned)),
    [nodes],
  )
  const [found, setFound] = useState<EndpointsResponse | undefined>(undefined)
  const [pointedTurn, setPointed] = useState<number | undefined>(undefined)
  const [containerRef, width] = useWidth()
  const markedTurn = pointedTurn ?? (found && tokenToTurn(found.token))
  const markedArc = markedTurn === undefined ? undefined : findArcAt(arcs, markedTurn)
  const pointedArc = pointedTurn === undefined ? undefined : markedArc
  return (
    <section aria-labelledby="ring-title" class="card">
      <h2 id="ring-title">Ring</h2>
      <KeyForm
        keyspaces={names}
        keyspace={keyspace}
        epoch={epoch ?? undefined}
        time={view.time}
        onKeyspace={setSelectedKeyspace}
        onFound={setFound}
      >
        <div ref={containerRef} aria-busy={isStale}>
          <RingPicture
            width={Math.max(MIN_WIDTH_PX, Math.min(width, MAX_WIDTH_PX))}
            nodes={nodes}
            colours={colours}
            arcs={arcs}
            moving={moving}
            selectedHostId={selectedHostId}
            markedTurn={markedTurn}
            markedArc={markedArc}
            onSelect={onSelect}
            onPoint={setPointed}
          />
        </div>
        <p class="caption">
          {pastEntry !== undefined && (
            <strong>
              Showing the ring at {formatTimeOfDay(pastEntry.time, view.time)},{' '}
              {pastEntry.epoch === 0
                ? 'before it was bootstrapped'
                : `epoch ${pastEntry.epoch ?? cluster.epoch}`}
              .{' '}
            </strong>
          )}
          {/** The agent may no longer have that ring record, or the keyspace may not have existed yet. */}
          {error !== undefined && pastEntry !== undefined && pastEntry.epoch !== 0
            ? formatRequestError(error)
            : ranges && formatRingCaption({ ranges, nodes, moving, selectedHostId, pointedArc })}
        </p>
        <RingLegend nodes={nodes} arcs={arcs} isMoving={moving.length > 0} />
        <p class="legend">For the balance, see Owns: it counts all replicas.</p>
      </KeyForm>
      {cluster.epoch !== null && (
        <p class="buttons">
          <ChangeButton draft={rebalanceDraft} />
          {!shouldShowKeyspaces(view) && <ChangeButton draft={createKeyspaceDraft(status.nodes)} />}
        </p>
      )}
    </section>
  )
}
