/** A store's client of its own agent. It never fails over, because each store follows one agent. */
import { parseAgentUrl } from '../client/address.ts'
import { AgentPool } from '../client/agent-pool.ts'
import { AgentRequests } from '../client/agent-requests.ts'
import { Client } from '../client/client.ts'
import { followEventStream } from '../client/follow.ts'
import { readUserToken } from '../client/user-token.ts'
import * as v from 'valibot'
import type { AgentLink, WatchedRecord } from './agent-link.ts'

const MIB = 1024 * 1024

const RingRecord = v.object({
  generation: v.optional(v.number(), 0),
  banned: v.optional(v.array(v.object({ hostId: v.string() })), []),
})

export class FollowedAgent implements AgentLink {
  /** For the requests that `Client` sends only to its first agent. */
  readonly client: Client
  readonly url: string
  private readonly pool: AgentPool
  private readonly requests: AgentRequests

  /** @throws {TypeError} if the address is invalid */
  constructor(address: string, token: string | undefined) {
    this.client = new Client({ agents: address, token })
    this.url = parseAgentUrl(address) ?? address
    this.pool = new AgentPool({
      urls: [this.url],
      token: () => token ?? readUserToken(process.env),
    })
    this.requests = new AgentRequests(this.pool, undefined)
  }

  async fetchHostId(): Promise<string> {
    return (await this.client.info()).hostId
  }

  fetchCluster(): ReturnType<AgentLink['fetchCluster']> {
    return this.requests.callFirst('GET /v1/cluster', {})
  }

  fetchRanges(keyspace: string): ReturnType<AgentLink['fetchRanges']> {
    return this.requests.callFirst('GET /v1/ranges', { keyspace })
  }

  async fetchStreamThroughput(): Promise<number> {
    const { settings } = await this.requests.callFirst('GET /v1/settings', {})
    return Number(settings.find(({ name }) => name === 'copyRate')?.value ?? 0) * MIB
  }

  async *watchRecords(signal: AbortSignal): AsyncGenerator<WatchedRecord> {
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
