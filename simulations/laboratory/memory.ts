/**
 * Estimates the memory that a simulation needs, and refuses one that does not fit before it starts.
 * Settled nodes, which know each other from the beginning, share one member table. Nodes that join later
 * have a row of their own for every other node, with its evidence, in memory and on their virtual disks.
 */
import { freemem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import type { ProtocolVariant } from '../configurations.js'
import type { Scenario } from '../scenario.js'
import { usageError } from '../../src/cli/failure.js'

/**
 * Bytes, fitted to the largest size of the process in these runs: `detection` with 300 and 1,500 nodes, a
 * crash among 10,000, `bootstrap` with 100 and 220.
 */
const PROCESS_BYTES = 110e6
const NODE_BYTES = 120_000
const SHARED_ROW_BYTES = 12
const MET_ROW_BYTES = 4000

/** The share of the memory that is in the heap, which Node limits; the rest is in typed arrays. */
const HEAP_SHARE = 0.6

type Cluster = Pick<Scenario, 'nodes' | 'settled'>

/** The cluster as it counts for memory: the nodes of the protocols of other authors share no table. */
export function largestOf(cluster: Cluster, protocols: readonly ProtocolVariant[]): Cluster {
  const sharesNone = protocols.some(({ own }) => own !== undefined && 'builtIn' in own)
  return sharesNone ? { nodes: cluster.nodes, settled: false } : cluster
}

/** @throws {CommandFailure} naming what is needed, the limit, and how many nodes fit */
export function refuseTooLarge(cluster: Cluster, limit = memoryLimit()): void {
  const nodes = cluster.nodes.length
  const share = settledShare(cluster)
  const needed = memoryFor(nodes, share)
  if (needed <= limit) return
  const fits = largestWithin(limit, share)
  throw usageError(
    `${nodes} nodes need about ${gigabytes(needed)} of memory, but only ` +
      `${gigabytes(limit)} is available: at most ${fits} nodes fit. Use fewer nodes, a ` +
      'larger machine, or a larger heap (NODE_OPTIONS=--max-old-space-size=MEGABYTES).',
  )
}

/** How many simulations of a cluster the machine can hold side by side; one at least, which `refuseTooLarge` checks. */
export function fitSideBySide(cluster: Cluster, free = freeMemory()): number {
  return Math.max(1, Math.floor(free / memoryFor(cluster.nodes.length, settledShare(cluster))))
}

/** @param share of the nodes that are settled, 0..1 */
function memoryFor(nodes: number, share: number): number {
  const known = nodes * share
  const shared = known * known
  const met = nodes * nodes - shared
  return PROCESS_BYTES + nodes * NODE_BYTES + shared * SHARED_ROW_BYTES + met * MET_ROW_BYTES
}

function settledShare({ nodes, settled }: Cluster): number {
  return settled === true ? nodes.filter(({ startAt }) => startAt === 0).length / nodes.length : 0
}

/** The memory that the process can have: what the machine has free, and what the limit of the heap allows. */
function memoryLimit(): number {
  return Math.min(freeMemory(), getHeapStatistics().heap_size_limit / HEAP_SHARE)
}

function freeMemory(): number {
  return freemem() + process.memoryUsage().rss
}

function largestWithin(limit: number, share: number): number {
  let [fits, tooMany] = [1, 1_000_000]
  while (tooMany - fits > 1) {
    const middle = Math.floor((fits + tooMany) / 2)
    if (memoryFor(middle, share) <= limit) fits = middle
    else tooMany = middle
  }
  return fits
}

function gigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`
}
