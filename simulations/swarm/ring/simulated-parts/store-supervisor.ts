/**
 * Runs the external store of one host. It connects the store to the network, crashes it, breaks its
 * connection to the agent, and starts it again.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { RpcError, type Service } from '../../../../src/base/rpc.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.ts'
import type { ClusterView } from '../../../../src/features/kv/core/cluster-view.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { RingCount } from '../ring-counts.ts'
import type { RowStore } from './row-store.ts'
import { SimulatedStore, type StoreHost } from './simulated-store.ts'
import { StoreClient, type VersionsByValue } from './store-client.ts'
import type { StoreApi } from './store-link.ts'
import type { VirtualProcess } from './virtual-process.ts'

export const STORE_SERVICE = 'store'
const MESSAGE_TIMEOUT_MS: Millis = 5000
const OUTAGE_POLL_MS: Millis = 200
const DISCONNECT_DURATIONS_MS: readonly Millis[] = [1, 300, 2000, 8000]

export interface StoreSupervisorDeps {
  readonly process: VirtualProcess
  readonly cluster: Pick<ClusterView, 'addressOf' | 'time'>
  readonly rows: RowStore
  readonly random: Random
  readonly versions: VersionsByValue
  /** Returns the mean time between failures of the store; undefined once faults have ended. */
  readonly failureInterval: () => Millis | undefined
  /** Returns whether some reports of the store reach its agent late. */
  readonly hasLateReports: () => boolean
  /** Returns the maximum latency of the disk. */
  readonly latency: () => Millis
  readonly count: (what: RingCount) => void
}

interface SupervisedAgent extends StoreApi {
  onDeleted(entries: readonly Entry[], epoch: number): void
}

export class StoreSupervisor implements Pick<Service, 'answer'> {
  private readonly deps: StoreSupervisorDeps
  private readonly host: StoreHost
  private isConnected = false

  /** Half of the stores outlive their agent, unless its disk was rolled back. */
  constructor(deps: StoreSupervisorDeps, agent: SupervisedAgent) {
    const { rows, random, process } = deps
    this.deps = deps
    this.host = this.createHost(agent)
    const survivor = rows.runningStore
    if (survivor !== undefined && !rows.missedWrites.isRolledBack && random.int(2) === 0) {
      survivor.store.moveTo(this.host)
      survivor.client.after = process.time.after
    } else this.exit()
    process.time.after(0, () => this.connect())
    this.scheduleFailure()
  }

  /** Handles a message from another store. */
  async answer(_method: string, body: Uint8Array): Promise<Uint8Array> {
    const { runningStore, isStoreUnreachable } = this.deps.rows
    if (runningStore === undefined) throw new RpcError('broken', 'the store is not running')
    if (isStoreUnreachable) throw new RpcError('broken', "the store's port is blocked")
    const message = assertDefined(readUtf8(body), 'a message in UTF-8')
    return encodeUtf8(await runningStore.store.library.handle(message))
  }

  /** Ends the store's process. It starts again once its `storeOutage` is over. */
  stop(): void {
    this.exit()
    if (this.isConnected) this.disconnect()
  }

  private connect(): void {
    const { rows, random, process, versions } = this.deps
    if (rows.storeOutage !== undefined)
      return void process.time.after(OUTAGE_POLL_MS, () => this.connect())
    if (rows.runningStore === undefined) {
      const store = new SimulatedStore(this.host, rows, random)
      const client = new StoreClient(store.library, versions, process.time.after)
      rows.runningStore = { store, client }
    }
    rows.runningStore.store.connect()
    this.isConnected = true
  }

  private disconnect(): void {
    const { rows, random, process, count } = this.deps
    count('stores disconnected')
    this.isConnected = false
    rows.runningStore?.store.disconnect()
    process.time.after(random.pick(DISCONNECT_DURATIONS_MS), () => this.connect())
  }

  private exit(): void {
    const { rows } = this.deps
    const store = rows.runningStore?.store
    if (store === undefined) return
    rows.missedWrites.recordStoreExit(store.replicasBehind)
    store.exit()
    rows.runningStore = undefined
  }

  /** In half of the failures the process crashes, and in the others only its connection breaks. */
  private scheduleFailure(): void {
    const { failureInterval, process, random } = this.deps
    const mean = failureInterval()
    if (mean === undefined) return
    process.time.after(random.between(0, 2 * mean), () => {
      if (failureInterval() !== undefined && this.isConnected) {
        if (random.int(2) === 0) this.exit()
        this.disconnect()
      }
      this.scheduleFailure()
    })
  }

  private createHost(agent: SupervisedAgent): StoreHost {
    const { process, cluster, rows, versions, failureInterval, latency, count } = this.deps
    return {
      api: agent,
      hasLateReports: this.deps.hasLateReports,
      clock: { ...process.time, wallTime: () => Math.floor(cluster.time(process.now)) },
      get hasFaults() {
        return failureInterval() !== undefined
      },
      get latency() {
        return latency()
      },
      get isDiskHanging() {
        return process.now < rows.hangsUntil
      },
      send: (to, message) => this.send(to, message),
      onVersionCreated: (...created) => rows.runningStore?.client.onVersionCreated(...created),
      onRead: ({ value }, version) => {
        if (value !== null) versions.set(assertDefined(readUtf8(value), 'text'), version)
      },
      onDeleted: (entries, epoch) => agent.onDeleted(entries, epoch),
      onDiskFull: () => count('writes on a full disk'),
      onStartFailed: () => this.stop(),
    }
  }

  private async send(to: HostId, message: string): Promise<string> {
    const { cluster, process } = this.deps
    const address = cluster.addressOf(to)
    if (address === undefined) throw new Error('the host name is unknown')
    const options = { timeout: MESSAGE_TIMEOUT_MS, lane: STORE_SERVICE }
    const method = `${STORE_SERVICE}/handle`
    const reply = await process.rpc.ask(address, method, encodeUtf8(message), options)
    return assertDefined(readUtf8(reply), 'a reply in UTF-8')
  }
}
