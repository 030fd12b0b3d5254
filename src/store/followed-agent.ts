/** A store's client of its own agent. It never fails over, because each store follows one agent. */
import { parseAgentUrl } from '../client/address.js'
import { AgentPool } from '../client/agent-pool.js'
import { AgentRequests } from '../client/agent-requests.js'
import { Client } from '../client/client.js'
import { followEventStream } from '../client/follow.js'
import { readUserToken } from '../client/user-token.js'
import * as v from 'valibot'
import { StoreRoutes } from './routing.js'

const RingRecord = v.object({ generation: v.optional(v.number(), 0) })

export class FollowedAgent {
  /** For the requests that `Client` sends only to its first agent. */
  readonly client: Client
  private readonly pool: AgentPool
  private readonly requests: AgentRequests

  /** @throws {TypeError} if the address is invalid */
  constructor(address: string, token: string | undefined) {
    this.client = new Client({ agents: address, token })
    this.pool = new AgentPool({
      urls: [parseAgentUrl(address) ?? address],
      token: () => token ?? readUserToken(process.env),
      fetch: undefined,
    })
    this.requests = new AgentRequests(this.pool, undefined)
  }

  async fetchRoutes(keyspace: string): Promise<StoreRoutes> {
    return new StoreRoutes(await this.requests.callFirst('GET /v1/ranges', { keyspace }))
  }

  /** Yields once for the current ring record, and once for each later one. */
  async *watchRecords(signal: AbortSignal): AsyncGenerator<{ generation: number }> {
    const options = {
      path: '/v1/watch',
      signal,
      hasClusterWideIds: true,
      firstAgentOnly: true,
    } as const
    for await (const { data } of followEventStream(this.pool, options))
      yield v.parse(RingRecord, JSON.parse(data))
  }
}
