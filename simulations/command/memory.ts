/**
 * Estimates a simulation's memory use, so that a run that cannot fit is rejected up front. Nodes
 * that start as a formed cluster share one member table. Once a member joins or changes its state,
 * every node has its own entry for it, in memory and on its virtual disk.
 */
import { freemem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { formatList } from '../../src/base/format-list.js'
import type { ProtocolVariant } from '../protocols/configurations.js'
import { getExpectedUpdates } from '../scenarios/measures/announce.js'
import { membershipProtocols } from '../protocols/catalogue.js'
import { EPIDEMIC_MODES } from '../protocols/epidemic.js'
import { getClusterSize, type Scenario } from '../engine/scenario.js'
import { MAX_NODES } from '../scenarios/built-in/named.js'

/** Fitted to the peak process size of `convergence`, `detection` and `bootstrap`. */
const PROCESS_BYTES = 150e6
const NODE_BYTES = 120_000
/** A node of a textbook protocol has no member table. */
const TEXTBOOK_NODE_BYTES = 17_000
/** The following are per pair of nodes. */
const SHARED_ENTRY_BYTES = 1
const CHANGED_ENTRY_BYTES = 2500
const PRIVATE_ENTRY_BYTES = 4000
/** A guess at the member list of a custom protocol, whose state is unknown. */
const CUSTOM_ENTRY_BYTES = 50

/** The fraction of memory that is on the heap, which Node.js limits. */
const HEAP_FRACTION = 0.6

type Cluster = Pick<Scenario, 'nodes' | 'settled' | 'steps'>
type Protocols = readonly Pick<ProtocolVariant, 'implementation'>[]

/** Returns the peak bytes of one run with the most demanding of the protocols. */
export function estimateMemory(cluster: Cluster, protocols: Protocols): number {
  return createMemoryModel(cluster, protocols)(getClusterSize(cluster))
}

/** If a run cannot fit, returns a message with the estimate, the limit and a size that fits. */
export function findMemoryProblem(
  cluster: Cluster,
  protocols: Protocols,
  limit = getMemoryLimit(),
): string | undefined {
  const nodes = getClusterSize(cluster)
  if (nodes > MAX_NODES && !areTextbookProtocols(protocols))
    return `${nodes} nodes are too many: only ${formatList(EPIDEMIC_MODES)} can have more than ${MAX_NODES}.`
  const computeBytes = createMemoryModel(cluster, protocols)
  const needed = computeBytes(nodes)
  if (needed <= limit) return undefined
  let fits = nodes
  while (fits > 1 && computeBytes(fits) > limit) fits--
  return (
    `${nodes} nodes need about ${formatGigabytes(needed)} of memory, but only ` +
    `${formatGigabytes(limit)} is available: at most ${fits} nodes fit. Use fewer nodes, a ` +
    'larger machine, or a larger heap (NODE_OPTIONS=--max-old-space-size=MEGABYTES).'
  )
}

/** The number of runs of this size that fit into memory at once; at least 1. */
export function maxConcurrentRuns(bytesPerRun: number, free = getFreeMemory()): number {
  return Math.max(1, Math.floor(free / bytesPerRun))
}

/** Returns the peak bytes as a function of the cluster's size. */
function createMemoryModel(cluster: Cluster, protocols: Protocols): (nodes: number) => number {
  if (areTextbookProtocols(protocols)) return (nodes) => PROCESS_BYTES + nodes * TEXTBOOK_NODE_BYTES
  const bytesPerPair = estimateBytesPerPair(cluster, protocols)
  return (nodes) => PROCESS_BYTES + nodes * NODE_BYTES + nodes * nodes * bytesPerPair
}

/** An empty list stands for the agent's code. */
function areTextbookProtocols(protocols: Protocols): boolean {
  const isTextbook = ({ implementation: source }: Protocols[number]): boolean =>
    source !== undefined &&
    'builtIn' in source &&
    EPIDEMIC_MODES.some((mode) => mode === source.builtIn)
  return protocols.length > 0 && protocols.every(isTextbook)
}

function estimateBytesPerPair(cluster: Cluster, protocols: Protocols): number {
  const sources = protocols.flatMap(({ implementation }) => implementation ?? [])
  // The nodes of the reference membership protocols share nothing.
  const hasPrivateTables = sources.some(
    (source) =>
      'builtIn' in source && membershipProtocols.some(({ name }) => name === source.builtIn),
  )
  if (cluster.settled !== true || hasPrivateTables) return PRIVATE_ENTRY_BYTES
  const { nodes } = cluster
  const preloaded = nodes.filter(({ startAt }) => startAt === 0).length / nodes.length
  const shared =
    SHARED_ENTRY_BYTES +
    CHANGED_ENTRY_BYTES * computeChangedFraction(cluster) +
    (sources.some((source) => !('builtIn' in source)) ? CUSTOM_ENTRY_BYTES : 0)
  const preloadedPairs = preloaded * preloaded
  return preloadedPairs * shared + (1 - preloadedPairs) * PRIVATE_ENTRY_BYTES
}

/** The fraction of all table entries whose state the scenario's faults change. */
function computeChangedFraction({ nodes, steps }: Cluster): number {
  const stopped = new Set<string>()
  let separated = 0
  for (const { fault } of steps) {
    const updates = getExpectedUpdates(fault)
    if (updates?.kind === 'fall' || updates?.kind === 'departure')
      for (const name of updates.nodes) stopped.add(name)
    if (fault.kind !== 'partition') continue
    const side = (fault.sides[0]?.length ?? 0) / nodes.length
    separated = Math.max(separated, 2 * side * (1 - side))
  }
  return Math.max(stopped.size / nodes.length, separated)
}

/** The smaller of the free memory and what the heap limit allows. */
function getMemoryLimit(): number {
  return Math.min(getFreeMemory(), getHeapStatistics().heap_size_limit / HEAP_FRACTION)
}

/** Includes what this process already uses, and respects the limit of a container. */
function getFreeMemory(): number {
  return Math.min(freemem() + process.memoryUsage().rss, process.constrainedMemory() || Infinity)
}

function formatGigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`
}
