/**
 * The process of an external store. It runs the store library (`src/store`) on a simulated clock,
 * disk and network, and shows the checks what that library does.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { onAbort } from '../../../../src/client/when-aborted.ts'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { formatToken } from '../../../../src/ring/token.ts'
import { decodeRequest } from '../../../../src/store/peer-messages.ts'
import { findRouteRejection } from '../../../../src/store/replica.ts'
import type { StoreRow } from '../../../../src/store/row-storage.ts'
import { StoreNode } from '../../../../src/store/store-node.ts'
import type { SimulatedMissedWriteTracker } from './missed-write-tracker.ts'
import { SimulatedAgentLink, type StoreApi } from './store-link.ts'
import { SimulatedRuntime, type StoreClock } from './store-runtime.ts'
import { DiskFullError, SimulatedStorage, toTimestamp, type StoreDisk } from './store-storage.ts'

/** While faults are injected, one in this many requests of background work fails. */
const FAILED_REQUEST_ONE_IN = 8
/** How often a call to a disk that hangs tests whether it may go on. */
const HANG_POLL_MS: Millis = 1000

/** The host on which a store runs, for as long as one process of its agent lives. */
export interface StoreHost {
  readonly api: StoreApi
  readonly clock: StoreClock
  readonly hasFaults: boolean
  readonly hasLateReports: () => boolean
  /** The maximum latency of the disk. */
  readonly latency: Millis
  readonly isDiskHanging: boolean
  /** Passes a message to the store on another node. */
  send(to: HostId, message: string): Promise<string>
  /** Called when the library first sends or stores a version that it has created. */
  onVersionCreated(keyspace: string, row: StoreRow, epoch: number): void
  onRead(row: StoreRow, version: Uint8Array): void
  onDeleted(entries: readonly Entry[], epoch: number): void
  onDiskFull(): void
  onStartFailed(): void
}

type TrackedDisk = StoreDisk & { readonly missedWrites: SimulatedMissedWriteTracker }

/** Bounded by the keys of the clients. */
const locations = new WeakMap<Uint8Array, { readonly keyspace: string; readonly token: bigint }>()

export class SimulatedStore {
  readonly library: StoreNode
  private readonly link: SimulatedAgentLink
  private readonly runtime: SimulatedRuntime
  private readonly rows: TrackedDisk
  private readonly random: Random
  /** Undefined once the process has exited. */
  private host: StoreHost | undefined

  constructor(host: StoreHost, rows: TrackedDisk, random: Random) {
    this.host = host
    this.rows = rows
    this.random = random
    this.runtime = new SimulatedRuntime(host.clock, random)
    this.link = new SimulatedAgentLink(
      this.runtime,
      random,
      () => this.host?.hasLateReports() ?? true,
    )
    const storage = new SimulatedStorage({
      rows,
      waitForDisk: (limit) => this.waitForDisk(limit),
      onMerge: (keyspace, merged) => this.observeRows(keyspace, merged, this.epoch),
      onRead: (row, version) => this.host?.onRead(row, version),
      onDeleted: (entries) => this.host?.onDeleted(entries, this.epoch),
      onDiskFull: () => this.host?.onDiskFull(),
    })
    this.library = new StoreNode(
      {
        // The transport resolves a host ID as it would a host name.
        address: host.api.hostId,
        storage,
        send: (to, message, signal) => this.send(to, message, signal),
        onError: () => undefined,
        onRemoved: () => undefined,
      },
      this.link,
      this.runtime,
    )
    void this.library.run(new AbortController().signal).catch((error: unknown) => {
      // The library does not start on a full disk. Any other error fails the run.
      if (!(error instanceof DiskFullError)) throw error
      this.host?.onStartFailed()
    })
  }

  /** The epoch by which the store serves; undefined while it serves nothing. */
  get servingEpoch(): number | undefined {
    return this.library.replica.routing.servingHostId === undefined ? undefined : this.epoch
  }

  /** The replicas that the store knows to have missed writes. */
  get replicasBehind(): HostId[] {
    return this.library.replica.missed.list().map(({ hostId }) => hostId)
  }

  /** Whether the store would serve a request, at once or after fetching its epoch. */
  serves(to: HostId, epoch: number, kind: 'read' | 'write', key: Uint8Array): boolean {
    if (epoch > this.epoch) return true
    const { keyspace, token } = getOrCompute(locations, key, () => {
      const location = assertDefined(decodeRowLocation(key), 'the location of a row')
      return { keyspace: location.keyspace, token: BigInt(formatToken(location.token)) }
    })
    const route = this.library.replica.routing.table.findKeyspace(keyspace)?.find(token)
    return route !== undefined && findRouteRejection({ kind, to, epoch }, route) === undefined
  }

  connect(): void {
    if (this.host !== undefined) this.link.connect(this.host.api)
  }

  disconnect(): void {
    this.link.disconnect()
  }

  /** Goes on beside a restarted agent, with the routes and tasks that the store had. */
  moveTo(host: StoreHost): void {
    this.host = host
    this.runtime.moveTo(host.clock)
  }

  exit(): void {
    this.host = undefined
    this.link.disconnect()
    this.runtime.exit()
  }

  private get epoch(): number {
    return this.library.replica.routing.table.epoch
  }

  private async waitForDisk(limit: Millis): Promise<void> {
    await this.runtime.sleep(this.random.between(0, Math.min(limit, this.host?.latency ?? 0)))
    while (this.host?.isDiskHanging === true) await this.runtime.sleep(HANG_POLL_MS)
  }

  private async send(to: HostId, message: string, signal: AbortSignal): Promise<string> {
    const { host, random } = this
    const request = decodeRequest(message)
    if (host === undefined) throw new Error('the process has exited')
    if (request.kind === 'write') this.observeRows(request.keyspace, request.rows, request.epoch)
    const isOfClient = request.kind === 'read' || request.kind === 'write'
    if (!isOfClient && host.hasFaults && random.int(FAILED_REQUEST_ONE_IN) === 0)
      throw new Error('the connection was reset')
    signal.throwIfAborted()
    const reply = new Promise<string>((resolve, reject) => {
      const ignoreAbort = onAbort(signal, () => reject(new Error('the request was aborted')))
      void host.send(to, message).then(resolve, reject).finally(ignoreAbort)
    })
    return request.kind === 'write' ? this.rows.missedWrites.trackWrite(to, reply) : reply
  }

  private observeRows(keyspace: string, rows: readonly StoreRow[], epoch: number): void {
    for (const row of rows)
      if (this.runtime.unusedUuids.delete(toTimestamp(row.version).hostId))
        this.host?.onVersionCreated(keyspace, row, epoch)
  }
}
