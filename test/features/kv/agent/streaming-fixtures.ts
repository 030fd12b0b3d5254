/**
 * Fixtures for streaming and cleanup tests: data nodes with a real transport, any storage, and a
 * cluster view that the test controls.
 */
import { connect, createServer, type Server, type Socket } from 'node:net'
import { once } from 'node:events'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import { StreamingSource } from '../../../../src/features/kv/core/streaming/streaming-source.ts'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.ts'
import type {
  StreamingView,
  HandoverOrigin,
} from '../../../../src/features/kv/core/cluster-view.ts'
import { RangeCleaner } from '../../../../src/features/kv/core/streaming/range-cleaner.ts'
import {
  RangeStreamer,
  type RangeStreamerSettings,
} from '../../../../src/features/kv/core/streaming/range-streamer.ts'
import type { SpaceCheck } from '../../../../src/features/kv/core/streaming/span-transfer.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import type { WorkerClock } from '../../../../src/base/timers.ts'
import { ServiceRouter } from '../../../../src/features/common/core/rpc/service-router.ts'
import { TcpRpc } from '../../../../src/features/common/agent/rpc/tcp-rpc.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import type { StreamChunk } from '../../../../src/base/rpc.ts'
import type { Entry, Storage, StorageError } from '../../../../src/base/storage.ts'
import type { Wal } from '../../../../src/features/kv/core/wal.ts'
import { MemoryWal } from '../core/memory-fixtures.ts'

export const TEST_MOVE_ID = 'm1'

/** The cluster state that all test nodes see. */
export class StreamingTestCluster {
  epoch = 5
  trusted = true
  readonly moves = new Set([TEST_MOVE_ID])
  readonly down = new Set<string>()
  readonly dropped = new Set<string>()
  readonly nodes = new Map<string, DataNode>()

  async add(name: string, storage: Storage = new MemoryStorage(), wal?: Wal): Promise<DataNode> {
    const node = await DataNode.open(this, name, storage, wal ?? new MemoryWal())
    this.nodes.set(name, node)
    return node
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async close(): Promise<void> {
    for (const node of this.nodes.values()) await node.close()
  }
}

export class DataNode implements StreamingView {
  readonly untilLeavesRing = new MemberLifetime<string>()
  readonly completedMoves: string[] = []
  /** The epoch of each handover that this node received. */
  readonly handoverEpochs: number[] = []
  /** Handovers from an earlier epoch are rejected. */
  minHandoverEpoch = 0
  readonly sockets = new Set<Socket>()
  readonly store: VersionedStore
  readonly rpc: TcpRpc
  readonly cleaner: RangeCleaner
  readonly storage: Storage
  readonly journal: StreamingJournal
  readonly name: string
  /** Called with 1 when the node starts serving a stream and with -1 when it finishes. */
  onStream: (change: number) => Promise<void> = () => Promise.resolve()
  hasLostRows = false
  diskFullError: StorageError | undefined
  checkSpace: SpaceCheck = () => Promise.resolve()
  private readonly cluster: StreamingTestCluster
  private readonly server: Server
  private port = 0

  private constructor(
    cluster: StreamingTestCluster,
    name: string,
    storage: Storage,
    journal: StreamingJournal,
  ) {
    this.cluster = cluster
    this.name = name
    this.storage = storage
    this.journal = journal
    this.store = new VersionedStore(storage)
    this.rpc = new TcpRpc({
      introduce: () => ({ cluster: 'blue', clusterId: '', address: this.address }),
      dial: (to) => {
        const [host = '', port] = to.split(':')
        return connect({ host, port: Number(port), noDelay: true })
      },
    })
    this.server = createServer({ noDelay: true }, (socket) => {
      this.sockets.add(socket)
      this.rpc.accept(socket)
    })
    const limiter = new AdaptiveRateLimiter(0, machineClock)
    const common = { storage, store: this.store, cluster: this, rateLimiter: limiter }
    const services = new ServiceRouter()
    const source = new StreamingSource(common)
    services.add('copy', {
      answer: (method, body) => source.answer(method, body),
      stream: (method, body, from) => this.trackStream(source.stream(method, body, from)),
    })
    this.rpc.serve(services)
    this.cleaner = new RangeCleaner({ ...common, rpc: this.rpc, time: machineClock })
  }

  static async open(
    cluster: StreamingTestCluster,
    name: string,
    storage: Storage,
    wal: Wal,
  ): Promise<DataNode> {
    const node = new DataNode(cluster, name, storage, await StreamingJournal.open(wal))
    node.server.listen(0, '127.0.0.1')
    await once(node.server, 'listening')
    const address = node.server.address()
    node.port = typeof address === 'object' && address !== null ? address.port : 0
    return node
  }

  createStreamer(
    settings: Partial<RangeStreamerSettings> = {},
    time: WorkerClock = machineClock,
  ): RangeStreamer {
    return new RangeStreamer({
      time,
      storage: this.storage,
      store: this.store,
      rpc: this.rpc,
      journal: this.journal,
      cluster: this,
      settings: { rate: 0, linkRate: 0, parallel: 2, ...settings },
      onMoveStreamed: (move) => this.completedMoves.push(move),
      getDiskFullError: () => this.diskFullError,
      checkSpace: (bytes) => this.checkSpace(bytes),
    })
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  get epoch(): number {
    return this.cluster.epoch
  }

  get trusted(): boolean {
    return this.cluster.trusted
  }

  isMoveInProgress(move: string): boolean {
    return this.cluster.moves.has(move)
  }

  get self(): string {
    return this.name
  }

  hasKeyspace(keyspace: string): boolean {
    return !this.cluster.dropped.has(keyspace)
  }

  isDown(hostId: string): boolean {
    return this.cluster.down.has(hostId)
  }

  isInOtherDatacenter(): boolean {
    return false
  }

  canServeRows(hostId: string): boolean {
    return !this.isDown(hostId)
  }

  findHandoverRejection(_: readonly Entry[], origin?: HandoverOrigin): string | undefined {
    if (origin === undefined) return undefined
    this.handoverEpochs.push(origin.epoch)
    return origin.epoch < this.minHandoverEpoch
      ? `STALE_RING: this node is at ${this.minHandoverEpoch}`
      : undefined
  }

  addressOf(hostId: string): string | undefined {
    return this.cluster.nodes.get(hostId)?.address
  }

  nameOf(hostId: string): string {
    return hostId
  }

  private async *trackStream(
    chunks: AsyncIterable<StreamChunk>,
  ): AsyncGenerator<StreamChunk, void, undefined> {
    await this.onStream(1)
    try {
      yield* chunks
    } finally {
      await this.onStream(-1)
    }
  }

  /** Destroys all inbound connections. */
  breakConnections(): void {
    for (const socket of this.sockets) socket.destroy()
    this.sockets.clear()
  }

  async writeRows(entries: readonly Entry[]): Promise<void> {
    await this.storage.write(entries)
  }

  async readAllRows(): Promise<Map<string, string>> {
    const found = new Map<string, string>()
    for await (const batch of this.storage.scan({ from: new Uint8Array(), to: null }))
      for (const { key, value } of batch) found.set(toHex(key), toHex(value))
    return found
  }

  async close(): Promise<void> {
    await this.rpc.close()
    await this.cleaner.close()
    await new Promise((resolve) => this.server.close(resolve))
  }
}

export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}
