/**
 * Binds a store to one ring. Under another, cleanup would hand its rows over to a keyspace that
 * happens to have the same label. An earlier epoch of its own ring may assign them to nodes that no
 * longer have them.
 */
import { ClientError } from '../client/client-error.ts'
import type { LocalRows } from './local-rows.ts'

export const FOREIGN_RING_CODE = 'store.foreign'
export const AGENT_BEHIND_CODE = 'store.ahead'
/** An epoch is stored as a version, so a later one must sort later. */
const EPOCH_DIGITS = 20

/** The ring of an agent, as `GET /v1/cluster` reports it. */
export interface AgentRing {
  /** Null while the agent has no ring. */
  readonly clusterId: string | null
  /** The number of recoveries. Each gives the ring a new ID. */
  readonly generation: number
  readonly epoch: number | null
}

export class RingBinding {
  /** The highest epoch that the store has followed, while its agent is at an earlier one. */
  aheadAt: number | undefined
  private readonly local: LocalRows
  private readonly fetchHostId: () => Promise<string>
  private checkedClusterId = ''
  /** The highest epoch of that ring that the store has followed. */
  private highestEpoch = 0
  private saved = { clusterId: '', hostId: '', epoch: 0 }
  private rejection: ClientError | undefined

  constructor(local: LocalRows, fetchHostId: () => Promise<string>) {
    this.local = local
    this.fetchHostId = fetchHostId
  }

  /**
   * @throws {ClientError} `store.foreign` if the storage belongs to another ring. Every later check
   *   then fails too, because tasks of the other ring may still be running
   * @throws {ClientError} `store.ahead` until the agent has reached the store's highest epoch
   */
  async check({ clusterId, generation, epoch }: AgentRing): Promise<void> {
    if (this.rejection !== undefined) throw this.rejection
    if (clusterId === null || epoch === null) return
    if (clusterId !== this.checkedClusterId) await this.enterRing(clusterId, generation)
    this.aheadAt = epoch < this.highestEpoch ? this.highestEpoch : undefined
    if (this.aheadAt !== undefined) throw createBehindError(epoch, this.highestEpoch)
    this.highestEpoch = epoch
  }

  /** Lets the next check decide again. */
  reset(): void {
    this.rejection = undefined
  }

  /**
   * Durably adopts the ring and epoch that were checked last. The agent must have accepted the store's ID
   * first, so that a store that is started beside the wrong agent is not bound by that mistake.
   */
  async save(hostId: string): Promise<void> {
    const { checkedClusterId: clusterId, highestEpoch: epoch, saved } = this
    if (saved.hostId !== hostId) await this.local.add('hosts', hostId)
    if (saved.clusterId !== clusterId || saved.epoch !== epoch)
      await this.local.add('rings', clusterId, String(epoch).padStart(EPOCH_DIGITS, '0'))
    this.saved = { clusterId, hostId, epoch }
  }

  private async enterRing(clusterId: string, generation: number): Promise<void> {
    const own = await this.local.list('rings')
    if (own.size > 0 && !own.has(clusterId) && !(await this.isRecovered(generation))) {
      const keyspaces = await this.local.list('keyspaces')
      this.rejection = createRejection(clusterId, [...own.keys()], [...keyspaces.keys()])
      throw this.rejection
    }
    this.checkedClusterId = clusterId
    this.highestEpoch = Number(own.get(clusterId) ?? 0)
  }

  /** An agent keeps its host ID in a recovery, and loses it with its directory. */
  private async isRecovered(generation: number): Promise<boolean> {
    return generation > 0 && (await this.local.list('hosts')).has(await this.fetchHostId())
  }
}

function createBehindError(epoch: number, highestEpoch: number): ClientError {
  return new ClientError({
    code: AGENT_BEHIND_CODE,
    message:
      `The store has served epoch ${highestEpoch}, but the agent is at epoch ${epoch}. ` +
      'The store serves and deletes nothing until the agent has caught up.',
    next:
      'If the agents were restored from a backup, stop the stores before you change the ring or a keyspace: ' +
      'see "Keep the rows of external stores after a restore" in docs/recovery.md.',
  })
}

function createRejection(clusterId: string, own: string[], keyspaces: string[]): ClientError {
  return new ClientError({
    code: FOREIGN_RING_CODE,
    message:
      `The storage belongs to ring ${own.join(' or ')}, but the agent is in ring ${clusterId}. ` +
      `No row was deleted or sent. Keyspaces in the storage: ${keyspaces.join(', ') || 'none'}.`,
    next:
      'Start the agents with their former data directories. If those are lost, keep this storage, start the store with an empty one, ' +
      'and copy the rows: see "Keep the rows of external stores after a redeployment" in docs/recovery.md.',
  })
}
