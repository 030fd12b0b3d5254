/**
 * Checks that a node persists its generation before sending under it, so that a host ID never
 * reuses a generation.
 */
import { Reader } from '../../src/base/wire/bytes.ts'
import { GOSSIP_STORAGE_KEYS } from '../../src/gossip/table/persisted-state.ts'
import type { HostId, Identity } from '../../src/gossip/identity.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { SentMessage } from '../engine/network.ts'
import type { Check, HostStep } from './check.ts'
import type { CheckContext } from './check-context.ts'

interface StoredGeneration {
  readonly bytes: Uint8Array
  readonly generation: number
}

export class GenerationDurabilityCheck implements Check {
  readonly name = 'promises'
  private readonly context: CheckContext
  /** The generation on each disk when last read, by host index; bounded by the hosts. */
  private readonly stored: StoredGeneration[] = []
  /**
   * The last generation that each host ID used, and the start count at the time; bounded by the
   * host IDs.
   */
  private readonly usedGenerations = new Map<
    HostId,
    { readonly startCount: number; readonly generation: number }
  >()

  /** The last stored identity of each host, by its index; bounded by the hosts. */
  private readonly storedIdentities: Identity[] = []

  constructor(context: CheckContext) {
    this.context = context
  }

  onSend({ from }: SentMessage): void {
    const identity = from.node?.table.identity(SELF)
    if (identity === undefined) return
    const stored = this.readStoredGeneration(from)
    if (stored < identity.generation) {
      this.context.report(from, `sends as generation ${identity.generation}, stored is ${stored}`)
    }
  }

  onStart({ host, node }: HostStep): void {
    const { hostId, generation } = node.table.identity(SELF)
    const before = this.usedGenerations.get(hostId)
    if (
      before !== undefined &&
      before.startCount !== host.startCount &&
      generation <= before.generation
    ) {
      this.context.report(host, `uses generation ${generation} again, after ${before.generation}`)
    }
  }

  onStep({ host, node }: HostStep): void {
    const identity = node.table.identity(SELF)
    if (identity === this.storedIdentities[host.index]) return
    const { hostId, generation } = identity
    const before = this.usedGenerations.get(hostId)
    if (before?.generation === generation && before.startCount === host.startCount) return
    if (this.readStoredGeneration(host) < generation) return
    this.storedIdentities[host.index] = identity
    this.usedGenerations.set(hostId, { startCount: host.startCount, generation })
  }

  private readStoredGeneration(host: VirtualHost): number {
    const bytes = host.disk.get(GOSSIP_STORAGE_KEYS.generation)
    if (bytes === undefined) return 0
    const last = this.stored[host.index]
    if (last?.bytes === bytes) return last.generation
    const generation = new Reader(bytes).varint()
    this.stored[host.index] = { bytes, generation }
    return generation
  }
}
