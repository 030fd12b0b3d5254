/** One process of a `DataCluster`: the product's classes, on the cluster's network and clock. */
import {
  configurationOf,
  type Configuration,
} from '../../../../../src/agent/configuration/configuration.ts'
import { Scope } from '../../../../../src/agent/system/scope.ts'
import { assertDefined } from '../../../../../src/base/assert.ts'
import { NEVER, type Millis } from '../../../../../src/base/machine.ts'
import type { Rpc } from '../../../../../src/base/rpc.ts'
import type { Entry, Storage } from '../../../../../src/base/storage.ts'
import type { ServiceClock } from '../../../../../src/base/timers.ts'
import { ServiceRouter } from '../../../../../src/features/common/core/rpc/service-router.ts'
import type {
  DataPlaneHost,
  EmbeddedPlatform,
} from '../../../../../src/features/kv/agent/data-plane-platform.ts'
import { EmbeddedDataPlane } from '../../../../../src/features/kv/agent/rows-data-plane.ts'
import { ClusterView } from '../../../../../src/features/kv/core/cluster-view.ts'
import { DEFAULT_REPAIR_TIMES } from '../../../../../src/features/kv/core/repair/repairer.ts'
import type { Hints } from '../../../../../src/features/kv/core/repair/hints.ts'
import { KeyValue } from '../../../../../src/features/kv/core/requests/key-value.ts'
import type { MissedLog } from '../../../../../src/features/kv/core/requests/missed-log.ts'
import type { RowServices } from '../../../../../src/features/kv/core/row-services.ts'
import { ALL_ROWS } from '../../../../../src/features/kv/core/row.ts'
import { VersionedStore } from '../../../../../src/features/kv/core/store/versioned-store.ts'
import { StreamingJournal } from '../../../../../src/features/kv/core/streaming/streaming-journal.ts'
import type { Finding } from '../../../../../src/reports/finding.ts'
import { hostIdFor } from '../../../../cluster/fixture.ts'
import { MemoryWal } from '../memory-fixtures.ts'
import type { DataCluster } from './data-cluster.ts'
import { nameOf, type Membership } from './gossip.ts'

const ignore = (): undefined => undefined

const UNTHROTTLED = { streamThroughput: 0, streamPeerThroughput: 0, streamInterDcThroughput: 0 }
const CONFIGURATION = { ...configurationOf({ dataDir: '/simulated/agents' }), ...UNTHROTTLED }
const FREE_BYTES = 100e9

/** At first it only serves requests, so that no background work adds calls or repairs a row. */
export class DataNode {
  readonly name: string
  readonly hostId: string
  readonly dc: string
  readonly membership: Membership
  view: ClusterView
  readonly storage: Storage
  readonly store: VersionedStore
  kv: KeyValue
  /** Whether it has reported the end of its streaming. */
  hasStreamed = false
  /** How late its timers fire, as on a busy host. */
  timerLagMs: Millis = 0
  /** The findings that it has reported about itself, in order. */
  readonly findings: Finding[] = []
  private readonly cluster: DataCluster
  readonly clock: ServiceClock
  private readonly rpc: Rpc
  private dataPlane: EmbeddedDataPlane | undefined
  private repairPollInterval: Millis = NEVER

  constructor(cluster: DataCluster, name: string, dc: string) {
    const { time, network, gossip, conditions } = cluster
    this.cluster = cluster
    this.name = name
    this.hostId = hostIdFor(name)
    this.dc = dc
    // A process ends by losing its timers and responses, because all that it does waits for those.
    const isRunning = (): boolean => cluster.getNode(name) === this
    const after: ServiceClock['after'] = (delay, action) =>
      time.after(delay + this.timerLagMs, () => isRunning() && action())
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
    return assertDefined(this.dataPlane, 'started row services').services
  }

  get hints(): Hints {
    return assertDefined(this.dataPlane, 'started row services').deps.hints
  }

  get missedLog(): MissedLog {
    return assertDefined(this.dataPlane, 'started row services').deps.missedLog
  }

  /**
   * Replaces `kv` and `view` with those of an agent's data plane, which also streams and
   * delivers hints. It leads no repair round until `startRepair`.
   */
  async startRowServices(settings: Partial<Configuration> = {}): Promise<void> {
    const dataPlane = await EmbeddedDataPlane.open(this.createHost(settings), this.createPlatform())
    this.dataPlane = dataPlane
    this.kv = dataPlane.services.keyValue
    this.view = dataPlane.deps.clusterView
    dataPlane.connect()
  }

  startRepair(): void {
    this.repairPollInterval = DEFAULT_REPAIR_TIMES.pollInterval
    this.services.repairer.start()
  }

  async readRows(): Promise<Entry[]> {
    const rows: Entry[] = []
    for await (const batch of this.storage.scan(ALL_ROWS)) rows.push(...batch)
    return rows
  }

  private createHost(settings: Partial<Configuration>): DataPlaneHost {
    const { clock, hostId, membership } = this
    const publish = (key: string, value: Uint8Array | null): string | undefined => {
      this.cluster.gossip.publish(hostId, key, value)
      return undefined
    }
    return {
      configuration: { ...CONFIGURATION, dc: this.dc, ...settings },
      node: Object.assign(membership, { self: hostId }),
      clock: { ...clock, wall: () => membership.time(clock.now()) },
      storageScope: new Scope(clock, (error) => {
        throw error
      }),
      findings: { report: (finding) => this.findings.push(finding), clear: ignore, flush: ignore },
      log: { say: ignore },
      emit: ignore,
      publish,
      submitCommand: (command) => {
        if (command.kind === 'copied') this.hasStreamed = true
        if (command.kind === 'publish') publish(command.key, command.value)
        return undefined
      },
    }
  }

  private createPlatform(): EmbeddedPlatform {
    const done = (): Promise<undefined> => Promise.resolve(undefined)
    const getPollInterval = (): Millis => this.repairPollInterval
    return {
      openRpc: () => this.rpc,
      openDisk: async () => ({
        storage: this.storage,
        journal: await StreamingJournal.open(new MemoryWal()),
        storedMisses: { missed: [] },
        staleMarker: undefined,
        writeMisses: done,
        writeStaleMarker: done,
        probe: done,
        measureSize: done,
        close: done,
      }),
      lossMarker: { read: ignore, write: done, remove: done },
      getFreeBytes: () => Promise.resolve(FREE_BYTES),
      // This store waits for no timer, so a test can fill it while virtual time stands still.
      instruments: { createStore: () => this.store },
      repairTimes: {
        ...DEFAULT_REPAIR_TIMES,
        get pollInterval() {
          return getPollInterval()
        },
      },
    }
  }
}
