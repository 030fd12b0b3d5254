/**
 * Counts the requests between nodes and the disk syncs that busy clients cause, in virtual time.
 * The tests and the benchmark share it.
 */
import { assert } from '../../../../src/base/assert.ts'
import { Random } from '../../../../src/base/random.ts'
import {
  applyChanges,
  bootstrapRing,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'
import { NO_LOSS, RandomConditions } from './data-cluster/conditions.ts'
import { DataCluster } from './data-cluster/data-cluster.ts'

const CLIENTS = 128
const COORDINATORS = 2
const REQUESTS_PER_CLIENT = 10

export interface CountedCluster {
  /** The nodes in the ring. The keyspace has three replicas. */
  readonly nodes: number
  /** Whether one more node is joining. */
  readonly isJoining?: boolean
}

/** Per 100 operations of clients. */
export interface RequestCounts {
  readonly requests: number
  readonly syncs: number
}

/**
 * Runs clients that each send one QUORUM request after another. Every message takes 0.2 to 0.6 ms,
 * and so does every client between a response and its next request.
 */
export async function countRequests(
  { nodes, isJoining = false }: CountedCluster,
  operation: 'write' | 'read',
): Promise<RequestCounts> {
  const stable = withKeyspace(
    bootstrapRing(...Array.from({ length: nodes }, (_, i) => `n${i + 1}`)),
  )
  const who = createJoiningNode(`n${nodes + 1}`, 8, stable.record.features)
  const ring = isJoining ? applyChanges(stable, [{ kind: 'join', who }]) : stable
  const conditions = new RandomConditions(1, { ...NO_LOSS, maxEngineDelay: 0.5 })
  const cluster = new DataCluster(ring, conditions)
  const random = Random.from(1)
  const drawDelay = (): number => random.between(0.2, 0.6)
  cluster.network.getDelay = drawDelay
  const runClient = async (client: number): Promise<void> => {
    for (let i = 0; i < REQUESTS_PER_CLIENT; i++) {
      await new Promise<void>((resolve) => void cluster.time.after(drawDelay(), resolve))
      const result = await cluster.clients.start({
        key: `row ${client} ${i}`,
        value: operation === 'write' ? 'value' : undefined,
        via: `n${(client % COORDINATORS) + 1}`,
      })
      assert(result.kind === 'ended' && result.outcome.kind !== 'failed', 'every request succeeds')
    }
  }
  const clients = Promise.all(Array.from({ length: CLIENTS }, (_, client) => runClient(client)))
  await Promise.all([clients, cluster.advance(10_000)])
  const hundreds = (CLIENTS * REQUESTS_PER_CLIENT) / 100
  return {
    requests: cluster.network.calls.length / hundreds,
    syncs: conditions.syncCount / hundreds,
  }
}
