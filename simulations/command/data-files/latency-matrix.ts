/** Turns a table of measured times into the delays between datacenters. */
import { at } from '../../../src/base/assert.ts'
import { formatList } from '../../../src/base/text/format-list.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import type { LinkOverride } from '../../engine/links.ts'
import type { PlannedNode } from '../../engine/scenario.ts'
import { quantile, sortAscending } from '../../engine/statistics.ts'
import { describeRenaming, NUMBER, refuseLine, toDistinctNames, type Separator } from './lines.ts'
import { NOT_MEASURED, parseMatrixTable, type MatrixRow } from './matrix-table.ts'

export const MAX_MATRIX_FILE_BYTES = 4 * 1024 * 1024
export const MAX_LATENCY_MS = 60_000

const MS_PER_UNIT = { s: 1000, ms: 1, us: 0.001 }

/** What a scenario says about its matrix. */
export interface MatrixFormat {
  readonly separator?: Separator
  readonly unit?: keyof typeof MS_PER_UNIT
  readonly roundTrip?: boolean
}

export interface LatencyMatrix {
  /** What the file calls the sites; undefined if it has no names. */
  readonly labels: readonly string[] | undefined
  readonly sites: readonly string[]
  /** By sender and receiver; undefined where neither direction was measured. */
  readonly delays: readonly (readonly (number | undefined)[])[]
  /** What was read, in sentences. */
  readonly notes: readonly string[]
}

type Cell = number | 'empty' | 'not measured'

/** @throws {TypeError} if the text is no square table of times */
export function parseLatencyMatrix(
  text: string,
  { separator, unit = 'ms', roundTrip = false }: MatrixFormat = {},
): LatencyMatrix {
  const { labels, rows } = parseMatrixTable(text, separator)
  const sites = labels ? toDistinctNames(labels, 'site') : rows.map((_, i) => `site${i + 1}`)
  const cells = readCells(rows, MS_PER_UNIT[unit])
  const counts = { borrowed: 0, zero: 0, missing: 0 }
  const delays = cells.map((row, from) =>
    row.map((own, to) => {
      const time = from === to ? findMeasured(own) : chooseTime(own, at(at(cells, to), from))
      if (from !== to && findMeasured(own) === undefined)
        counts[time === undefined ? 'missing' : time === 0 ? 'zero' : 'borrowed']++
      return time !== undefined && roundTrip ? time / 2 : time
    }),
  )
  const { borrowed, zero, missing } = counts
  const notes = [
    `${formatCount(sites.length, 'site')}${labels ? '' : ` without names, called site1 to ${sites.at(-1)}`}, ` +
      `and ${formatCount(borrowed + missing, 'missing cell')}.`,
    ...(borrowed > 0 ? [`The time of the opposite direction fills ${borrowed} of them.`] : []),
    ...(zero > 0 ? [`The delay is 0 ms between ${formatCount(zero / 2, 'pair')} of sites.`] : []),
    ...describeDelays(delays),
    ...describeRenaming(labels ?? sites, sites),
  ]
  return { labels, sites, delays, notes }
}

/** These values reveal a wrong unit. */
function describeDelays(delays: LatencyMatrix['delays']): string[] {
  const between = sortAscending(
    delays.flatMap((row, from) => row.flatMap((time, to) => (from === to ? [] : (time ?? [])))),
  )
  if (between.length === 0) return []
  const [least, median, greatest] = [0, 0.5, 1].map(
    (rank) => `${Number(quantile(between, rank)?.toPrecision(4))} ms`,
  )
  return [
    `The one-way delays between sites are ${least} to ${greatest}, with a median of ${median}.`,
  ]
}

function findMeasured(cell: Cell): number | undefined {
  return typeof cell === 'number' && cell > 0 ? cell : undefined
}

/** Data sets also fill what they lack with 0, so it is a time only if nothing speaks against that. */
function chooseTime(own: Cell, opposite: Cell): number | undefined {
  const isZero = (own === 0 || opposite === 0) && ![own, opposite].includes('not measured')
  return findMeasured(own) ?? findMeasured(opposite) ?? (isZero ? 0 : undefined)
}

function readCells(rows: readonly MatrixRow[], msPerUnit: number): Cell[][] {
  const hasCell = (test: (cell: string) => boolean): boolean =>
    rows.some(({ cells }) => cells.some(test))
  // `1,250` alone may also mean more than a second.
  const hasDecimalCommas =
    hasCell((cell) => cell.includes(',') && !/^[1-9]\d?,\d{3}$/.test(cell)) &&
    !hasCell((cell) => cell.includes('.'))
  return rows.map(({ line, cells }) =>
    cells.map((cell) => {
      if (cell === '') return 'empty'
      if (NOT_MEASURED.test(cell)) return 'not measured'
      const time = msPerUnit * Number(hasDecimalCommas ? cell.replace(',', '.') : cell)
      if (time >= 0 && time <= MAX_LATENCY_MS) return time
      throw refuseLine(
        line,
        `${cell} is not a time from 0 to ${MAX_LATENCY_MS} ms. Write a number such as 1250.5, or NA if none was measured` +
          (Number.isFinite(time) && time > 0
            ? '. If these are microseconds, add "unit: us" to latencies'
            : ''),
      )
    }),
  )
}

/**
 * Returns the site of each node's name, whatever its case, accents and punctuation; undefined if no
 * node has one. Numbers also match by chance, so they are names only if both files have the same.
 *
 * @throws {TypeError} if only some nodes have one
 */
export function findNamesakes(
  nodes: readonly string[],
  { labels = [], sites }: LatencyMatrix,
): string[] | undefined {
  const simplify = (label: string): string =>
    label
      .normalize('NFD')
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}]/gu, '')
  const exact = new Map(labels.map((label, i) => [label, at(sites, i)]))
  const similar = Map.groupBy(labels, simplify)
  const found = nodes.map((node) => {
    const [label = node, other] = similar.get(simplify(node)) ?? []
    return exact.get(other === undefined ? label : node)
  })
  const lacking = nodes.filter((_, i) => found[i] === undefined)
  const hasWord = nodes.some((node, i) => found[i] !== undefined && !NUMBER.test(node))
  if (!hasWord && (lacking.length > 0 || nodes.length !== sites.length)) return undefined
  if (lacking.length === 0) return found.filter((site) => site !== undefined)
  throw new TypeError(
    `some nodes are named like its sites, but not ${formatList(lacking)}. Add their sites, or list the ` +
      `nodes with a dc each. To deal the nodes to the sites in turn, add "dcs: [${sites.join(', ')}]" to nodes`,
  )
}

/**
 * Returns the delays between the datacenters of these nodes.
 * @throws {TypeError} if a datacenter is no site, or two have no delay
 */
export function toLinks({ sites, delays }: LatencyMatrix, nodes: readonly PlannedNode[]) {
  const used = [...new Set(nodes.map(({ dc }) => dc))].map((dc) => {
    if (!sites.includes(dc)) throw new TypeError(`it has no site for the datacenter ${dc}`)
    return sites.indexOf(dc)
  })
  return used.flatMap((from) =>
    used.flatMap((to): LinkOverride[] => {
      const between = [at(sites, from), at(sites, to)] as const
      const of = at(delays, from)[to]
      if (of !== undefined)
        return [{ between, isOneWay: true, link: { delay: { kind: 'constant', of } } }]
      if (from === to) return []
      throw new TypeError(`it has no time between ${between.join(' and ')}`)
    }),
  )
}
