/**
 * Node metadata about external stores, which run as a separate process next to their agent.
 * Publishes whether the local store is connected, whether it is up to date, and for which epoch it
 * has handed over the rows that it no longer owns. Also reads the entries of other nodes.
 */
import type { HostId } from '../../gossip/identity.js'
import { CURRENT_FACT, currentFactBytes } from '../../cluster/reports/current-fact.js'
import { NodeSight } from '../node-sight.js'
import type { NodeCommand, NodeEvent } from '../../cluster/node.js'
import { CLEANED_FACT, factBytes, readFact } from './cleaned-fact.js'
import type { RepairPiece } from './piece.js'
import { StoreReplica, type StoreReplicaParts } from './store-replica.js'

/** A cluster view in which a node counts as down while its external store is not connected. */
export class StoreSight extends NodeSight {
  /** The session ID of each connected store, by node (see `STORE_FACT`); bounded by the members. */
  lives: ReadonlyMap<HostId, number> = new Map<HostId, number>()

  override get trusted(): boolean {
    return super.trusted && this.lives.has(this.self)
  }

  override isPresent(hostId: HostId): boolean {
    return super.isPresent(hostId) && this.lives.has(hostId)
  }
}

interface ExternalStoreParts extends Pick<StoreReplicaParts, 'wall' | 'after'> {
  readonly sight: StoreSight
  readonly command: (command: NodeCommand) => void
  /** Returns all ranges that this node owns, divided into repair segments. */
  readonly pieces: () => readonly RepairPiece[]
  /** Called when a node's store has reconnected and may be missing writes. */
  readonly returned: (hostId: HostId) => void
}

export class ExternalStore {
  readonly replica: StoreReplica
  private readonly parts: ExternalStoreParts
  private generation = 0
  private isCurrent = false

  constructor(parts: ExternalStoreParts) {
    this.parts = parts
    this.replica = new StoreReplica({
      ...parts,
      lived: (life) => this.begin(life),
      compared: () => this.tellCurrent(),
      cleaned: (epoch) => this.publish(CLEANED_FACT, factBytes(epoch)),
    })
  }

  hear(event: NodeEvent): void {
    switch (event.kind) {
      case 'gossip.started':
      case 'self.reborn':
        this.generation = event.self.generation
        this.isCurrent = false
        break
      case 'member.up':
      case 'member.down':
        this.look()
        break
      case 'member.facts':
        if (event.keys.includes(STORE_FACT)) this.look()
        break
      default:
    }
  }

  /**
   * The store has reconnected or disconnected, so withdraw the metadata of its previous session.
   */
  private begin(life: number): void {
    this.isCurrent = false
    for (const key of [CLEANED_FACT, CURRENT_FACT]) this.publish(key, null)
    this.publish(STORE_FACT, life === 0 ? null : factBytes(life))
    this.look()
  }

  private look(): void {
    const { sight, returned } = this.parts
    const before = sight.lives
    sight.lives = new Map(
      [...sight.said(STORE_FACT)].map(([hostId, fact]) => [hostId, readFact(fact)]),
    )
    for (const [hostId, life] of sight.lives) if (life !== before.get(hostId)) returned(hostId)
  }

  private tellCurrent(): void {
    const pieces = this.parts.pieces()
    if (this.isCurrent || pieces.length === 0 || !this.replica.isCurrent(pieces)) return
    this.isCurrent = true
    this.publish(CURRENT_FACT, currentFactBytes(this.generation))
  }

  private publish(key: string, value: Uint8Array | null): void {
    this.parts.command({ kind: 'publish', key, value })
  }
}

/**
 * Published while a node's external store is connected and takes part in repair. The value is the
 * store's session ID, which changes with every reconnection, because the store may have missed
 * writes in between.
 */
export const STORE_FACT = 'ownStore'
