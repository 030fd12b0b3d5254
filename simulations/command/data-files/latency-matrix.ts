/** Turns a table of measured times into the delays between datacenters. */
import { at } from '../../../src/base/assert.ts'
import { formatCount } from '../../../src/base/quantity.ts'
import type { LinkOverride } from '../../engine/links.ts'
import type { PlannedNode } from '../../engine/scenario.ts'
import { describeRenaming, refuseLine, toDistinctNames } from './lines.ts'
import { NOT_MEASURED, parseMatrixTable, type MatrixRow } from './matrix-table.ts'

export const MAX_MATRIX_FILE_BYTES = 4 * 1024 * 1024
export const MAX_LATENCY_MS = 60_000

export interface LatencyMatrix {
  readonly sites: readonly string[]
  /** By sender and receiver; undefined where neither direction was measured. */
  readonly delays: readonly (readonly (number | undefined)[])[]
  /** What was read, in sentences. */
  readonly notes: readonly string[]
}

type Cell = number | 'empty' | 'not measured'

/** @throws {TypeError} if the text is no square table of times */
export function parseLatencyMatrix(text: string, isRoundTrip: boolean): LatencyMatrix {
  const { labels, rows } = parseMatrixTable(text)
  const sites = labels ? toDistinctNames(labels, 'site') : rows.map((_, i) => `site${i + 1}`)
  const cells = readCells(rows)
  const counts = { borrowed: 0, zero: 0, missing: 0 }
  const delays = cells.map((row, from) =>
    row.map((own, to) => {
      const time = from === to ? findMeasured(own) : chooseTime(own, at(at(cells, to), from))
      if (from !== to && findMeasured(own) === undefined)
        counts[time === undefined ? 'missing' : time === 0 ? 'zero' : 'borrowed']++
      return time !== undefined && isRoundTrip ? time / 2 : time
    }),
  )
  const { borrowed, zero, missing } = counts
  const notes = [
    `${formatCount(sites.length, 'site')}${labels ? '' : ` without names, called site1 to ${sites.at(-1)}`}, ` +
      `and ${formatCount(borrowed + missing, 'missing cell')}.`,
    ...(borrowed > 0 ? [`The time of the opposite direction fills ${borrowed} of them.`] : []),
    ...(zero > 0 ? [`The delay is 0 ms between ${formatCount(zero / 2, 'pair')} of sites.`] : []),
    ...describeRenaming(labels ?? sites, sites),
  ]
  return { sites, delays, notes }
}

function findMeasured(cell: Cell): number | undefined {
  return typeof cell === 'number' && cell > 0 ? cell : undefined
}

/** Data sets also fill what they lack with 0, so it is a time only if nothing speaks against that. */
function chooseTime(own: Cell, opposite: Cell): number | undefined {
  const isZero = (own === 0 || opposite === 0) && ![own, opposite].includes('not measured')
  return findMeasured(own) ?? findMeasured(opposite) ?? (isZero ? 0 : undefined)
}

function readCells(rows: readonly MatrixRow[]): Cell[][] {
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
      const time = Number(hasDecimalCommas ? cell.replace(',', '.') : cell)
      if (time >= 0 && time <= MAX_LATENCY_MS) return time
      throw refuseLine(
        line,
        `${cell} is not a time from 0 to ${MAX_LATENCY_MS} ms. Write a number such as 1250.5, or NA if none was measured`,
      )
    }),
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
