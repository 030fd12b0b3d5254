/** What a store needs of its agent. `FollowedAgent` provides it over HTTP. */
import { getOrCompute } from '../base/collections/cache.ts'
import type { Client, DataPlaneTask, StoreProbe } from '../client/client.ts'
import type { DeepReadonly } from '../client/api/response-types.ts'
import type { AgentRing } from './ring-binding.ts'
import { StoreRoutes, type ServedRanges } from './routing.ts'

/** The fields of a ring record that a store acts on. */
export interface WatchedRecord {
  readonly generation: number
  readonly banned: readonly { readonly hostId: string }[]
}

export type AgentTask = DeepReadonly<DataPlaneTask>

interface AgentKeyspace {
  readonly name: string
  readonly label?: string | undefined
  /** A keyspace with the same routes. */
  readonly servedLike?: string | undefined
}

export interface AgentLink {
  readonly client: Pick<
    Client,
    | 'copied'
    | 'dropped'
    | 'compared'
    | 'reportStoreEpoch'
    | 'reportStoreProgress'
    | 'answerStoreProbe'
  > & {
    dataPlaneTasks(...options: Parameters<Client['dataPlaneTasks']>): AsyncIterable<AgentTask>
    storeProbes(...options: Parameters<Client['storeProbes']>): AsyncIterable<StoreProbe>
  }
  fetchHostId(): Promise<string>
  fetchCluster(): Promise<AgentRing & { readonly keyspaces: readonly AgentKeyspace[] }>
  fetchRanges(keyspace: string): Promise<ServedRanges & { readonly epoch: number | null }>
  /** Returns `streamThroughput` in bytes per second, or 0 for no limit. */
  fetchStreamThroughput(): Promise<number>
  /** Yields once for the current ring record, and once for each later one. */
  watchRecords(signal: AbortSignal): AsyncIterable<WatchedRecord>
}

/**
 * Returns the routes of all keyspaces, and fetches equal ones once. It starts again if the epoch
 * changes between two responses.
 * @param checkRing rejects if the store must not follow this ring
 */
export async function fetchRoutes(
  agent: Pick<AgentLink, 'fetchCluster' | 'fetchRanges'>,
  checkRing: (ring: AgentRing) => Promise<void>,
): Promise<StoreRoutes> {
  const cluster = await agent.fetchCluster()
  await checkRing(cluster)
  const requests = new Map<string, ReturnType<AgentLink['fetchRanges']>>()
  const responses = await Promise.all(
    cluster.keyspaces.map(async ({ name, label, servedLike = name }) => {
      const ranges = await getOrCompute(requests, servedLike, () => agent.fetchRanges(servedLike))
      return [name, servedLike === name ? ranges : { ...ranges, label: label ?? null }] as const
    }),
  )
  const epochs = responses.map(([, each]) => each.epoch)
  // Which routes are equal is known only for the epoch of the cluster's report.
  if (requests.size < responses.length) epochs.push(cluster.epoch)
  const [epoch = cluster.epoch, other] = new Set(epochs)
  if (other !== undefined) return fetchRoutes(agent, checkRing)
  return new StoreRoutes(epoch ?? 0, new Map(responses))
}
