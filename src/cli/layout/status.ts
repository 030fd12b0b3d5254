/**
 * Formats `status` exactly as nodetool 4 does, for operators and scripts that know that format,
 * followed by a one-line summary of the cluster.
 */
import { command, msg, renderMessage } from '../../base/message.js'
import type { ClusterStatus, NodeState, NodeStatus } from '../../cluster/reports/status.js'
import { styleFor } from '../client/typed-here.js'
import type { Colours } from '../command-context.js'
import { plain } from '../command-context.js'
import { natural } from '../../base/natural.js'
import { nameList, waitsOf } from './names.js'
import { tableLines } from './table.js'

export interface StatusLook {
  /** Names instead of addresses, like nodetool's -r. */
  readonly names?: boolean
  /** Only the first eight digits of host ids, for narrow terminals. */
  readonly short?: boolean
  /** Headings of the columns to omit. */
  readonly without?: readonly string[]
  /** Whether there is a column for the datacenter. */
  readonly datacenters?: boolean
  /** Whether ownership refers to one keyspace and includes replicas. */
  readonly effective?: boolean
  /** Selects the nodes to list. The default is all nodes that have not left. */
  readonly only?: ((node: NodeStatus) => boolean) | undefined
  /** Whether to add a column with each node's tags. */
  readonly tags?: boolean
  /** A column with the version of each agent. */
  readonly versions?: boolean
  /** The value of --api, to include in suggested commands. */
  readonly api?: string | undefined
  readonly colours?: Colours
}

const LETTERS: Record<Exclude<NodeState, 'left'>, string> = {
  normal: 'N',
  leaving: 'L',
  joining: 'J',
  moving: 'M',
}

/** nodetool shows U, D or `?`. A suspected node is shown as `?`. */
const LIVENESS = { up: 'U', suspect: '?', down: 'D' } as const

const LEGEND = ['Status=Up/Down', '|/ State=Normal/Leaving/Joining/Moving']

export function statusLines(status: ClusterStatus, look: StatusLook = {}): string[] {
  const table = tableByDatacenter(status, look)
  const none = table.length === 0 && look.only !== undefined ? ['No node matches.'] : []
  return [...none, ...table, '', summaryLine(status, look)]
}

/** One table per datacenter, separated by blank lines, all with the same column widths. */
function tableByDatacenter(status: ClusterStatus, look: StatusLook): string[] {
  const nodes = listedNodes(status, look)
  const datacenters = [...new Set(nodes.map((node) => node.dc))].sort(natural)
  const inOrder = datacenters.map((dc) => nodes.filter((node) => node.dc === dc))
  const [head = '', ...body] = nodeTable(inOrder.flat(), look)
  let next = 0
  return datacenters.flatMap((dc, i) => {
    const count = inOrder[i]?.length ?? 0
    const lines = body.slice(next, next + count)
    next += count
    const title = `Datacenter: ${dc}`
    return [...(i === 0 ? [] : ['']), title, '='.repeat(title.length), ...LEGEND, head, ...lines]
  })
}

/** Returns the nodes to list, sorted by address or name. */
export function listedNodes({ nodes }: ClusterStatus, look: StatusLook): NodeStatus[] {
  const key = (node: NodeStatus): string => (look.names === true ? node.name : node.address)
  return nodes
    .filter(look.only ?? ((node) => node.state !== 'left'))
    .sort((a, b) => natural(key(a), key(b)) || natural(a.hostId, b.hostId))
}

/** Returns the heading line and one line per node. */
export function nodeTable(nodes: readonly NodeStatus[], look: StatusLook): string[] {
  const hasServices = nodes.some(({ services }) => services !== undefined)
  const heads = [...headerCells(look), ...(hasServices ? ['Services'] : [])]
  const kept = heads.map((head) => look.without?.includes(head) !== true)
  const rows = [
    heads,
    ...nodes.map((node) => [...cells(node, look), ...(hasServices ? [servicesText(node)] : [])]),
  ]
  const [head = '', ...lines] = tableLines(rows.map((row) => row.filter((_, i) => kept[i])))
  return [head, ...lines.map((row) => painted(row, look.colours ?? plain))]
}

function headerCells(look: StatusLook): string[] {
  const owns = look.effective === true ? 'Owns (effective)' : 'Owns'
  return [
    ...['--', 'Address', 'Load', 'Tokens', owns, 'Host ID'],
    ...(look.datacenters === true ? ['Datacenter'] : []),
    'Rack',
    ...(look.versions === true ? ['Version'] : []),
    ...(look.tags === true ? ['Tags'] : []),
  ]
}

function cells(node: NodeStatus, look: StatusLook): string[] {
  return [
    stateLetters(node),
    look.names === true ? node.name : node.address,
    loadText(node.load),
    String(node.tokens),
    node.owns === null ? '?' : `${(node.owns * 100).toFixed(1)}%`,
    look.short === true ? node.hostId.slice(0, 8) : node.hostId,
    ...(look.datacenters === true ? [node.dc] : []),
    node.rack,
    ...(look.versions === true ? [formatVersion(node)] : []),
    ...(look.tags === true ? [tagsText(node.tags ?? {})] : []),
  ]
}

/** `0.2.0+3f9a1c2d`; `?` for an agent that gossips no version, such as one of version 0.1.0. */
function formatVersion({ build }: NodeStatus): string {
  if (build === undefined || build === null) return '?'
  return build.commit === null ? build.version : `${build.version}+${build.commit.slice(0, 8)}`
}

/** For example `web db (failing)`. */
function servicesText({ services = [] }: NodeStatus): string {
  return services.map(({ name, state }) => (state === 'up' ? name : `${name} (${state})`)).join(' ')
}

export function tagsText(tags: Readonly<Record<string, string>>): string {
  return Object.entries(tags)
    .map(([key, value]) => `${key}=${value}`)
    .join(' ')
}

/** `UN`, `DN`, `?N`, `UJ` ... */
export function stateLetters({ liveness, state }: Pick<NodeStatus, 'liveness' | 'state'>): string {
  return `${LIVENESS[liveness]}${state === 'left' ? 'L' : LETTERS[state]}`
}

/** Bytes as Cassandra writes them: `101.12 KiB`, at most two decimals, `?` where unknown. */
export function loadText(bytes: number | null): string {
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
export function painted(row: string, colours: Colours): string {
  const letters = row.slice(0, 2)
  const paint =
    letters === 'UN' ? colours.green : letters.startsWith('D') ? colours.red : colours.yellow
  return paint(letters) + row.slice(2)
}

/**
 * `Cluster demo: 5 up; settled`. It names every node that is not up, and nodes that have left but
 * still run. If there is a problem, it points to the doctor and does not call the cluster settled.
 */
export function summaryLine(
  status: ClusterStatus,
  { colours = plain, api }: StatusLook = {},
): string {
  const counts = [
    `${count(status, 'up')} up`,
    ...named(
      status.nodes.filter((node) => node.liveness === 'suspect'),
      'suspect',
    ),
    ...named(status.nodes.filter(isDown), 'down'),
    ...named(
      status.nodes.filter((node) => node.state === 'left' && node.liveness !== 'down'),
      'left',
    ),
  ]
  const hasProblem = (status.grave ?? 0) > 0 || status.nodes.some(isDown)
  const seeDoctor = renderMessage(msg`run ${command('doctor')}`, styleFor(api))
  const parts = [
    counts.join(', '),
    ...(status.settled ? [] : [colours.yellow(waitText(status))]),
    ...(hasProblem ? [colours.red(seeDoctor)] : []),
    ...(status.settled && !hasProblem ? [colours.green('settled')] : []),
  ]
  return `Cluster ${status.cluster}: ${parts.join('; ')}`
}

function waitText({ waitingFor }: ClusterStatus): string {
  const waits = waitsOf(waitingFor)
  return waits.length === 0 ? 'not settled yet' : `waiting for ${waits.join(', ')}`
}

function count(status: ClusterStatus, liveness: NodeStatus['liveness']): number {
  return status.nodes.filter((node) => node.liveness === liveness && node.state !== 'left').length
}

function isDown(node: NodeStatus): boolean {
  return node.liveness === 'down' && node.state !== 'left'
}

function named(nodes: readonly NodeStatus[], what: string): string[] {
  if (nodes.length === 0) return []
  return [`${nodes.length} ${what} (${nameList(nodes.map((node) => node.name))})`]
}
