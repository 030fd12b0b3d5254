/**
 * The text output of `murmur ring`, `ranges` and `endpoints`. `ring` matches nodetool ring exactly,
 * and adds a line with the cluster and its epoch. `endpoints` starts each line with the address, as
 * scripts written for nodetool getendpoints expect.
 */
import { Ring } from '../../ring/ring.js'
import { parseToken } from '../../ring/token.js'
import type { EndpointsAnswer, RangesAnswer, RingAnswer } from '../../client/answers.js'
import { natural } from '../../base/natural.js'
import { nameList } from './names.js'
import { loadText, stateLetters } from './status.js'
import { stripLines } from './strip.js'
import { trimmedLines } from './table.js'
import { padded, visibleLength, wrapParagraph } from '../terminal/clip.js'

/** nodetool's column widths after the address: Rack, Status, State, Load, Owns, Token. */
const WIDTHS = [12, 7, 8, 16, 20, 44] as const
const HEADS = ['Rack', 'Status', 'State', 'Load', 'Owns', 'Token'] as const
const STATUS = { up: 'Up', suspect: '?', down: 'Down' } as const
const STATES = {
  normal: 'Normal',
  joining: 'Joining',
  leaving: 'Leaving',
  moving: 'Moving',
  left: 'Left',
} as const

/** The exact warning that nodetool prints below a ring whose nodes have several tokens. */
const MANY_TOKENS = [
  '  Warning: "nodetool ring" is used to output all the tokens of a node.',
  '  To view status related info of a node use "nodetool status" instead.',
]

type RingNode = RingAnswer['nodes'][number]

interface Row {
  readonly node: RingNode
  readonly token: string
  readonly place: bigint
}

/** @param columns the width of the terminal; nodetool's fixed column widths are used if they fit */
export function ringLines(ring: RingAnswer, names = false, columns = Infinity): string[] {
  const called = (node: RingNode): string => (names ? node.name : node.address)
  const owning = ring.nodes.filter(({ tokens }) => tokens.length > 0)
  const widest = Math.max('Address'.length, ...owning.map((node) => visibleLength(called(node))))
  const datacenters = [...new Set(owning.map(({ dc }) => dc))].sort(natural)
  const isCompact = widest + 2 + WIDTHS.reduce((sum, width) => sum + width, 0) > columns
  const tables = datacenters.flatMap((dc) => {
    const rows = rowsOf(owning.filter((node) => node.dc === dc))
    if (isCompact)
      return [`Datacenter: ${dc}`, '==========', ...formatCompact(rows, called, columns), '']
    const lines = rows.map(({ node, token }) => line(widest, [called(node), ...cells(node), token]))
    // The range of the first token begins at the last one, so nodetool prints that token above the others.
    const last = rows.length > 1 ? line(widest, ['', '', '', '', '', '', rows.at(-1)?.token]) : ''
    return [
      `Datacenter: ${dc}`,
      '==========',
      line(widest, ['Address', ...HEADS]),
      last,
      ...lines,
      '',
    ]
  })
  const many = !isCompact && owning.some(({ tokens }) => tokens.length > 1)
  return [
    '',
    ...tables,
    ...(many ? [...MANY_TOKENS, ''] : []),
    ...wrapParagraph(summary(ring), columns),
    ...troubles(ring),
  ]
}

/** A table without padding. If it is still too wide, it omits the load, which `status` has too. */
function formatCompact(
  rows: readonly Row[],
  called: (node: RingNode) => string,
  columns: number,
): string[] {
  const table = [
    ['Address', ...HEADS],
    ...rows.map(({ node, token }) => [called(node), ...cells(node), token]),
  ]
  const lines = trimmedLines(table)
  if (lines.every((each) => visibleLength(each) <= columns)) return lines
  return trimmedLines(table.map((row) => row.toSpliced(HEADS.indexOf('Load') + 1, 1)))
}

function rowsOf(nodes: readonly RingNode[]): Row[] {
  return nodes
    .flatMap((node) => node.tokens.map((token) => ({ node, token, place: BigInt(token) })))
    .sort((a, b) => (a.place < b.place ? -1 : 1))
}

function cells({ rack, liveness, state, load, owns }: RingNode): string[] {
  const share = owns === null ? '?' : `${(owns * 100).toFixed(2)}%`
  return [rack, STATUS[liveness], STATES[state], loadText(load), share]
}

function line(widest: number, texts: readonly (string | undefined)[]): string {
  const [first = '', ...rest] = texts
  const columns = WIDTHS.map((width, i) => padded(rest[i] ?? '', width))
  return `${padded(first, widest)}  ${columns.join('')}`
}

/** `Cluster demo: 80 tokens of 5 nodes, epoch 7; effective ownership in ks: SimpleStrategy {2}` */
function summary({ cluster, epoch, nodes, keyspace, replication }: RingAnswer): string {
  const count = nodes.reduce((sum, { tokens }) => sum + tokens.length, 0)
  const owners = nodes.filter(({ tokens }) => tokens.length > 0).length
  const whose = epoch === null ? 'provisional until the ring is bootstrapped' : `epoch ${epoch}`
  const of = keyspace === null ? '' : `; effective ownership in ${keyspace}: ${replication ?? ''}`
  return `Cluster ${cluster}: ${count} tokens of ${owners} nodes, ${whose}${of}`
}

function troubles({ waitingFor, clashes, nodes }: RingAnswer): string[] {
  const name = (hostId: string): string =>
    nodes.find((node) => node.hostId === hostId)?.name ?? hostId
  return [
    ...unheard(waitingFor),
    ...clashes.map(({ token, winner, loser }) => {
      return `Token ${token} is claimed by both ${name(winner)} and ${name(loser)}; ${name(winner)} owns it`
    }),
  ]
}

export function drawnRing({ nodes }: RingAnswer, columns: number): string[] {
  const claims = nodes.map(({ hostId, dc, rack, tokens }) => {
    const own = tokens.flatMap((text) => parseToken(text) ?? [])
    return { id: hostId, dc, rack, tokens: own }
  })
  const names = new Map(nodes.map(({ hostId, name }) => [hostId, name]))
  const notes = new Map(
    nodes.map(({ hostId, owns, liveness }) => {
      const share = owns === null ? '?' : `${(owns * 100).toFixed(1)}%`
      return [hostId, `${share.padStart(6)}${liveness === 'up' ? '' : ` ${liveness}`}`]
    }),
  )
  return stripLines(Ring.of(claims), columns, names, notes)
}

export function endpointsLines({ endpoints }: EndpointsAnswer): string[] {
  const rows = endpoints.map((one) => [one.address, stateLetters(one), one.name, one.dc, one.rack])
  return trimmedLines(rows)
}

/** One line per range, primary replica first, followed by a summary of the keyspace. */
export function rangesLines(answer: RangesAnswer, names = false): string[] {
  const { keyspace, replication, epoch, nodes, ranges, waitingFor } = answer
  const called = new Map(nodes.map(({ hostId, name, address }) => [hostId, names ? name : address]))
  const rows = ranges.map(({ range, replicas }) => [
    ...range,
    replicas.map((hostId) => called.get(hostId) ?? hostId).join(' '),
  ])
  const whose = epoch === null ? 'provisional until the ring is bootstrapped' : `epoch ${epoch}`
  return [
    ...trimmedLines([['After', 'Up to', 'Replicas'], ...rows]),
    '',
    `Keyspace ${keyspace}: ${replication}, ${ranges.length} ranges, ${whose}`,
    ...unheard(waitingFor),
  ]
}

function unheard(waitingFor: RingAnswer['waitingFor']): string[] {
  const waits = nameList(waitingFor.map(({ name }) => name))
  return waits === '' ? [] : [`Waiting for the tokens of ${waits}`]
}

/** The line below the endpoints: keyspace, replication and token, and the nodes whose tokens are not known yet. */
export function endpointsNote(answer: EndpointsAnswer): string {
  const { keyspace, replication, replicationFrom, token, waitingFor } = answer
  const usual = replicationFrom === 'default' ? ' (default; change it with --replication)' : ''
  const waits = nameList(waitingFor.map(({ name }) => name))
  const waiting = waitingFor.length > 0 ? `; waiting for the tokens of ${waits}` : ''
  return `${keyspace}: ${replication}${usual}; token ${token}${waiting}`
}
