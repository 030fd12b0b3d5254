/** What a store needs of its agent. `FollowedAgent` provides it over HTTP. */
import type { Client, DataPlaneTask, StoreProbe } from '../client/client.js'
import type { DeepReadonly } from '../client/response-types.js'
import type { AgentRing } from './ring-binding.js'
import { StoreRoutes, type ServedRanges } from './routing.js'

/** The fields of a ring record that a store acts on. */
export interface WatchedRecord {
  readonly generation: number
  readonly banned: readonly { readonly hostId: string }[]
}

export type AgentTask = DeepReadonly<DataPlaneTask>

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
  fetchCluster(): Promise<AgentRing & { readonly keyspaces: readonly { readonly name: string }[] }>
  fetchRanges(keyspace: string): Promise<ServedRanges & { readonly epoch: number | null }>
  /** Returns `streamThroughput` in bytes per second, or 0 for no limit. */
  fetchStreamThroughput(): Promise<number>
  /** Yields once for the current ring record, and once for each later one. */
  watchRecords(signal: AbortSignal): AsyncIterable<WatchedRecord>
}

/**
 * Returns the routes of all keyspaces. It starts again if the epoch changes between two.
 * @param checkRing rejects if the store must not follow this ring
 */
export async function fetchRoutes(
  agent: AgentLink,
  checkRing: (ring: AgentRing) => Promise<void>,
): Promise<StoreRoutes> {
  const cluster = await agent.fetchCluster()
  await checkRing(cluster)
  const responses = await Promise.all(
    cluster.keyspaces.map(async ({ name }) => [name, await agent.fetchRanges(name)] as const),
  )
  const [epoch = cluster.epoch, other] = new Set(responses.map(([, each]) => each.epoch))
  if (other !== undefined) return fetchRoutes(agent, checkRing)
  return new StoreRoutes(epoch ?? 0, new Map(responses))
}
