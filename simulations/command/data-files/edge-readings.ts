/**
 * Decides how a file of edges is read: at which separator, and from which two columns. The scenario
 * may say so. Otherwise exactly one reading must be plausible.
 */
import { at } from '../../../src/base/assert.ts'
import { MAX_LIGHT_NODES } from '../../scenarios/built-in/named.ts'
import { ACCEPTED_FORM, findHeader, findTitledColumns, isId, readRows } from './edge-rows.ts'
import { TIME_TITLE, type Column, type EdgeRow, type IsNode } from './edge-rows.ts'
import { NUMBER, refuseLine, SEPARATORS, shorten, type Separator } from './lines.ts'

/** What a scenario says about its file. */
export interface EdgeFormat {
  readonly separator?: Separator
  /** Titles, or numbers from 1. */
  readonly columns?: readonly (string | number)[]
}

type Pair = readonly [Column, Column]

interface Reading {
  readonly separator: Separator
  readonly header: EdgeRow | undefined
  /** The row of the first edge. */
  readonly first: EdgeRow
  readonly columns: Pair
  /** One for each edge. */
  readonly dictionaries: readonly (string | undefined)[]
  /** Why the reading is refused even if it has no rival. */
  readonly doubt: TypeError | undefined
}

/** The file as one separator splits it, up to the first line that does not fit. */
interface Table {
  readonly readings: readonly Reading[]
  /** Whether a node is in both of two neighbouring columns, as in all but bipartite graphs. */
  readonly isLinked: boolean
  readonly rowCount: number
  readonly misfit: TypeError | undefined
}

/** Later columns hold nodes only if their titles or the scenario say so. */
const MAX_COMPARED_COLUMNS = 6
/** A number or a date, but no IPv4 address. */
const TIME = /^(?!(?:\d+\.){3})(?:-?\d|.*\d:\d|.*\b\d{4})/
const TOO_MANY_NODES = `it passes the limit of ${MAX_LIGHT_NODES} nodes. If other columns hold the nodes, give the scenario's graph its separator and columns`

/** @throws {TypeError} unless exactly one reading is plausible */
export function chooseReading(text: string, format: EdgeFormat, isNode: IsNode): Reading {
  const tables: Table[] = []
  for (const separator of format.separator ? [format.separator] : SEPARATORS) {
    // Whitespace could only repeat such a reading, or put a separator into its names.
    if (separator === 'whitespace' && tables.some(isPlainTsv)) break
    tables.push(surveyTable(text, separator, format, isNode))
  }
  // A wrong separator leaves different parts of the names in the two columns. But the words of
  // names recur by chance, so whitespace alone rules out no other separator that fits.
  const linked = tables.filter(({ isLinked }) => isLinked)
  const isOpen = linked.every(
    ({ readings, misfit }) => readings[0]?.separator === 'whitespace' && !misfit,
  )
  const plausible = isOpen ? tables : linked
  const fitting = plausible.filter(({ misfit }) => misfit === undefined)
  const tidy = fitting.filter(
    ({ readings }) => readings.length > 0 && readings.every((each) => isTidy(each, isNode)),
  )
  const readings = (tidy.length > 0 ? tidy : fitting).flatMap((table) => table.readings)
  if (readings.length > 1) throw refuseReadings(readings)
  if (readings[0]?.doubt) throw readings[0].doubt
  if (readings[0] !== undefined) return readings[0]
  const [furthest] = plausible.toSorted((one, other) => other.rowCount - one.rowCount)
  throw furthest?.misfit ?? new TypeError(`it has no edges. ${ACCEPTED_FORM}`)
}

/** A wrong separator also cuts through quotes, and leaves the right one in the cells. */
function isTidy({ first: { cells }, columns }: Reading, isNode: IsNode): boolean {
  return (
    columns.every((column) => isId(cells[column.index] ?? '', isNode)) &&
    !cells.some((cell) => /^"|\t/.test(cell))
  )
}

function isPlainTsv({ readings, misfit, isLinked }: Table): boolean {
  const hasSpaces = ({ distinct }: Column) => distinct.values().some((cell) => cell.includes(' '))
  if (readings[0]?.separator !== 'tab' || misfit !== undefined) return false
  // Tabs that indent or align the nodes leave empty cells.
  if (readings[0].columns.some(({ cells }) => cells[0] === '')) return false
  return isLinked || !readings.some(({ columns }) => columns.some(hasSpaces))
}

function refuseReadings(readings: readonly Reading[]): TypeError {
  const hasSeparators = new Set(readings.map(({ separator }) => separator)).size > 1
  const choices = readings.map(({ separator, columns }) => {
    const fields = `${hasSeparators ? `separator: ${separator}, ` : ''}columns: [${columns.map(({ index }) => index + 1).join(', ')}]`
    const ends = columns.map(({ cells }) => shorten(at(cells, 0)))
    return `"${fields}" if it joins ${ends.join(' and ')}`
  })
  return refuseLine(
    at(readings, 0).first.line,
    `the file has ${readings.length} readings. Add to the scenario's graph ${choices.join('; or ')}`,
  )
}

function surveyTable(
  text: string,
  separator: Separator,
  format: EdgeFormat,
  isNode: IsNode,
): Table {
  const titles = format.columns?.filter((column) => typeof column === 'string') ?? []
  const header = findHeader(text, separator, titles, isNode)
  const [first] = readRows(text, separator, header)
  const top = header ?? first
  const empty = { readings: [], isLinked: false }
  if (top === undefined || first === undefined) return { ...empty, rowCount: 1, misfit: undefined }
  const heads = header?.cells ?? readCommentedTitles(text, top)
  const mayBeTime = (i: number) =>
    TIME_TITLE.test(heads[i] ?? '') && TIME.test(first.cells[i] ?? '')
  const named = format.columns
    ? findGivenColumns(top, format.columns)
    : findTitledColumns(heads, mayBeTime)
  // Of the separators that do not fit, the one that reads most lines explains the refusal best.
  let rowCount = top.cells.length < 2 ? -1 : 0
  if (named instanceof TypeError) return { ...empty, rowCount, misfit: named }
  const rivals =
    !named || (!format.columns && named.every(mayBeTime)) ? listCandidates(top, header) : []
  const indexes = [...new Set([...(named ?? []), ...rivals])]
  const candidates = indexes.map((index) => ({ index, cells: new Array<string>() }))
  const nodes = new Set<string | undefined>()
  const dictionaries: (string | undefined)[] = []
  const mayHaveWords = separator !== 'whitespace' || named !== undefined || header !== undefined
  let misfit: TypeError | undefined
  let doubt: TypeError | undefined
  for (const row of readRows(text, separator, header)) {
    misfit = refuseCellCount(row, top, header !== undefined)
    if (misfit !== undefined) break
    if (!mayHaveWords) doubt ??= refuseWords(row)
    rowCount++
    dictionaries.push(row.dictionary)
    for (const { index, cells } of candidates) cells.push(row.cells[index] ?? '')
    const known = nodes.size
    for (const { cells } of candidates.slice(0, 2)) nodes.add(cells.at(-1))
    // The first pair is always plausible, so no later line can save the file.
    if (nodes.size > MAX_LIGHT_NODES) throw refuseLine(row.line, TOO_MANY_NODES)
    if (known > 0 && nodes.size === known + 2) doubt ??= refuseLateHeader(row, isNode)
  }
  if (!misfit && !named && isAdjacencyMatrix(readRows(text, separator, header), top, rowCount))
    misfit = refuseLine(top.line, `the file looks like an adjacency matrix. ${ACCEPTED_FORM}`)
  const all = candidates.map((each) => ({ ...each, distinct: new Set(each.cells) }))
  const pairs = named ? listTitledPairs(all, heads) : listPlausiblePairs(all)
  const isAdjacent = ([one, other]: Pair) => named !== undefined || other.index === one.index + 1
  const shared = { separator, header, first, dictionaries, doubt }
  return {
    readings: pairs.map((columns) => ({ ...shared, columns })),
    isLinked: pairs.some((pair) => isAdjacent(pair) && shareCell(...pair)),
    rowCount,
    misfit,
  }
}

/** SNAP has its titles in a comment above the edges. */
function readCommentedTitles(text: string, { line, cells }: EdgeRow): string[] {
  const above = text.split('\n', line.number - 1).at(-1)
  const words = above?.match(/[^#%\s,;|]+/g)
  return words?.length === cells.length ? words : []
}

function findGivenColumns({ line, cells }: EdgeRow, columns: readonly (string | number)[]) {
  const [one = -1, other = -1] = columns.map((column) =>
    typeof column === 'string' ? cells.indexOf(column) : column <= cells.length ? column - 1 : -1,
  )
  return one < 0 || other < 0 || one === other
    ? refuseLine(line, `it does not have the two columns ${columns.join(' and ')}`)
    : [one, other]
}

/** Row numbers have no title, and weights have theirs. */
function listCandidates({ cells }: EdgeRow, header: EdgeRow | undefined): number[] {
  const all = [...cells.keys()].slice(0, MAX_COMPARED_COLUMNS)
  const others = all.filter((index) => !header || !/^(?:weight)?$/i.test(at(cells, index)))
  return others.length < 2 ? all : others
}

/** Times run forwards, so numbers that often fall are no times. `start` is rarely a node. */
function listTitledPairs([one, other, ...rest]: Column[], heads: readonly string[]): Pair[] {
  if (one === undefined || other === undefined) return []
  const falls = (end: string, row: number) => one.distinct.has(end) && +end < +at(one.cells, row)
  const rivals = 4 * other.cells.filter(falls).length < one.cells.length ? rest : []
  const areIds = rivals.slice(0, 2).every(({ distinct }) => classify(distinct) !== 'amounts')
  const areFirst = rivals[1]?.index === 1 || (areIds && /^start$/i.test(heads[one.index] ?? ''))
  return [[one, other], ...listPlausiblePairs(rivals, areFirst)]
}

/**
 * The first two columns of a file are always plausible. So are two others of one kind, unless only
 * the first two have a word in common. Fractions and negative numbers are amounts.
 */
function listPlausiblePairs(columns: readonly Column[], areFirst = true): Pair[] {
  const [first, second] = columns
  if (first === undefined || second === undefined) return []
  if (columns.length === 2 && areFirst) return [[first, second]]
  const kinds = columns.map(({ distinct }) => classify(distinct))
  const joinsWords = kinds[0] === 'words' && shareCell(first, second)
  return columns.flatMap((one, i) =>
    columns.flatMap((other, j) => {
      if (j <= i) return []
      const isAlike = kinds[i] === kinds[j] && kinds[i] !== 'amounts'
      const isPlausible =
        (j === 1 && areFirst) ||
        (isAlike && (shareCell(one, other) || (j === i + 1 && !joinsWords)))
      return isPlausible ? [[one, other] as const] : []
    }),
  )
}

function shareCell(one: Column, other: Column): boolean {
  return !one.distinct.isDisjointFrom(other.distinct)
}

/** `1.0` beside `1` is a weight, but NumPy writes all columns like that. */
function classify(cells: ReadonlySet<string>): 'words' | 'amounts' | 'integers' | 'floats' {
  const numbers = [...cells].filter((cell) => NUMBER.test(cell))
  if (2 * numbers.length <= cells.size) return 'words'
  if (numbers.every((cell) => /^\d+$/.test(cell))) return 'integers'
  return numbers.every((cell) => Number.isInteger(Number(cell)) && Number(cell) >= 0)
    ? 'floats'
    : 'amounts'
}

/** Only titles that no one gives to nodes count here, unlike `u` or `node1`. */
function refuseLateHeader({ line, cells }: EdgeRow, isNode: IsNode): TypeError | undefined {
  const isTitled = cells.some((cell) => /^(?:source|src|from)/i.test(cell))
  if (!isTitled || !findTitledColumns(cells) || cells.some(isNode)) return undefined
  return refuseLine(line, 'a header must be the first line. Begin other text with #')
}

/** Words after the nodes may as well be the rest of their names. */
function refuseWords({ line, cells, dictionary }: EdgeRow): TypeError | undefined {
  if (cells.slice(2).every((cell) => !dictionary && NUMBER.test(cell))) return undefined
  return refuseLine(
    line,
    "it is unclear where the nodes end. Quote names with spaces, or give the scenario's graph its separator and columns",
  )
}

/** Further cells may be further neighbours, which must not pass for weights. */
function refuseCellCount(row: EdgeRow, top: EdgeRow, hasHeader: boolean): TypeError | undefined {
  const { line, cells, width } = row
  if (cells.length < 2)
    return refuseLine(
      line,
      `expected two nodes, separated as in the other lines. Begin a title with #. ${ACCEPTED_FORM}`,
    )
  // Only the columns of the first line are compared, so a cell beyond them must be an amount.
  const areAmounts = cells
    .slice(top.cells.length)
    .every((cell) => classify(new Set([cell])) === 'amounts')
  const isEqual = cells.length === top.cells.length || (width === top.width && areAmounts)
  if (hasHeader ? cells.length <= top.cells.length : isEqual) return undefined
  return refuseLine(
    line,
    `it has ${cells.length} cells, but line ${top.line.number} has ${top.cells.length}. ${ACCEPTED_FORM}`,
  )
}

/** A square table with zeros on its diagonal, or of only 0 and 1. It may have names around it. */
function isAdjacencyMatrix(table: Iterable<EdgeRow>, top: EdgeRow, rowCount: number): boolean {
  if (rowCount < 3 || ![0, 1].includes(top.cells.length - rowCount)) return false
  const rows = [...table].map(({ cells }) => cells.slice(-rowCount))
  const hasZeroDiagonal = rows.every((cells, i) => Number(cells[i]) === 0)
  return hasZeroDiagonal || rows.flat().every((cell) => [0, 1].includes(Number(cell)))
}
