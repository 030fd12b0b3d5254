/**
 * The node table, grouped by datacenter and rack: each node's state and its duration, its data, and
 * whether it is safe to stop.
 */
import { useState } from 'preact/hooks'
import {
  formatOwnershipNote,
  getRatioToFairShare,
  getShownShare,
} from '../../../../cli/layout/ownership.ts'
import { formatPhi } from '../../../../cli/layout/phi.ts'
import { elideSharedAffixes } from '../../../../cli/layout/short-names.ts'
import { formatMillis } from '../../../../cli/layout/time.ts'
import { describeBuild, formatCoarseDuration, formatOptionalBytes, formatShare } from '../format.ts'
import {
  STARTUP_MS,
  getRequestRate,
  storesData,
  type ViewNode,
  type DashboardView,
} from '../live/view.ts'
import { groupByRack, type Rack } from '../ring/node-layout.ts'
import { NodeDetail } from './node-detail.tsx'
import { ShareBar, ShareBarLegend } from './share-bar.tsx'
import { Table, type TableColumn } from '../table.tsx'
import { getReplicaLiveness, isStoreDown } from '../../../../base/store-status.ts'

interface NodesPanelProps {
  readonly view: DashboardView
  /** Whether the agent has stopped responding since the view. */
  readonly isOutdated: boolean
  readonly selectedHostId: string | undefined
  readonly onSelect: (hostId: string) => void
}

/**
 * With more nodes than this, each rack collapses to one row and lists only its nodes with problems
 * until it is expanded.
 */
const COLLAPSE_THRESHOLD = 60

/**
 * The multiple of its fair share that fills a node's bar, unless a node owns more. It is fixed, so
 * that bars can be compared over time.
 */
const MIN_FULL_RATIO = 1.35

/** A name of this length fits into the smallest width of its column. */
const MAX_UNWRAPPED_CHARS = 6

/** A narrow table hides the columns of class `wide`; the details of a node repeat their content. */
function listColumns(view: DashboardView): TableColumn[] {
  return [
    'Node',
    'State',
    ['Address (RTT)', 'wide'],
    ['Version', 'wide'],
    ...(storesData(view) ? [['Load', 'number wide'] as const] : []),
    ...(hasRequestRates(view) ? [['Req/s', 'number rate'] as const] : []),
    ['Owns', 'owns'],
    'Can stop',
  ]
}

function hasRequestRates({ status }: DashboardView): boolean {
  return status.nodes.some(({ requestRate }) => requestRate !== undefined)
}

export function NodesPanel({ view, isOutdated, selectedHostId, onSelect }: NodesPanelProps) {
  const [searchInput, setQuery] = useState('')
  const racks = groupByRack(view.status.nodes)
  const isKnown = !isOutdated && view.doctor.unknown === undefined
  const unsafeToStop = isKnown ? new Set(view.doctor.needed.map(({ hostId }) => hostId)) : undefined
  const count = racks.reduce((sum, { nodes }) => sum + nodes.length, 0)
  // With fewer nodes the search field is hidden, so a leftover query could not be cleared.
  const query = count > COLLAPSE_THRESHOLD ? searchInput : ''
  const ratios = view.status.nodes.flatMap((node) => getRatioToFairShare(node) ?? [])
  const fullRatio = Math.max(MIN_FULL_RATIO, ...ratios)
  const shortNames = elideSharedAffixes(racks.flatMap(({ nodes }) => nodes.map(({ name }) => name)))
  return (
    <section aria-labelledby="nodes-title" class="card">
      <h2 id="nodes-title">Nodes</h2>
      {count > COLLAPSE_THRESHOLD && (
        <input
          type="search"
          aria-label="Find nodes"
          placeholder="Find by name or address"
          value={query}
          onInput={(event) => setQuery(event.currentTarget.value.trim())}
        />
      )}
      <Table
        columns={listColumns(view)}
        groups={racks.map((rack) => (
          <RackRows
            key={`${rack.dc} ${rack.rack}`}
            {...{ rack, view, unsafeToStop, selectedHostId, onSelect, query, fullRatio }}
            {...{ isOutdated, shortNames }}
            showsRackName={racks.length > 1}
            isCollapsible={count > COLLAPSE_THRESHOLD}
          />
        ))}
      />
      {ratios.length > 0 && <ShareBarLegend threshold={view.status.rebalanceThreshold} />}
      <p class="soft">{formatOwnershipNote(view.status)}</p>
    </section>
  )
}

interface RackRowsProps extends NodesPanelProps {
  readonly shortNames: ReadonlyMap<string, string>
  readonly rack: Rack<ViewNode>
  /** The host IDs of the nodes that are not safe to stop; undefined if that is unknown. */
  readonly unsafeToStop: ReadonlySet<string> | undefined
  /** Filters nodes by part of a name or the start of an address; '' for no filter. */
  readonly query: string
  /** The multiple of its fair share that fills a node's bar. */
  readonly fullRatio: number
  readonly showsRackName: boolean
  readonly isCollapsible: boolean
}

function RackRows({ query, showsRackName, isCollapsible, ...rest }: RackRowsProps) {
  const { rack, view, unsafeToStop, selectedHostId, onSelect, fullRatio, isOutdated, shortNames } =
    rest
  const [isOpen, setOpen] = useState(false)
  const isShown = ({ name, address, state, hostId, ...replica }: ViewNode): boolean =>
    query === ''
      ? !isCollapsible ||
        isOpen ||
        getReplicaLiveness(replica) !== 'up' ||
        state !== 'normal' ||
        replica.stalled === true ||
        hostId === selectedHostId
      : name.includes(query) || address.startsWith(query)
  if (query !== '' && !rack.nodes.some(isShown)) return null
  return (
    <tbody>
      {isCollapsible ? (
        <RackSummary {...{ rack, view, unsafeToStop, isOpen }} onToggle={() => setOpen(!isOpen)} />
      ) : (
        showsRackName && (
          <tr class="rack">
            <th scope="rowgroup" colSpan={listColumns(view).length}>
              {formatRackName(rack)} <span class="soft">{formatUpCount(rack)}</span>
            </th>
          </tr>
        )
      )}
      {rack.nodes.filter(isShown).map((node) => (
        <NodeRow
          key={node.hostId}
          {...{ node, view, onSelect, fullRatio, isOutdated }}
          shortName={shortNames.get(node.name) ?? node.name}
          isUnsafeToStop={unsafeToStop?.has(node.hostId)}
          isSelected={node.hostId === selectedHostId}
        />
      ))}
    </tbody>
  )
}

interface RackSummaryProps extends Pick<RackRowsProps, 'rack' | 'view' | 'unsafeToStop'> {
  readonly isOpen: boolean
  readonly onToggle: () => void
}

function RackSummary({ rack, view, unsafeToStop, isOpen, onToggle }: RackSummaryProps) {
  const { nodes } = rack
  const stoppable = nodes.filter(
    ({ hostId, liveness }) => liveness !== 'down' && unsafeToStop?.has(hostId) === false,
  )
  const canStop =
    stoppable.length === nodes.length ? 'yes' : `${stoppable.length} of ${nodes.length}`
  return (
    <tr class="sum">
      <th scope="rowgroup">
        <button type="button" class="plain" aria-expanded={isOpen} onClick={onToggle}>
          {formatRackName(rack)}
        </button>
      </th>
      <td>{formatUpCount(rack)}</td>
      <td class="wide" />
      <td class="wide">
        {[...new Set(nodes.map((node) => formatVersion(node, view)))].join(', ')}
      </td>
      {storesData(view) && (
        <td class="number wide">{formatOptionalBytes(sumKnown(nodes.map(({ load }) => load)))}</td>
      )}
      {hasRequestRates(view) && <td class="number rate">{sumKnown(nodes.map(getRequestRate))}</td>}
      <td>
        <div class="share">
          <span>{formatShare(sumKnown(nodes.map(getShownShare)))}</span>
        </div>
      </td>
      <td>{unsafeToStop === undefined ? 'unknown' : canStop}</td>
    </tr>
  )
}

/** Sums the non-null values. Returns null if there are none. */
function sumKnown(all: readonly (number | null)[]): number | null {
  const known = all.filter((each) => each !== null)
  return known.length === 0 ? null : known.reduce((a, b) => a + b, 0)
}

/** Adds the commit if another build of the same version runs in the cluster. */
function formatVersion({ build }: ViewNode, { cluster }: DashboardView): string {
  if (!build) return 'unknown'
  const { version, commit } = build
  const isAmbiguous = cluster.builds.some(
    (group) => group.build?.version === version && group.build.commit !== commit,
  )
  return isAmbiguous && commit !== null ? `${version} (${commit})` : version
}

function formatRackName({ dc, rack }: Rack): string {
  return rack === '' ? dc : `${dc} / ${rack}`
}

function formatUpCount({ nodes }: Rack): string {
  const up = nodes.filter((node) => getReplicaLiveness(node) === 'up').length
  return up === nodes.length ? `${up} up` : `${up} of ${nodes.length} up`
}

interface NodeRowProps {
  readonly node: ViewNode
  readonly view: DashboardView
  readonly shortName: string
  readonly isOutdated: boolean
  readonly fullRatio: number
  readonly isUnsafeToStop: boolean | undefined
  readonly isSelected: boolean
  readonly onSelect: (hostId: string) => void
}

function NodeRow({ shortName, isOutdated, ...rest }: NodeRowProps) {
  const { node, view, fullRatio, isUnsafeToStop, isSelected, onSelect } = rest
  const { hostId, name, liveness, since, load, address } = node
  const state = node.standby ? 'standby' : node.state
  const share = getShownShare(node)
  const fairShare = node.fairShare ?? 0
  const verdict = isUnsafeToStop === undefined ? 'unknown' : isUnsafeToStop ? 'no' : 'yes'
  const canStop = liveness === 'down' ? '' : verdict
  const health = isStoreDown(node) ? `store ${node.store?.state}` : getReplicaLiveness(node)
  // `since` concerns the agent, not its store.
  const when =
    since && !isOutdated && !isStoreDown(node) && !node.unknown
      ? `for ${isFoundAtStart(node, view) ? 'over ' : ''}${formatCoarseDuration(view.time - Date.parse(since))}`
      : ''
  return (
    <>
      <tr class={`${getReplicaLiveness(node)}${isSelected ? ' chosen' : ''}`}>
        <th scope="row" class={shortName.length > MAX_UNWRAPPED_CHARS ? 'long-name' : undefined}>
          <button
            type="button"
            class="plain"
            aria-expanded={isSelected}
            aria-label={name}
            title={name}
            onClick={() => onSelect(hostId)}
          >
            {shortName}
          </button>
        </th>
        <td>
          <span class="state">
            <span class="mark" aria-hidden="true" />
            {isOutdated ? `was ${health}` : health}
          </span>
          {when !== '' && ' '}
          <span class="soft">{when}</span>
          {state !== 'normal' && `, ${state}`}
          {node.stalled && <div class="warn">stalled</div>}
          {liveness === 'suspect' && node.phi !== null && (
            <PhiMeter phi={node.phi} threshold={view.status.phiThreshold} />
          )}
        </td>
        <td class="wide address">
          <span>{address}</span> {node.rtt !== undefined && <span>({formatMillis(node.rtt)})</span>}
        </td>
        <td class="wide" title={describeBuild(node)}>
          {formatVersion(node, view)}
        </td>
        {storesData(view) && <td class="number wide">{formatOptionalBytes(load)}</td>}
        {hasRequestRates(view) && <td class="number rate">{getRequestRate(node)}</td>}
        <td>
          <div class="share">
            <span>{formatShare(share)}</span>
            {share !== null && fairShare > 0 && (
              <ShareBar
                {...{ share, fairShare }}
                threshold={view.status.rebalanceThreshold}
                fullShare={fairShare * fullRatio}
              />
            )}
          </div>
        </td>
        <td class={canStop === 'no' ? 'warn' : ''}>{canStop}</td>
      </tr>
      {isSelected && (
        <tr class="chosen">
          <td colSpan={listColumns(view).length}>
            <NodeDetail node={node} view={view} />
          </td>
        </tr>
      )}
    </>
  )
}

/** Whether the node ran before this agent started, which therefore knows only a part of its time. */
function isFoundAtStart({ generation, since }: ViewNode, { self, time }: DashboardView): boolean {
  const foundAfter = Date.parse(since ?? '') - (time - self.uptime * 1000)
  return generation < self.generation && foundAfter < STARTUP_MS
}

/** A suspect's phi, against the threshold at which the agent marks it down. */
function PhiMeter({
  phi,
  threshold,
}: {
  readonly phi: number
  readonly threshold: number | undefined
}) {
  if (threshold === undefined) return null
  return (
    <label class="phi">
      phi {formatPhi(phi)} of {threshold}
      <progress value={phi} max={threshold} />
    </label>
  )
}
