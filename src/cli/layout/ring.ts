/**
 * The text output of `murmur ring`, `ranges` and `endpoints`. `ring` matches nodetool ring exactly,
 * and adds a line with the cluster and its epoch. `endpoints` starts each line with the address, as
 * scripts written for nodetool getendpoints expect.
 */
import type {
  EndpointsResponse,
  RangesResponse,
  RingResponse,
} from '../../client/api/response-schemas.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { formatNameList } from './names.ts'
import { formatOwnershipNote, formatShare, getShownShare } from './ownership.ts'
import { formatLoad, formatStateLetters } from './status.ts'
import { formatTable } from './table.ts'
import { padToWidth, visibleLength, wrapParagraph } from '../terminal/clip.ts'

/** nodetool's column widths after the address: Rack, Status, State, Load, Owns, Token. */
const COLUMN_WIDTHS = [12, 7, 8, 16, 20, 44] as const
const COLUMN_HEADINGS = ['Rack', 'Status', 'State', 'Load', 'Owns', 'Token'] as const
const STATUS = { up: 'Up', suspect: '?', down: 'Down' } as const
const STATES = {
  normal: 'Normal',
  joining: 'Joining',
  leaving: 'Leaving',
  moving: 'Moving',
  left: 'Left',
} as const

/** The exact warning that nodetool prints below a ring whose nodes have several tokens. */
const VNODE_WARNING = [
  '  Warning: "nodetool ring" is used to output all the tokens of a node.',
  '  To view status related info of a node use "nodetool status" instead.',
]

type RingNode = RingResponse['nodes'][number]

interface TokenRow {
  readonly node: RingNode
  readonly token: string
  readonly position: bigint
}

/** @param columns the width of the terminal; nodetool's fixed column widths are used if they fit */
export function formatRing(ring: RingResponse, showNames = false, columns = Infinity): string[] {
  const labelFor = (node: RingNode): string => (showNames ? node.name : node.address)
  const owning = ring.nodes.filter(({ tokens }) => tokens.length > 0)
  const widest = Math.max('Address'.length, ...owning.map((node) => visibleLength(labelFor(node))))
  const datacenters = [...new Set(owning.map(({ dc }) => dc))].sort(compareNatural)
  // Unlike in nodetool, a long rack name widens its column, so that a space still follows it.
  const rackWidth = Math.max(COLUMN_WIDTHS[0], ...owning.map(({ rack }) => visibleLength(rack) + 1))
  const widths = [widest + 2, rackWidth, ...COLUMN_WIDTHS.slice(1)]
  const isCompact = widths.reduce((sum, width) => sum + width, 0) > columns
  const tables = datacenters.flatMap((dc) => {
    const rows = listTokenRows(owning.filter((node) => node.dc === dc))
    if (isCompact)
      return [`Datacenter: ${dc}`, '==========', ...formatCompact(rows, labelFor, columns), '']
    const lines = rows.map(({ node, token }) =>
      formatFixedRow(widths, [labelFor(node), ...formatNodeCells(node), token]),
    )
    // The range of the first token begins at the last one, so nodetool prints that token above the
    // others.
    const last =
      rows.length > 1 ? formatFixedRow(widths, ['', '', '', '', '', '', rows.at(-1)?.token]) : ''
    return [
      `Datacenter: ${dc}`,
      '==========',
      formatFixedRow(widths, ['Address', ...COLUMN_HEADINGS]),
      last,
      ...lines,
      '',
    ]
  })
  const hasVnodes = !isCompact && owning.some(({ tokens }) => tokens.length > 1)
  return [
    '',
    ...tables,
    ...(hasVnodes ? [...VNODE_WARNING, ''] : []),
    ...formatOwnershipNote(ring).flatMap((note) => wrapParagraph(note, columns)),
    ...wrapParagraph(formatSummary(ring), columns),
    ...formatTokenProblems(ring),
  ]
}

/** A table without padding. If it is still too wide, it omits the load, which `status` has too. */
function formatCompact(
  rows: readonly TokenRow[],
  labelFor: (node: RingNode) => string,
  columns: number,
): string[] {
  const table = [
    ['Address', ...COLUMN_HEADINGS],
    ...rows.map(({ node, token }) => [labelFor(node), ...formatNodeCells(node), token]),
  ]
  const lines = formatTable(table)
  if (lines.every((each) => visibleLength(each) <= columns)) return lines
  return formatTable(table.map((row) => row.toSpliced(COLUMN_HEADINGS.indexOf('Load') + 1, 1)))
}

function listTokenRows(nodes: readonly RingNode[]): TokenRow[] {
  return nodes
    .flatMap((node) => node.tokens.map((token) => ({ node, token, position: BigInt(token) })))
    .sort((a, b) => (a.position < b.position ? -1 : 1))
}

function formatNodeCells(node: RingNode): string[] {
  const { rack, liveness, state, load } = node
  const share = formatShare(getShownShare(node), 2)
  return [rack, node.unknown ? '?' : STATUS[liveness], STATES[state], formatLoad(load), share]
}

function formatFixedRow(widths: readonly number[], texts: readonly (string | undefined)[]): string {
  return widths.map((width, i) => padToWidth(texts[i] ?? '', width)).join('')
}

/** `Cluster demo: 80 tokens of 5 nodes, epoch 7; effective ownership in ks: SimpleStrategy {2}` */
function formatSummary({ cluster, epoch, nodes, keyspace, replication }: RingResponse): string {
  const count = nodes.reduce((sum, { tokens }) => sum + tokens.length, 0)
  const owners = nodes.filter(({ tokens }) => tokens.length > 0).length
  const epochNote = epoch === null ? 'provisional until the ring is bootstrapped' : `epoch ${epoch}`
  const ownershipNote =
    keyspace === null ? '' : `; effective ownership in ${keyspace}: ${replication ?? ''}`
  return `Cluster ${cluster}: ${count} tokens of ${owners} nodes, ${epochNote}${ownershipNote}`
}

function formatTokenProblems({ waitingFor, clashes, nodes }: RingResponse): string[] {
  const name = (hostId: string): string =>
    nodes.find((node) => node.hostId === hostId)?.name ?? hostId
  return [
    ...formatMissingTokens(waitingFor),
    ...clashes.map(({ token, winner, loser }) => {
      return `Token ${token} is claimed by both ${name(winner)} and ${name(loser)}; ${name(winner)} owns it`
    }),
  ]
}

export function formatEndpoints({ endpoints }: EndpointsResponse): string[] {
  const rows = endpoints.map((one) => [
    one.address,
    formatStateLetters(one),
    one.name,
    one.dc,
    one.rack,
  ])
  return formatTable(rows)
}

/** One line per range, primary replica first, followed by a summary of the keyspace. */
export function formatRanges(response: RangesResponse, showNames = false): string[] {
  const { keyspace, replication, epoch, nodes, ranges, waitingFor } = response
  const labelFor = new Map(
    nodes.map(({ hostId, name, address }) => [hostId, showNames ? name : address]),
  )
  const rows = ranges.map(({ range, replicas }) => [
    ...range,
    replicas.map((hostId) => labelFor.get(hostId) ?? hostId).join(' '),
  ])
  const epochNote = epoch === null ? 'provisional until the ring is bootstrapped' : `epoch ${epoch}`
  return [
    ...formatTable([['After', 'Up to', 'Replicas'], ...rows]),
    '',
    `Keyspace ${keyspace}: ${replication}, ${ranges.length} ranges, ${epochNote}`,
    ...formatMissingTokens(waitingFor),
  ]
}

function formatMissingTokens(waitingFor: RingResponse['waitingFor']): string[] {
  const waits = formatNameList(waitingFor.map(({ name }) => name))
  return waits === '' ? [] : [`Waiting for the tokens of ${waits}`]
}

/**
 * The line below the endpoints: keyspace, replication and token, and the nodes whose tokens are not
 * known yet.
 */
export function formatEndpointsNote(response: EndpointsResponse): string {
  const { keyspace, replication, replicationFrom, token, waitingFor } = response
  const defaultNote =
    replicationFrom === 'default' ? ' (default; change it with --replication)' : ''
  const waits = formatNameList(waitingFor.map(({ name }) => name))
  const waiting = waitingFor.length > 0 ? `; waiting for the tokens of ${waits}` : ''
  return `${keyspace}: ${replication}${defaultNote}; token ${token}${waiting}`
}
