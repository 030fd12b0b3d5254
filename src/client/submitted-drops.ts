/**
 * The drops of keyspaces that one client has submitted. Until such a drop has ended, the old
 * keyspace still exists and accepts rows, which then vanish with it.
 */
import * as v from 'valibot'
import type { AgentRequests } from './agent-requests.js'
import { acceptedSchema } from './change-schemas.js'
import { ClientError } from './client-error.js'

/** How long gossip may take to bring a drop to another agent than the one that accepted it. */
const GOSSIP_DELAY_MS = 5000
/** A client that never ensures its keyspaces again would otherwise remember every drop. */
const MAX_DROPS = 1000

interface SubmittedDrop {
  readonly keyspace: string
  /** Undefined until an agent has responded to the submission. */
  accepted?: { readonly ids: readonly string[]; readonly at: number }
}

export class SubmittedDrops {
  private readonly requests: AgentRequests
  /** Oldest first. Bounded by `MAX_DROPS`. */
  private readonly drops = new Set<SubmittedDrop>()

  constructor(requests: AgentRequests) {
    this.requests = requests
  }

  /** Remembers a drop from the moment it is sent, and returns the agent's response. */
  async track<Response>(keyspace: string, submission: Promise<Response>): Promise<Response> {
    const drop: SubmittedDrop = { keyspace }
    const [oldest = drop] = this.drops.add(drop)
    if (this.drops.size > MAX_DROPS) this.drops.delete(oldest)
    let ids: readonly string[] = []
    try {
      const response = await submission
      if (v.is(acceptedSchema, response)) ids = response.ids ?? []
      return response
    } finally {
      drop.accepted = { ids, at: performance.now() }
    }
  }

  list(keyspace: string): readonly SubmittedDrop[] {
    return [...this.drops].filter((drop) => drop.keyspace === keyspace)
  }

  /**
   * Asks whether a drop has ended, however it did, and forgets it if so.
   * @returns the epoch of its end, 0 if that is unknown, or undefined if the drop is pending
   */
  async findEndEpoch(drop: SubmittedDrop): Promise<number | undefined> {
    if (drop.accepted === undefined) return undefined
    let epoch = 0
    for (const id of drop.accepted.ids) {
      const change = await this.findChange(id)
      // An agent knows neither a very recent change, nor one that ended long ago.
      const isPending =
        change === undefined
          ? performance.now() < drop.accepted.at + GOSSIP_DELAY_MS
          : change.state === 'waiting' || change.state === 'running'
      if (isPending) return undefined
      epoch = Math.max(epoch, change?.epoch ?? 0)
    }
    this.drops.delete(drop)
    return epoch
  }

  private async findChange(id: string) {
    try {
      return await this.requests.callAny('GET /v1/changes/:id', { id })
    } catch (error) {
      if (error instanceof ClientError && error.status === 404) return undefined
      throw error
    }
  }
}
