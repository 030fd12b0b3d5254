/**
 * Formats `murmur status`, which extends the table of nodetool 4 with further columns and a
 * summary, and `murmur nodetool status`, which adds nothing.
 */
import { splitAddress } from '../../base/address.ts'
import { command, msg, renderMessage, type MessageStyle } from '../../base/text/message.ts'
import { countNodes, type NodeState } from '../../base/node-counts.ts'
import type { ClusterStatus, NodeStatus } from '../../reports/status.ts'
import type { Colours } from '../command-context.ts'
import { NO_COLOURS } from '../command-context.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { formatNameList, formatWaitReasons } from './names.ts'
import {
  formatBalanceNote,
  formatOwnershipNote,
  formatShare,
  getShownShare,
  hasEffectiveShares,
} from './ownership.ts'
import { formatPaddedTable } from './table.ts'
import { getReplicaLiveness, isStoreDown } from '../../base/store-status.ts'
import { tokenCountToWeight } from '../../ring/weight.ts'

export interface StatusOptions {
  /** Whether nodes are listed by name instead of address, like nodetool's -r. */
  readonly showNames?: boolean
  /**
   * Where the other one of name and address stands. The default, after the rack, leaves nodetool's
   * columns in place for scripts.
   */
  readonly secondLabel?: 'beside' | 'after-rack' | 'hidden'
  /** Only the first eight digits of host ids, for narrow terminals. */
  readonly shortHostIds?: boolean
  /** Headings of the columns to omit. */
  readonly hiddenColumns?: readonly string[]
  /** Whether there is a column for the datacenter. */
  readonly showDatacenters?: boolean
  /** Whether `owns` includes replicas, as it does if a keyspace was requested. */
  readonly isEffectiveOwnership?: boolean
  /** Selects the nodes to list. The default is all nodes that have not left. */
  readonly filter?: ((node: NodeStatus) => boolean) | undefined
  /** Selects the application hosts to name. The default is all. */
  readonly hostFilter?: ((host: Pick<NodeStatus, 'tags'>) => boolean) | undefined
  /** Whether to add a column with each node's tags. */
  readonly showTags?: boolean
  /** A column with the version of each agent. */
  readonly showVersions?: boolean
  /** How suggested commands are spelled. */
  readonly style?: MessageStyle | undefined
  readonly colours?: Colours
}

const STATE_LETTERS: Record<Exclude<NodeState, 'left'>, string> = {
  normal: 'N',
  leaving: 'L',
  joining: 'J',
  moving: 'M',
}

/** nodetool shows U, D or `?`. A suspected or unknown node is shown as `?`. */
const LIVENESS_LETTERS = { up: 'U', suspect: '?', down: 'D' } as const

const LEGEND = ['Status=Up/Down', '|/ State=Normal/Leaving/Joining/Moving']

export function formatStatus(status: ClusterStatus, options: StatusOptions = {}): string[] {
  return [...formatStatusTables(status, options), '', ...formatStatusFooter(status, options)]
}

export function formatStatusTables(status: ClusterStatus, options: StatusOptions): string[] {
  const tables = formatDatacenterTables(status, options)
  if (tables.length > 0 || options.filter === undefined) return tables
  const isHostSelected = formatApplicationHosts(status, options).length > 0
  return [isHostSelected ? 'Only application hosts match.' : 'No node matches.']
}

function formatApplicationHosts(
  { applicationHosts = [] }: ClusterStatus,
  { hostFilter = () => true, showVersions }: StatusOptions,
): string[] {
  const groups = Map.groupBy(applicationHosts.filter(hostFilter), (host) =>
    showVersions ? `Application hosts with version ${formatVersion(host)}` : 'Application hosts',
  )
  return [...groups].map(
    ([label, hosts]) =>
      `${label}: ${hosts.length} (${formatNameList(hosts.map(({ name }) => name))})`,
  )
}

/** The sentences below the tables. */
export function formatStatusFooter(status: ClusterStatus, options: StatusOptions): string[] {
  return [
    ...formatOwnershipNote(status),
    ...formatBalanceNote(status),
    ...formatApplicationHosts(status, options),
    formatStatusSummary(status, options),
  ]
}

/**
 * Scripts split these rows at whitespace and know only nodetool's values. So a suspected node is
 * up, as it is in Cassandra until it is convicted, and the load of a live node is always two words.
 * Ownership follows nodetool's rules too, because no line may be added to name a replication.
 */
export function formatNodetoolStatus(
  status: ClusterStatus,
  options: Pick<StatusOptions, 'showNames' | 'isEffectiveOwnership'> & { readonly ports: boolean },
): string[] {
  const nodes = status.nodes.map(
    ({
      services: _services,
      store: _store,
      weight: _weight,
      ownership: _ownership,
      unknown: _unknown,
      standby: _standby,
      ...node
    }): NodeStatus => {
      const host = splitAddress(node.address)?.host ?? node.address
      const address = options.showNames ? node.name : options.ports ? node.address : host
      if (node.liveness === 'down') return { ...node, address }
      return { ...node, address, liveness: 'up', load: node.load ?? 0 }
    },
  )
  const layout: StatusOptions = { ...options, showNames: false, secondLabel: 'hidden' }
  const tables = formatDatacenterTables({ ...status, nodes }, layout)
  return [...tables, '', ...formatOwnershipNote({ nodes })]
}

/** One table per datacenter, separated by blank lines, all with the same column widths. */
function formatDatacenterTables(status: ClusterStatus, options: StatusOptions): string[] {
  const nodes = selectNodes(status, options)
  const datacenters = [...new Set(nodes.map((node) => node.dc))].sort(compareNatural)
  const inOrder = datacenters.map((dc) => nodes.filter((node) => node.dc === dc))
  const [head = '', ...body] = formatNodeTable(inOrder.flat(), options)
  return datacenters.flatMap((dc, i) => {
    const lines = body.splice(0, inOrder[i]?.length ?? 0)
    const title = `Datacenter: ${dc}`
    return [...(i === 0 ? [] : ['']), title, '='.repeat(title.length), ...LEGEND, head, ...lines]
  })
}

/** Returns the nodes to list, sorted by address or name. */
export function selectNodes({ nodes }: ClusterStatus, options: StatusOptions): NodeStatus[] {
  const key = (node: NodeStatus): string => (options.showNames === true ? node.name : node.address)
  return nodes
    .filter(({ applicationHost }) => !applicationHost)
    .filter(options.filter ?? ((node) => node.state !== 'left'))
    .sort((a, b) => compareNatural(key(a), key(b)) || compareNatural(a.hostId, b.hostId))
}

interface StatusColumn {
  readonly heading: string
  readonly cell: (node: NodeStatus) => string
  /** Defaults to true. */
  readonly isShown?: boolean
}

const NAME_COLUMN: StatusColumn = { heading: 'Name', cell: ({ name }) => name }
const ADDRESS_COLUMN: StatusColumn = { heading: 'Address', cell: ({ address }) => address }

/** Returns the heading line and one line per node. */
export function formatNodeTable(nodes: readonly NodeStatus[], options: StatusOptions): string[] {
  const { showNames, shortHostIds, hiddenColumns = [], colours = NO_COLOURS } = options
  const { showDatacenters = false, showVersions = false, showTags = false } = options
  const hasServices = nodes.some(({ services }) => services !== undefined)
  const hasStores = nodes.some(({ store }) => store !== undefined)
  const { secondLabel = 'after-rack', isEffectiveOwnership = false } = options
  const [first, second] = showNames ? [NAME_COLUMN, ADDRESS_COLUMN] : [ADDRESS_COLUMN, NAME_COLUMN]
  const allColumns: readonly StatusColumn[] = [
    { heading: '--', cell: formatStateLetters },
    first,
    { ...second, isShown: secondLabel === 'beside' },
    { heading: 'Load', cell: ({ load }) => formatLoad(load) },
    { heading: 'Tokens', cell: ({ tokens }) => String(tokens) },
    {
      heading: isEffectiveOwnership || hasEffectiveShares(nodes) ? 'Owns (effective)' : 'Owns',
      cell: (node) => formatShare(getShownShare(node)),
    },
    { heading: 'Host ID', cell: ({ hostId }) => (shortHostIds ? hostId.slice(0, 8) : hostId) },
    { heading: 'Datacenter', cell: ({ dc }) => dc, isShown: showDatacenters },
    { heading: 'Rack', cell: ({ rack }) => rack },
    { ...second, isShown: secondLabel === 'after-rack' },
    { heading: 'Version', cell: formatVersion, isShown: showVersions },
    { heading: 'Tags', cell: ({ tags = {} }) => formatTags(tags), isShown: showTags },
    {
      heading: 'Weight',
      cell: formatWeight,
      isShown: nodes.some(({ weight }) => weight !== undefined),
    },
    {
      heading: 'Standby',
      cell: ({ standby }) => (standby ? 'yes' : ''),
      isShown: nodes.some(({ standby }) => standby),
    },
    { heading: 'Store', cell: ({ store }) => store?.state ?? '?', isShown: hasStores },
    { heading: 'Services', cell: formatServices, isShown: hasServices },
  ]
  const columns = allColumns.filter(
    ({ heading, isShown = true }) => isShown && !hiddenColumns.includes(heading),
  )
  const [head = '', ...lines] = formatPaddedTable([
    columns.map(({ heading }) => heading),
    ...nodes.map((node) => columns.map(({ cell }) => cell(node))),
  ])
  return [head, ...lines.map((row) => colourStateLetters(row, colours))]
}

/** `0.12.0+3f9a1c2d`; `?` for an agent whose version has not arrived yet. */
function formatVersion({ build }: Pick<NodeStatus, 'build'>): string {
  if (build === undefined || build === null) return '?'
  return build.commit === null ? build.version : `${build.version}+${build.commit.slice(0, 8)}`
}

function formatWeight({ weight, tokens }: NodeStatus): string {
  return String(weight ?? tokenCountToWeight(tokens) / 1000)
}

/** For example `web db (failing)`. */
function formatServices({ services = [] }: NodeStatus): string {
  return services.map(({ name, state }) => (state === 'up' ? name : `${name} (${state})`)).join(' ')
}

export function formatTags(tags: Readonly<Record<string, string>>): string {
  return Object.entries(tags)
    .map(([key, value]) => `${key}=${value}`)
    .join(' ')
}

/** `UN`, `DN`, `?N`, `UJ` ... */
export function formatStateLetters({
  liveness,
  unknown,
  state,
}: Pick<NodeStatus, 'liveness' | 'unknown' | 'state'>): string {
  return `${unknown ? '?' : LIVENESS_LETTERS[liveness]}${state === 'left' ? 'L' : STATE_LETTERS[state]}`
}

/** Bytes as Cassandra writes them: `101.12 KiB`, at most two decimals, `?` where unknown. */
export function formatLoad(bytes: number | null): string {
  if (bytes === null) return '?'
  const units = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB']
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024
    unit++
  }
  return `${Number(value.toFixed(2))} ${units[unit] ?? ''}`
}

/** Colours the two status letters at the start of a table row. */
export function colourStateLetters(row: string, colours: Colours): string {
  const letters = row.slice(0, 2)
  const paint =
    letters === 'UN' ? colours.green : letters.startsWith('D') ? colours.red : colours.yellow
  return paint(letters) + row.slice(2)
}

/**
 * `Cluster demo: 5 up; settled`. It names every node that is not up, and nodes that have left but
 * still run. If there is a problem, it points to the doctor and does not call the cluster settled.
 */
export function formatStatusSummary(
  status: ClusterStatus,
  { colours = NO_COLOURS, style }: StatusOptions = {},
): string {
  const counts = [
    `${countNodes(status.nodes, getReplicaLiveness).up} up`,
    ...formatNodeGroup(status, 'suspect', (node) => getReplicaLiveness(node) === 'suspect'),
    ...formatNodeGroup(status, 'with the store down', hasStoreDown),
    ...formatNodeGroup(status, 'on standby', ({ standby }) => standby === true),
    ...formatNodeGroup(status, 'down', isDown),
    ...formatNodeGroup(status, 'left', (node) => node.state === 'left' && node.liveness !== 'down'),
  ]
  const hasProblem =
    (status.grave ?? 0) > 0 || status.nodes.some((node) => isDown(node) || hasStoreDown(node))
  const seeDoctor = renderMessage(msg`run ${command('doctor')}`, style)
  const parts = [
    counts.join(', '),
    ...(status.settled ? [] : [colours.yellow(formatWaiting(status))]),
    ...(hasProblem ? [colours.red(seeDoctor)] : []),
    ...(status.settled && !hasProblem ? [colours.green('settled')] : []),
  ]
  return `Cluster ${status.cluster}: ${parts.join('; ')}`
}

function formatWaiting({ waitingFor }: ClusterStatus): string {
  const waits = formatWaitReasons(waitingFor)
  return waits.length === 0 ? 'not settled yet' : `waiting for ${waits.join(', and for ')}`
}

function hasStoreDown(node: NodeStatus): boolean {
  return isStoreDown(node) && node.state !== 'left'
}

function isDown(node: NodeStatus): boolean {
  return node.liveness === 'down' && !node.unknown && node.state !== 'left'
}

function formatNodeGroup(
  { nodes }: ClusterStatus,
  label: string,
  isInGroup: (node: NodeStatus) => boolean,
): string[] {
  const names = nodes
    .filter((node) => isInGroup(node) && !node.applicationHost)
    .map(({ name }) => name)
  return names.length === 0 ? [] : [`${names.length} ${label} (${formatNameList(names)})`]
}
