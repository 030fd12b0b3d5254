/** A simulated agent as users run it: with the built-in store, and without faults. */
import type { HostStart } from '../../../simulations/engine/world.ts'
import {
  DataAgent,
  type DataAgentOptions,
} from '../../../simulations/swarm/ring/simulated-parts/data-agent.ts'
import { RowStore } from '../../../simulations/swarm/ring/simulated-parts/row-store.ts'
import type { VirtualPromises } from '../../../simulations/swarm/ring/simulated-parts/virtual-promises.ts'
import type { Change, Entry, Span } from '../../../src/base/storage.ts'
import { WATERMARK_KEYS_SPAN } from '../../../src/features/kv/core/store/repair-watermarks.ts'

/** A disk that counts how often its rows are scanned and written. */
export class FleetDisk extends RowStore {
  scans = 0
  syncs = 0

  override write(changes: readonly Change[]): number {
    this.syncs++
    return super.write(changes)
  }

  override scan(span: Span): Entry[] {
    if (span !== WATERMARK_KEYS_SPAN) this.scans++
    return super.scan(span)
  }
}

const ignore = (): void => undefined

/** The ring swarm's faults and observers, all switched off. */
const FAULT_FREE = {
  latency: () => 0,
  engine: { bare: true },
  repairInterval: undefined,
  repairTimes: undefined,
  externalStore: undefined,
  isRepairHeld: () => false,
  isDataLinkBlocked: () => false,
  count: ignore,
  onLostRowsRepaired: ignore,
  onStaleDisk: ignore,
  onRowsMissing: ignore,
  onWatermarkRaised: ignore,
  onPrematureFailure: ignore,
  onScanned: ignore,
  onChunkStreamed: ignore,
  onRangeCleaned: ignore,
  onSend: ignore,
} satisfies Partial<DataAgentOptions>

export class FleetAgent extends DataAgent {
  constructor(start: HostStart, rows: FleetDisk, promises: VirtualPromises) {
    super(start, { ...FAULT_FREE, promises, rows, random: start.state.random.fork('data') })
  }
}
