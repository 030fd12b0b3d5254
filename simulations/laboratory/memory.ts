/**
 * Estimates a simulation's memory use, and rejects it up front if it does not fit. Nodes that start
 * as a formed cluster share one member table. A node that joins later has its own entry for every
 * other node, in memory and on its virtual disk.
 */
import { freemem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import type { ProtocolVariant } from '../configurations.js'
import type { Scenario } from '../scenario.js'
import { usageError } from '../../src/cli/failure.js'

/**
 * Fitted to the peak process size of these runs: `detection` with 300 and 1,500 nodes, a crash
 * among 10,000, and `bootstrap` with 100 and 220.
 */
const PROCESS_BYTES = 110e6
const NODE_BYTES = 120_000
const SHARED_ROW_BYTES = 12
const PRIVATE_ROW_BYTES = 4000

/**
 * The fraction of memory that is on the heap, which Node.js limits; the rest is in typed arrays.
 */
const HEAP_SHARE = 0.6

type Cluster = Pick<Scenario, 'nodes' | 'settled'>

/**
 * Returns the cluster to use for the estimate. Nodes of the built-in third-party protocols share no
 * table.
 */
export function getWorstCaseCluster(
  cluster: Cluster,
  protocols: readonly ProtocolVariant[],
): Cluster {
  const sharesNone = protocols.some(({ own }) => own !== undefined && 'builtIn' in own)
  return sharesNone ? { nodes: cluster.nodes, settled: false } : cluster
}

/** @throws {CommandFailure} stating the required memory, the limit, and how many nodes fit */
export function assertFitsInMemory(cluster: Cluster, limit = memoryLimit()): void {
  const nodes = cluster.nodes.length
  const share = preloadedFraction(cluster)
  const needed = estimateMemory(nodes, share)
  if (needed <= limit) return
  const fits = maxNodesWithin(limit, share)
  throw usageError(
    `${nodes} nodes need about ${formatGigabytes(needed)} of memory, but only ` +
      `${formatGigabytes(limit)} is available: at most ${fits} nodes fit. Use fewer nodes, a ` +
      'larger machine, or a larger heap (NODE_OPTIONS=--max-old-space-size=MEGABYTES).',
  )
}

/**
 * The number of simulations of a cluster that fit into memory at once. At least 1, which
 * `assertFitsInMemory` verifies.
 */
export function maxConcurrentRuns(cluster: Cluster, free = freeMemory()): number {
  return Math.max(
    1,
    Math.floor(free / estimateMemory(cluster.nodes.length, preloadedFraction(cluster))),
  )
}

/** @param share the fraction of nodes that start as a formed cluster, 0..1 */
function estimateMemory(nodes: number, share: number): number {
  const known = nodes * share
  const shared = known * known
  const unshared = nodes * nodes - shared
  return (
    PROCESS_BYTES + nodes * NODE_BYTES + shared * SHARED_ROW_BYTES + unshared * PRIVATE_ROW_BYTES
  )
}

function preloadedFraction({ nodes, settled }: Cluster): number {
  return settled === true ? nodes.filter(({ startAt }) => startAt === 0).length / nodes.length : 0
}

/** The smaller of the free memory and what the heap limit allows. */
function memoryLimit(): number {
  return Math.min(freeMemory(), getHeapStatistics().heap_size_limit / HEAP_SHARE)
}

function freeMemory(): number {
  return freemem() + process.memoryUsage().rss
}

function maxNodesWithin(limit: number, share: number): number {
  let [fits, tooMany] = [1, 1_000_000]
  while (tooMany - fits > 1) {
    const middle = Math.floor((fits + tooMany) / 2)
    if (estimateMemory(middle, share) <= limit) fits = middle
    else tooMany = middle
  }
  return fits
}

function formatGigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`
}
