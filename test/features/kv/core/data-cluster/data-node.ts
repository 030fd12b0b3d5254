/** One process of a `DataCluster`: the product's classes, on the cluster's network and clock. */
import { createHash } from 'node:crypto'
import { assertDefined } from '../../../../../src/base/assert.js'
import type { Rpc } from '../../../../../src/base/rpc.js'
import type { Entry, Storage } from '../../../../../src/base/storage.js'
import type { ServiceClock } from '../../../../../src/base/timers.js'
import { ServiceRouter } from '../../../../../src/features/common/core/rpc/service-router.js'
import { ClusterView } from '../../../../../src/features/kv/core/cluster-view.js'
import { Hints } from '../../../../../src/features/kv/core/repair/hints.js'
import { KeyValue } from '../../../../../src/features/kv/core/requests/key-value.js'
import { MissedLog } from '../../../../../src/features/kv/core/requests/missed-log.js'
import { RowServices } from '../../../../../src/features/kv/core/row-services.js'
import { ALL_ROWS } from '../../../../../src/features/kv/core/row.js'
import { VersionedStore } from '../../../../../src/features/kv/core/store/versioned-store.js'
import type { RangeStreamerSettings } from '../../../../../src/features/kv/core/streaming/range-streamer.js'
import { StreamingJournal } from '../../../../../src/features/kv/core/streaming/streaming-journal.js'
import { hostIdFor } from '../../../../cluster/fixture.js'
import { MemoryWal } from '../memory-fixtures.js'
import type { DataCluster } from './data-cluster.js'
import { nameOf, type Membership } from './gossip.js'

const ignore = (): undefined => undefined

/** At first it only serves requests, so that no background work adds calls or repairs a row. */
export class DataNode {
  readonly name: string
  readonly hostId: string
  readonly dc: string
  readonly membership: Membership
  readonly view: ClusterView
  readonly storage: Storage
  readonly store: VersionedStore
  kv: KeyValue
  /** Whether it has reported the end of its streaming. */
  hasStreamed = false
  /** What repair has found, in order. */
  readonly detectedLosses: ('stale-disk' | 'missing-rows')[] = []
  private readonly cluster: DataCluster
  readonly clock: ServiceClock
  private readonly rpc: Rpc
  private rowServices?: { services: RowServices; hints: Hints; missedLog: MissedLog }

  constructor(cluster: DataCluster, name: string, dc: string) {
    const { time, network, gossip, conditions } = cluster
    this.cluster = cluster
    this.name = name
    this.hostId = hostIdFor(name)
    this.dc = dc
    // A process ends by losing its timers and responses, because all that it does waits for those.
    const isRunning = (): boolean => cluster.getNode(name) === this
    const after: ServiceClock['after'] = (delay, action) =>
      time.after(delay, () => isRunning() && action())
    const sleep: ServiceClock['sleep'] = (delay, stop) =>
      new Promise<void>((resolve) => {
        after(delay, resolve)
        stop?.onStop(resolve)
      })
    this.clock = { now: () => time.now, after, sleep }
    this.rpc = network.createRpc(name, this.clock, isRunning)
    this.membership = gossip.createMembership(name, cluster.records, () => cluster.names)
    this.view = new ClusterView(this.membership, this.hostId, dc)
    this.storage = conditions.openStorage(name, this.clock)
    this.store = new VersionedStore(this.storage)
    this.kv = new KeyValue({
      cluster: this.view,
      storage: this.storage,
      store: this.store,
      rpc: this.rpc,
      time: this.clock,
      missedLog: {
        recordMissWhileDown: ignore,
        recordMissWhileUp: ignore,
        onWriteAccepted: ignore,
      },
      hints: { add: (hostId, key) => cluster.hints.add(`${nameOf(hostId)} ${key.join()}`) },
      sendCommand: ignore,
      startupGraceMs: 0,
    })
    const router = new ServiceRouter()
    router.add('kv', this.kv)
    this.rpc.serve(router)
    gossip.clockOffsets.set(name, conditions.getClockOffset())
  }

  get services(): RowServices {
    return assertDefined(this.rowServices, 'started row services').services
  }

  get hints(): Hints {
    return assertDefined(this.rowServices, 'started row services').hints
  }

  get missedLog(): MissedLog {
    return assertDefined(this.rowServices, 'started row services').missedLog
  }

  /** Replaces `kv` with all services of an agent's store: also streaming, hints and repair. */
  async startRowServices(settings: Partial<RangeStreamerSettings> = {}): Promise<void> {
    const { clock, storage, view } = this
    const wallTime = (): number => view.time(clock.now())
    const hints = await Hints.open(storage, { pause: () => clock.sleep(1), time: wallTime })
    const logFile = { write: () => Promise.resolve(), after: clock.after, wallTime }
    const missedLog = new MissedLog({ missed: [] }, logFile)
    const services = new RowServices({
      cluster: view,
      rawStorage: storage,
      store: this.store,
      hints,
      journal: await StreamingJournal.open(new MemoryWal()),
      missedLog,
      rpc: this.rpc,
      settings: { rate: 0, linkRate: 0, parallel: 4, ...settings },
      time: clock,
      hash: () => createHash('sha256'),
      sessionId: 1,
      getStoredBytes: () => 0,
      sendCommand: (command) => {
        if (command.kind === 'copied') this.hasStreamed = true
        if (command.kind === 'publish')
          this.cluster.gossip.publish(this.hostId, command.key, command.value)
      },
      log: ignore,
      onStaleDisk: () => this.detectedLosses.push('stale-disk'),
      onRowsMissing: () => this.detectedLosses.push('missing-rows'),
    })
    this.kv = services.keyValue
    this.rowServices = { services, hints, missedLog }
  }

  async readRows(): Promise<Entry[]> {
    const rows: Entry[] = []
    for await (const batch of this.storage.scan(ALL_ROWS)) rows.push(...batch)
    return rows
  }
}
