/**
 * Tells the checkers what the embedded data plane of a simulated agent does: from its events, its
 * RPCs and its marker of lost rows, and through `RowInstruments`.
 */
import type { FeatureState } from '../../../../src/agent/feature.ts'
import type { Rpc } from '../../../../src/base/rpc.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import type { ObsoleteRange } from '../../../../src/cluster/ring-event.ts'
import type { RowInstruments } from '../../../../src/features/kv/agent/data-plane-platform.ts'
import type { LossMarker } from '../../../../src/features/kv/agent/lost-rows.ts'
import type { EmbeddedDataPlane } from '../../../../src/features/kv/agent/rows-data-plane.ts'
import type { ClusterView } from '../../../../src/features/kv/core/cluster-view.ts'
import { REPAIR_METHOD } from '../../../../src/features/kv/core/repair/repair-service.ts'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import {
  VersionedStore,
  type Removal,
} from '../../../../src/features/kv/core/store/versioned-store.ts'
import type {
  WriteOrigin,
  WriteResult,
} from '../../../../src/features/kv/core/store/write-rules.ts'
import { StreamingRequest } from '../../../../src/features/kv/core/streaming/streaming-codec.ts'
import {
  STREAM_DIGESTS_METHOD,
  STREAM_ROWS_METHOD,
} from '../../../../src/features/kv/core/streaming/streaming-source.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import { isEvent } from '../../../../src/agent/events/events.ts'
import { rangeContains, type Range } from '../../../../src/ring/range.ts'
import type { RingCount } from '../ring-counts.ts'
import { ObservedDataPlane } from './observed-data-plane.ts'
import type { RowStore } from './row-store.ts'
import type { VirtualAgent } from './virtual-agent.ts'
import { HOLD_POLL_MS } from './virtual-row-disk.ts'

const COUNTER_POLL_MS = 1000

export interface RowObserverDeps {
  readonly rows: RowStore
  readonly count: (name: RingCount, amount?: number) => void
  /** Whether repair requests to other nodes must wait. */
  readonly isRepairHeld: () => boolean
  /** Called when the node declares that repair has restored the rows which it had lost. */
  readonly onLostRowsRepaired: () => void
  /** Called when repair reports that the node's disk is stale. */
  readonly onStaleDisk: () => void
  /** Called when repair reports that the node has lost rows of a segment. */
  readonly onRowsMissing: (keyspace: string, range: Range) => void
  /**
   * Called for each streamed chunk.
   * @param chunkId identifies the rows, their source and the range movement
   */
  readonly onChunkStreamed: (chunkId: string) => void
  /**
   * Called when rows of obsolete ranges are deleted.
   * @param record the ring record that justified the deletion
   */
  readonly onRangeCleaned: (
    range: ObsoleteRange,
    deleted: readonly Entry[],
    record?: RingRecord,
  ) => void
}

export class RowObserver implements RowInstruments, FeatureState {
  readonly onRowsMissing: RowInstruments['onRowsMissing']
  private readonly agent: VirtualAgent
  private readonly deps: RowObserverDeps
  /** Ranges that this node no longer owns and may delete; bounded by the ranges of the record. */
  private obsoleteRanges: readonly ObsoleteRange[] = []
  /**
   * The epoch at which each movement started streaming to this node; bounded by the movements of a
   * run.
   */
  private readonly epochs = new Map<string, number>()
  /**
   * For each movement, the source replicas of each subrange. Subranges are keyed by their upper
   * bound, because a resumed stream has a different lower bound. Bounded by the movements of a run.
   */
  private readonly sources = new Map<string, Map<string, Set<string>>>()

  constructor(agent: VirtualAgent, deps: RowObserverDeps) {
    this.agent = agent
    this.deps = deps
    this.onRowsMissing = deps.onRowsMissing
    deps.rows.missedWrites.handleRestart(agent.node)
    agent.subscribe((event) => {
      if (isEvent(event, 'ring.streamed')) this.recordStreamingDone(event.details.move)
    })
    agent.process.rpc.onChunk = (method, body, { position, bytes }) => {
      if (method !== STREAM_ROWS_METHOD || bytes.length === 0) return
      const request = StreamingRequest.decode(body)
      if (request !== undefined)
        deps.onChunkStreamed(`${request.move} ${request.source} ${position.join()}`)
    }
  }

  /** Call once the data plane is open. */
  watch({ deps: { hints }, services: { repairReplica } }: EmbeddedDataPlane): void {
    this.deps.rows.missedWrites.hints = hints
    let counted = 0
    this.agent.scope.every(COUNTER_POLL_MS, () => {
      this.deps.count('tombstones purged', repairReplica.purgedTombstones - counted)
      counted = repairReplica.purgedTombstones
    })
  }

  onEvent(event: NodeEvent): void {
    if (event.kind === 'ring.copy') this.epochs.set(event.move, event.epoch)
    if (event.kind === 'ring.drop') this.obsoleteRanges = event.spares
  }

  /** The marker is written at once, and even on a full disk. */
  createLossMarker(): LossMarker {
    const { rows, onStaleDisk, onLostRowsRepaired } = this.deps
    return {
      read: () => rows.lossMarker,
      write(cause) {
        rows.lossMarker = cause
        if (cause === 'repair') onStaleDisk()
        return Promise.resolve()
      },
      remove() {
        rows.lossMarker = undefined
        onLostRowsRepaired()
        return Promise.resolve()
      },
    }
  }

  /** Wraps the RPC layer to record streaming sources and writes in flight. */
  observeRpc(rpc: Rpc): Rpc {
    const { rows, isRepairHeld } = this.deps
    const { time } = this.agent.process
    const ask: Rpc['ask'] = (...args) =>
      args[1] === REPAIR_METHOD && isRepairHeld()
        ? time.sleep(HOLD_POLL_MS).then(() => ask(...args))
        : rows.missedWrites.call(rpc, ...args)
    return {
      serve: (service) => rpc.serve(service),
      ask,
      close: () => rpc.close(),
      open: (to, method, body, options) => {
        const request = method === STREAM_DIGESTS_METHOD ? StreamingRequest.decode(body) : undefined
        if (request !== undefined) this.recordStreamingSource(request)
        return rpc.open(to, method, body, options)
      },
    }
  }

  createStore(...args: ConstructorParameters<typeof VersionedStore>): VersionedStore {
    const store = new ObservedStore(...args)
    const { self } = this.agent.node
    store.trackClientWrite = (result) => this.deps.rows.missedWrites.trackWrite(self, result)
    return store
  }

  createObservers(
    cluster: ClusterView,
    store: VersionedStore,
  ): ReturnType<RowInstruments['createObservers']> {
    const plane = new ObservedDataPlane(cluster, { at: (time) => cluster.time(time) })
    plane.onStale = () => this.deps.count('stale-epoch rejections')
    plane.onBehind = () => this.deps.count('catch-ups')
    this.deps.rows.missedWrites.plane = plane
    return {
      plane,
      cleanupStore: {
        updateWatermarks: (...args) => store.updateWatermarks(...args),
        readWatermarks: () => store.readWatermarks(),
        flush: () => store.flush(),
        remove: (...args) => this.remove(store, ...args),
      },
    }
  }

  private recordStreamingSource({ move, to, source }: StreamingRequest): void {
    const subranges = this.sources.get(move) ?? new Map<string, Set<string>>()
    const upperBound = to?.join() ?? ''
    const replicas = subranges.get(upperBound) ?? new Set<string>()
    replicas.add(source)
    subranges.set(upperBound, replicas)
    this.sources.set(move, subranges)
  }

  private recordStreamingDone(move: string): void {
    const { rows, count } = this.deps
    const subranges = [...(this.sources.get(move)?.values() ?? [])]
    rows.recordStream(this.epochs.get(move) ?? 0)
    const isMerged = subranges.some((replicas) => replicas.size > 1)
    count(isMerged ? 'multi-source streams' : 'single-source streams')
  }

  /** Deletes rows for range cleanup, and reports them to the checks. */
  private async remove(
    store: VersionedStore,
    entries: readonly Removal[],
    mayRemove: () => boolean,
  ): Promise<boolean> {
    const { rows, onRangeCleaned } = this.deps
    let record: RingRecord | undefined
    let ranges: readonly ObsoleteRange[] = []
    // Both may change before a slow disk completes the deletion.
    const isAllowed = await store.remove(entries, () => {
      record = this.agent.node.record?.record
      ranges = this.obsoleteRanges
      return mayRemove()
    })
    const deleted = isAllowed ? rows.recordHandover(entries) : []
    for (const range of ranges) {
      const inRange = deleted.filter(({ key }) => isKeyInRange(range, key))
      if (inRange.length > 0 && record !== undefined) onRangeCleaned(range, inRange, record)
    }
    return isAllowed
  }
}

/** A `VersionedStore` that also tracks client writes until they are on disk. */
class ObservedStore extends VersionedStore {
  trackClientWrite = (result: Promise<WriteResult>): Promise<WriteResult> => result

  override put(entry: Entry, origin?: WriteOrigin): Promise<WriteResult> {
    const result = super.put(entry, origin)
    return origin === 'client' ? this.trackClientWrite(result) : result
  }
}

function isKeyInRange({ keyspace, range }: ObsoleteRange, key: Uint8Array): boolean {
  const location = decodeRowLocation(key)
  return location?.keyspace === keyspace && rangeContains(range, location.token)
}
