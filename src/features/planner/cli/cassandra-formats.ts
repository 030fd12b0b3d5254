/**
 * Reads the nodes of a cluster from the text that Cassandra's operators have: the output of
 * `nodetool ring` or `nodetool status`, which `murmur` prints too, and
 * `cassandra-topology.properties`.
 */
import { stripVTControlCharacters } from 'node:util'
import type { NodeState } from '../../../base/node-counts.ts'
import { DEFAULT_LOCATION } from '../../../gossip/identity.ts'
import type { Liveness } from '../../../gossip/view.ts'
import { parseToken } from '../../../ring/token.ts'
import {
  parseReplicationDescription,
  type ImportedNode,
  type ImportedRing,
} from './imported-ring.ts'

/** The text has a known format, but one of its lines does not. */
export class LineError extends Error {
  constructor(index: number, problem: string) {
    super(`line ${index + 1} ${problem}`)
  }
}

/** Web pages and mail programs align tables with non-breaking spaces. */
const UNICODE_SPACE = /\p{Space_Separator}/gu
const DATACENTER_LINE = /^Datacenter: (.*)$/
const RING_HEADER = /^Address\s.*\bStatus\s+State\b.*\bToken$/
/** A long rack name touches the status, and a narrow table has no load. */
const RING_ROW = /^(\S.*?)(Up|Down|\?|(?<=\s)[A-Z][a-z]+)\s+([A-Z][a-z]+)\s+(?=[\d?-]).*?(-?\d+)$/
const STATUS_HEADER = /^--\s+(?:Address|Name)\s.*\bTokens\s.*\bHost ID\s+Rack\b/
/**
 * ScyllaDB and DSE have more state letters than Cassandra. With tablets, ScyllaDB has `?` for the
 * tokens, which only its place after the load tells from the other unknown values.
 */
const STATUS_ROW =
  /^[A-Z?]{2}\s+(\S+)(?:\s.*?\s(?=\d)|\s+(?:\?|[\d.,]+ ?[A-Za-z]+)\s+(?=\?))(\d+|\?)\s+(?:[\d.,]+ ?%|\?)\s+\S+\s+(\S+(?: \S+)*)/
/** If every node has one token, `nodetool status` prints the token instead of their number. */
const SINGLE_TOKEN_HEADER = /^--\s+Address\s.*\bHost ID\s+Token\s+Rack\b/
const SINGLE_TOKEN_ROW = /^[A-Z?]{2}\s+(\S+)\s.*?[%?]\s+\S+\s+(-?\d+)\s+(\S+(?: \S+)*)/
/** Owns is the only percentage in a row, and a load or a token count precedes it. */
const OWNS_CELL = /\s(\d+(?:[.,]\d+)?) ?%/
/** The columns that each table needs, for error messages. */
const RING_COLUMNS = 'Address, Rack, Status, State, Load, Owns, Token'
const STATUS_COLUMNS = '--, Address, Load, Tokens, Owns, Host ID, Rack'
/** By the letters of `nodetool status`, with which the words of `nodetool ring` begin. */
const LIVENESS_BY_LETTER: Readonly<Record<string, Liveness>> = { U: 'up', D: 'down' }
const STATE_BY_LETTER: Readonly<Record<string, NodeState>> = {
  N: 'normal',
  J: 'joining',
  L: 'leaving',
  M: 'moving',
}
const PROPERTY_START = /^[\w.\\:-]+\s*=\s*[^:=]+:/
/** Java's properties: the key ends at an unescaped `=`, `:` or space. */
const PROPERTY_LINE = /^((?:\\.|[^\s=:\\])+)\s*[=:\s]\s*([^:]+):([^:]+)$/

/**
 * @returns undefined if the text has none of the formats
 * @throws {LineError}
 */
export function parseCassandraText(text: string): ImportedRing | undefined {
  const lines = stripVTControlCharacters(text)
    .replace(UNICODE_SPACE, ' ')
    .split('\n')
    .map((line) => line.trim())
  if (lines.some((line) => RING_HEADER.test(line))) return parseRingTable(lines)
  if (lines.some((line) => STATUS_HEADER.test(line))) return parseStatusTable(lines, STATUS_HEADER)
  if (lines.some((line) => SINGLE_TOKEN_HEADER.test(line)))
    return parseStatusTable(lines, SINGLE_TOKEN_HEADER)
  const firstEntry = lines.find((line) => !isPropertiesComment(line)) ?? ''
  if (PROPERTY_START.test(firstEntry)) return parseProperties(lines)
  if (lines.some((line) => PROPERTY_START.test(line)))
    throw new LineError(
      lines.indexOf(firstEntry),
      'does not belong in a cassandra-topology.properties; delete it if it is a shell prompt',
    )
  rejectUnknownTable(lines)
  return undefined
}

/** @throws {LineError} if the text has parts of a table, whose header was not recognized */
function rejectUnknownTable(lines: readonly string[]): void {
  const header = lines.findIndex((line) => /\bAddress\b.*\b(Rack|Load|Tokens?)\b/i.test(line))
  if (header >= 0) {
    const columns = /\bState\b/i.test(lines[header] ?? '') ? RING_COLUMNS : STATUS_COLUMNS
    throw new LineError(header, `is not a known header; expected only the columns ${columns}`)
  }
  const row = lines.findIndex((line) =>
    [RING_ROW, STATUS_ROW, SINGLE_TOKEN_ROW].some((pattern) => pattern.test(line)),
  )
  if (row >= 0) throw new LineError(row, 'is a row of a table whose header line is missing')
}

interface TableLine {
  readonly index: number
  readonly text: string
  readonly dc: string
}

/**
 * Yields the lines that must be rows: those from a header to the next blank line or datacenter,
 * and any others that look like rows. Shell prompts, notes and warnings around them are skipped.
 */
function* listTableLines(
  lines: readonly string[],
  header: RegExp,
  row: RegExp,
): Generator<TableLine> {
  let dc: string = DEFAULT_LOCATION.dc
  let isInTable = false
  for (const [index, text] of lines.entries()) {
    const title = DATACENTER_LINE.exec(text)?.[1]
    dc = title ?? dc
    if (text === '' || title !== undefined) isInTable = false
    else if (header.test(text)) isInTable = true
    else if (isInTable || row.test(text)) yield { index, text, dc }
  }
}

function parseRingTable(lines: readonly string[]): ImportedRing {
  const nodes = new Map<string, ImportedNode & { tokens: string[] }>()
  /** A table starts with its highest token on a line of its own. Its row shows that none is cut. */
  const expectedTokens = new Map<string, number>()
  for (const { index, text, dc } of listTableLines(lines, RING_HEADER, RING_ROW)) {
    if (/^-?\d+$/.test(text)) {
      expectedTokens.set(text, index)
      continue
    }
    const [, location = '', status = '', state = '', token = ''] = RING_ROW.exec(text) ?? []
    // Two spaces follow the address, unless the text was reflowed. Names may contain single ones.
    const [, name, rack] =
      /^(.+?)\s{2,}(.+)$/.exec(location.trim()) ?? /^(\S+)\s(.+)$/.exec(location.trim()) ?? []
    if (name === undefined || rack === undefined)
      throw new LineError(index, `is not a row of a ring; expected ${RING_COLUMNS}`)
    checkToken(token, index)
    const key = JSON.stringify([name, dc, rack])
    const node = nodes.get(key) ?? {
      name,
      dc,
      rack,
      tokens: [],
      owns: parseOwns(text),
      ...parseStates(status, state),
    }
    nodes.set(key, node)
    node.tokens.push(token)
    expectedTokens.delete(token)
  }
  const [missing] = expectedTokens.values()
  if (missing !== undefined)
    throw new LineError(missing, 'has a token without a row; the table is incomplete')
  const summary = lines.join(' ')
  const [, replication = ''] = /; effective ownership in \S+ (\w+ \{.*?\})/.exec(summary) ?? []
  return {
    ...splitJoining([...nodes.values()]),
    isProvisional: summary.includes('provisional until the ring is bootstrapped'),
    replication: parseReplicationDescription(replication),
  }
}

/** Each is undefined if it is none of Cassandra's, such as `?`. */
function parseStates(status: string, state: string): Pick<ImportedNode, 'liveness' | 'state'> {
  return { liveness: LIVENESS_BY_LETTER[status.charAt(0)], state: STATE_BY_LETTER[state.charAt(0)] }
}

/** nodetool lists the tokens of a joining node, although it owns nothing yet. */
function splitJoining(nodes: readonly ImportedNode[]): ImportedRing {
  return {
    members: nodes.filter(({ state }) => state !== 'joining'),
    joining: nodes.filter(({ state }) => state === 'joining'),
  }
}

function parseStatusTable(lines: readonly string[], header: RegExp): ImportedRing {
  const hasCounts = header === STATUS_HEADER
  const row = hasCounts ? STATUS_ROW : SINGLE_TOKEN_ROW
  const rows = [...listTableLines(lines, header, row)]
  // Under a plain heading, shares that add up to one ring are those of the primary replicas.
  const isEffective =
    lines.some((line) => header.test(line) && line.includes('(effective)')) ||
    Math.round(rows.reduce((sum, { text }) => sum + (parseOwns(text) ?? 0), 0)) > 1
  const nodes = rows.map(({ index, text, dc }) => {
    const [, name, tokenColumn = '', rack] = row.exec(text) ?? []
    if (name === undefined || rack === undefined)
      throw new LineError(
        index,
        'is not a row of a node; expected a value for each column of the header',
      )
    if (!hasCounts) checkToken(tokenColumn, index)
    const tokens = hasCounts ? parseTokenCount(tokenColumn) : [tokenColumn]
    const owns = isEffective ? parseOwns(text) : undefined
    return { name, dc, rack, tokens, owns, ...parseStates(text.charAt(0), text.charAt(1)) }
  })
  return splitJoining(nodes)
}

function parseTokenCount(cell: string): number | undefined {
  return cell === '?' ? undefined : Number(cell)
}

function parseOwns(row: string): number | undefined {
  const percent = OWNS_CELL.exec(row)?.[1]
  return percent === undefined ? undefined : Number(percent.replace(',', '.')) / 100
}

function checkToken(token: string, lineIndex: number): void {
  if (parseToken(token) === undefined)
    throw new LineError(lineIndex, 'has no 64-bit token; only Murmur3Partitioner is supported')
}

function parseProperties(lines: readonly string[]): ImportedRing {
  const nodes = new Map<string, ImportedNode>()
  for (const [index, text] of lines.entries()) {
    if (isPropertiesComment(text)) continue
    const [, key, dc, rack] = PROPERTY_LINE.exec(text) ?? []
    if (key === undefined || dc === undefined || rack === undefined)
      throw new LineError(index, 'is not of the form ADDRESS=DATACENTER:RACK')
    // As in Java, the last entry for a key wins. `default` is the location of unlisted nodes.
    const name = key.replace(/\\(.)/g, '$1')
    if (name !== 'default')
      nodes.set(name, { name, dc: dc.trim(), rack: rack.trim(), tokens: undefined })
  }
  return { members: [...nodes.values()], joining: [] }
}

function isPropertiesComment(line: string): boolean {
  return /^(?:[#!]|$)/.test(line)
}
