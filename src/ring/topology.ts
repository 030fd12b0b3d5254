/**
 * Validates a topology file, which lists nodes with their tokens and the replication. All problems
 * are reported at once. A node that has a count instead of a list gets its tokens allocated.
 */
import { findClosestName } from '../base/text/closest-name.ts'
import { truncateText } from '../base/text/escape-text.ts'
import { allocateTokensForAll } from './allocate.ts'
import { DEFAULT_RACK, type TokenAssignment } from './member.ts'
import { LATEST_ALLOCATION_RULES } from './rack-mixing.ts'
import { parseFactor, parseReplication, type Replication, type Strategy } from './replication.ts'
import { MAX_RING_MEMBERS, Ring } from './ring.ts'
import { formatToken, parseToken, type Token } from './token.ts'

export interface Topology {
  readonly strategy: Strategy
  readonly replication: Replication
  /** In file order. */
  readonly nodes: readonly TokenAssignment[]
}

export interface TopologyProblem {
  /** The path to the invalid value, such as `nodes[3].tokens[1]`, or '' for the file as a whole. */
  readonly place: string
  /** The error message. */
  readonly says: string
}

export type TopologyParseResult =
  | { readonly kind: 'topology'; readonly topology: Topology }
  | { readonly kind: 'refused'; readonly problems: readonly TopologyProblem[] }

/** About twice the tokens of 1,000 nodes with 256 each. */
export const MAX_TOPOLOGY_TOKENS = 524288
/** Cassandra's limit for `num_tokens`. */
export const MAX_TOKEN_COUNT = 1536
export const MAX_TOPOLOGY_WEIGHT = 1000
const STRATEGIES: readonly Strategy[] = ['SimpleStrategy', 'NetworkTopologyStrategy']
const FILE_KEYS = ['strategy', 'replication', 'nodes']
const NODE_KEYS = ['name', 'dc', 'rack', 'weight', 'tokens']

type PlainObject = Readonly<Record<string, unknown>>
/** A node whose tokens are still to be allocated has their `count`. */
type ParsedNode = TokenAssignment & { readonly count?: number }
type ReportProblem = (path: string, message: string) => void

/**
 * Validates and converts a topology.
 * @param input the file's content, as returned by a JSON or YAML parser
 */
export function parseTopology(input: unknown): TopologyParseResult {
  const problems: TopologyProblem[] = []
  const report: ReportProblem = (path, message) => problems.push({ place: path, says: message })
  if (!isPlainObject(input)) {
    report('', `a topology must be an object with the keys ${FILE_KEYS.join(', ')}`)
    return { kind: 'refused', problems }
  }
  reportUnknownKeys(input, FILE_KEYS, '', report)
  const strategy = STRATEGIES.find((name) => name === input['strategy'])
  if (strategy === undefined)
    report('strategy', `${excerpt(input['strategy'])} is not one of ${STRATEGIES.join(', ')}`)
  const nodes = parseNodes(input['nodes'], report)
  const replication =
    strategy === undefined
      ? undefined
      : parseReplicationField(strategy, input['replication'], nodes, report)
  if (strategy === undefined || replication === undefined || problems.length > 0)
    return { kind: 'refused', problems }
  const topology = { strategy, replication, nodes: allocateCountedTokens(nodes, replication) }
  return { kind: 'topology', topology }
}

/** The nodes with a count join the ring of the others. */
function allocateCountedTokens(
  nodes: readonly ParsedNode[],
  replication: Replication,
): readonly TokenAssignment[] {
  const requests = nodes.flatMap(({ count, ...joiner }) =>
    count === undefined ? [] : [{ joiner, count }],
  )
  if (requests.length === 0) return nodes
  const ring = Ring.of(nodes.filter(({ count }) => count === undefined))
  const allocated = allocateTokensForAll(ring, replication, requests, '', LATEST_ALLOCATION_RULES)
  const byId = new Map(allocated.map((node) => [node.id, node]))
  return nodes.map((node) => byId.get(node.id) ?? node)
}

function parseNodes(input: unknown, report: ReportProblem): ParsedNode[] {
  if (!isList(input) || input.length === 0) {
    report('nodes', 'expected a list of at least one node')
    return []
  }
  if (input.length > MAX_RING_MEMBERS) {
    report('nodes', `${input.length} nodes exceed the limit of ${MAX_RING_MEMBERS}`)
    return []
  }
  const count = input.reduce<number>((sum, node) => sum + tokenCount(node), 0)
  if (count > MAX_TOPOLOGY_TOKENS) {
    report('nodes', `${count} tokens exceed the limit of ${MAX_TOPOLOGY_TOKENS}`)
    return []
  }
  const names = new Map<string, string>()
  const owners = new Map<string, string>()
  return input.map((node, i) => parseNode(node, `nodes[${i}]`, names, owners, report))
}

function tokenCount(node: unknown): number {
  const tokens = isPlainObject(node) ? node['tokens'] : undefined
  if (isTokenCount(tokens)) return tokens
  return isList(tokens) ? tokens.length : 0
}

function isTokenCount(value: unknown): value is number {
  return (
    typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= MAX_TOKEN_COUNT
  )
}

function parseNode(
  input: unknown,
  path: string,
  names: Map<string, string>,
  owners: Map<string, string>,
  report: ReportProblem,
): ParsedNode {
  if (!isPlainObject(input)) {
    report(path, `a node must be an object with the keys ${NODE_KEYS.join(', ')}`)
    return { id: '', dc: '', rack: '', tokens: [] }
  }
  reportUnknownKeys(input, NODE_KEYS, `${path}.`, report)
  const id = parseName(input['name'], `${path}.name`, undefined, report)
  const first = names.get(id)
  if (first !== undefined) report(`${path}.name`, `${excerpt(id)} is already the name of ${first}`)
  else if (id !== '') names.set(id, path)
  const dc = parseName(input['dc'], `${path}.dc`, 'dc1', report)
  const rack = parseName(input['rack'], `${path}.rack`, DEFAULT_RACK, report)
  const { tokens, weight } = input
  const node = isTokenCount(tokens)
    ? { id, dc, rack, tokens: [], count: tokens }
    : { id, dc, rack, tokens: parseNodeTokens(tokens, path, owners, report) }
  if (weight === undefined) return node
  if (typeof weight === 'number' && weight > 0 && weight <= MAX_TOPOLOGY_WEIGHT)
    return { ...node, weight }
  report(
    `${path}.weight`,
    `${excerpt(weight)} is not a valid weight; expected a number above 0, up to ${MAX_TOPOLOGY_WEIGHT}`,
  )
  return node
}

function parseName(
  input: unknown,
  path: string,
  defaultValue: string | undefined,
  report: ReportProblem,
): string {
  if (input === undefined && defaultValue !== undefined) return defaultValue
  if (typeof input === 'string' && (input !== '' || defaultValue !== undefined)) return input
  report(path, `${excerpt(input)} is not a valid name; expected a string`)
  return ''
}

function parseNodeTokens(
  input: unknown,
  node: string,
  owners: Map<string, string>,
  report: ReportProblem,
): Token[] {
  if (!isList(input) || input.length === 0) {
    report(
      `${node}.tokens`,
      `expected a list of at least one token, or a count from 1 to ${MAX_TOKEN_COUNT}`,
    )
    return []
  }
  const tokens: Token[] = []
  input.forEach((item, i) => {
    const path = `${node}.tokens[${i}]`
    const token = parseTokenValue(item)
    if (token === undefined) return report(path, invalidTokenMessage(item))
    const text = formatToken(token)
    const owner = owners.get(text)
    if (owner !== undefined) return report(path, `${text} is already used at ${owner}`)
    owners.set(text, path)
    tokens.push(token)
  })
  return tokens
}

function parseTokenValue(input: unknown): Token | undefined {
  if (typeof input === 'string') return parseToken(input)
  return Number.isSafeInteger(input) ? parseToken(String(input)) : undefined
}

function invalidTokenMessage(input: unknown): string {
  const size = typeof input === 'number' ? 'write tokens beyond 2^53 as strings' : ''
  const range = 'an integer from -9223372036854775808 to 9223372036854775807'
  return `${excerpt(input)} is not a valid token; expected ${range}${size === '' ? '' : `; ${size}`}`
}

function parseReplicationField(
  strategy: Strategy,
  input: unknown,
  nodes: readonly TokenAssignment[],
  report: ReportProblem,
): Replication | undefined {
  const simple = strategy === 'SimpleStrategy'
  if (!simple && !isPlainObject(input)) {
    report(
      'replication',
      `${excerpt(input)} is not valid; expected a factor per datacenter, such as {"dc1": 3}`,
    )
    return undefined
  }
  const options = isPlainObject(input) ? input : { replication_factor: input }
  const optionPath = (option: string): string =>
    option === '' || !isPlainObject(input) ? 'replication' : `replication.${option}`
  const dcs = [...new Set(nodes.map(({ dc }) => dc))]
  if (!simple && nodes.length > 0)
    for (const dc of Object.keys(options))
      // A factor of 0 may be left over from a datacenter that was retired.
      if (!dcs.includes(dc) && dc !== 'replication_factor' && parseFactor(options[dc])?.all !== 0)
        report(optionPath(dc), `no node is in ${dc}${formatSuggestion(dc, dcs)}`)
  const result = parseReplication(strategy, options)
  if (result.kind === 'replication') return result.replication
  for (const { option, says: message } of result.problems) report(optionPath(option), message)
  return undefined
}

function reportUnknownKeys(
  input: PlainObject,
  validNames: readonly string[],
  prefix: string,
  report: ReportProblem,
): void {
  for (const key of Object.keys(input))
    if (!validNames.includes(key))
      report(`${prefix}${key}`, `unknown key${formatSuggestion(key, validNames)}`)
}

function formatSuggestion(input: string, validNames: readonly string[]): string {
  const suggestion = findClosestName(input, validNames)
  if (suggestion !== undefined) return `, did you mean ${suggestion}?`
  return `; expected one of ${validNames.slice(0, 8).join(', ')}`
}

/** The first 60 characters of a value as JSON, for messages. */
function excerpt(value: unknown): string {
  const text = value === undefined ? 'nothing' : JSON.stringify(value)
  return text.length > 60 ? `${truncateText(text, 57)}...` : text
}

function isPlainObject(value: unknown): value is PlainObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isList(value: unknown): value is readonly unknown[] {
  return Array.isArray(value)
}
