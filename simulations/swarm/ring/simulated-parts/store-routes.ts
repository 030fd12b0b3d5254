/**
 * The routes through which a simulated external store uses its agent's data plane, in place of the
 * HTTP handlers. The checks of the agent's claims watch the orders and reports that pass here.
 */
import type { AgentAssembly } from '../../../../src/agent/assembly.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { createClusterReport } from '../../../../src/agent/api/responses/ring-reports.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import type { StoreProbe, StoreProbeAnswer, StoreProgress } from '../../../../src/client/client.ts'
import { findKeyspace } from '../../../../src/cluster/keyspace.ts'
import { getClusterId, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { ExternalDataPlane } from '../../../../src/features/kv/agent/external/external-data-plane.ts'
import {
  subscribeToStoreOrders,
  toStoreTask,
  type StoreOrder,
} from '../../../../src/features/kv/agent/external/store-tasks.ts'
import {
  computeRepairSegments,
  type RepairSegment,
} from '../../../../src/features/kv/core/repair/segment.ts'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { Node } from '../../../../src/node/node.ts'
import { createRangesReport } from '../../../../src/reports/ranges.ts'
import { rangeContains } from '../../../../src/ring/range.ts'
import type { AgentTask, WatchedRecord } from '../../../../src/store/agent-link.ts'
import type { StoreClaimChecks } from '../checkers/store-claims.ts'
import type { RowObserverDeps } from './row-observer.ts'
import type { StoreApi } from './store-link.ts'
import { STORE_SERVICE, StoreSupervisor, type StoreSupervisorDeps } from './store-supervisor.ts'

export interface StoreRoutesDeps
  extends StoreSupervisorDeps, Pick<RowObserverDeps, 'onRangeCleaned'> {
  readonly assembly: AgentAssembly
  readonly plane: ExternalDataPlane
  readonly claimChecks: StoreClaimChecks
}

export class SimulatedStoreRoutes implements StoreApi {
  readonly hostId: HostId
  readonly plane: ExternalDataPlane
  private readonly deps: StoreRoutesDeps
  private readonly node: Node
  private readonly supervisor: StoreSupervisor
  /** This node's repair segments. Cached, because they are needed after each comparison. */
  private segmentCache:
    | { readonly record: RingRecord; readonly segments: readonly RepairSegment[] }
    | undefined

  constructor(deps: StoreRoutesDeps) {
    const { assembly, plane, random, rows } = deps
    this.deps = deps
    this.plane = plane
    this.node = assembly.node
    this.hostId = this.node.self
    this.supervisor = new StoreSupervisor({ ...deps, random: random.fork('store') }, this)
    plane.serve(STORE_SERVICE, this.supervisor)
    rows.missedWrites.node = this.node
    rows.missedWrites.listStoreReports = () => this.listReportedReplicas()
  }

  /** Ends the store's process. It starts again once its `storeOutage` is over. */
  stopStore(): void {
    this.supervisor.stop()
    if (this.deps.rows.storeOutage === 'rejected') this.plane.connection.checkId('another store')
  }

  /** Has the rows checked that the store has deleted, against the ranges that it was given. */
  onDeleted(entries: readonly Entry[], epoch: number): void {
    const { rows } = this.deps
    const record = this.node.records.find((each) => each.record.epoch === epoch)?.record
    for (const entry of entries) {
      const { keyspace, token } = assertDefined(decodeRowLocation(entry.key), 'the place of a row')
      const obsolete = rows.obsoleteRanges
        .get(epoch)
        ?.find((each) => each.keyspace === keyspace && rangeContains(each.range, token))
      const unlisted = { keyspace, range: { left: token, right: token }, owners: [] }
      this.deps.onRangeCleaned(obsolete ?? unlisted, [entry], record)
    }
  }

  getCluster(): ReturnType<StoreApi['getCluster']> {
    const current = this.node.record
    if (current === undefined) return { clusterId: null, generation: 0, epoch: null, keyspaces: [] }
    const { generation, epoch } = current.record
    const { keyspaces } = createClusterReport({
      ring: () => this.node.lazyRingView(),
      view: () => this.node.view(this.deps.process.now),
    })
    return { clusterId: getClusterId(current.record, current.digest), generation, epoch, keyspaces }
  }

  getRanges(name: string): ReturnType<StoreApi['getRanges']> {
    const { node } = this
    const keyspace = node.record && findKeyspace(node.record.record, name)
    if (keyspace === undefined) throw new Error(`the keyspace ${name} does not exist`)
    return createRangesReport(node.view(this.deps.process.now), keyspace, node.record, node.records)
  }

  async reportEpoch(epoch: number): Promise<void> {
    const { assembly } = this.deps
    const { connection } = this.plane
    connection.checkId(this.hostId)
    await new Promise<void>((resolve, reject) => {
      const unsubscribe = assembly.subscribe(({ event }) => {
        if (event !== 'ring.served' || (this.node.lazyRingView().served ?? -1) < epoch) return
        unsubscribe()
        resolve()
      })
      if (assembly.submitCommand({ kind: 'served', epoch }) === undefined) return
      unsubscribe()
      reject(new Error('another epoch'))
    })
    await connection.accept({ id: this.hostId, address: this.hostId })
  }

  reportProgress(progress: StoreProgress): void {
    this.plane.connection.setProgress(progress)
  }

  reportStreamed(move: string): void {
    const { assembly, rows } = this.deps
    const stream = this.node.lazyRingView().copies.find((copy) => copy.move === move)
    if (stream === undefined) return
    rows.recordStream(stream.epoch)
    assembly.submitCommand({ kind: 'copied', move })
  }

  reportCleaned(epoch: number): void {
    if (this.node.lazyRingView().drop?.epoch === epoch)
      this.plane.store.replica.reportCleaned(epoch)
  }

  reportCompared(round: string, reached: readonly HostId[]): void {
    if (this.plane.store.replica.reportCompared(round, reached)) this.deps.count('stores compared')
    this.checkUpToDateClaims()
  }

  answerProbe(id: string, answer: StoreProbeAnswer): void {
    this.plane.prober.handleAnswer(id, answer)
  }

  readonly subscribeToProbes = (listener: (probe: StoreProbe) => void): (() => void) =>
    this.plane.prober.subscribe(listener)

  readonly subscribeToRecords = (listener: (record: WatchedRecord) => void): (() => void) => {
    let sentDigest: string | undefined
    const sendIfChanged = (): void => {
      const current = this.node.record
      if (current !== undefined && current.digest !== sentDigest) listener(current.record)
      sentDigest = current?.digest
    }
    sendIfChanged()
    return this.deps.assembly.subscribe(sendIfChanged)
  }

  readonly subscribeToTasks = (listener: (task: AgentTask) => void): (() => void) => {
    const { node, plane } = this
    const { assembly, process, claimChecks } = this.deps
    const sources = {
      ...plane.state.stores,
      scope: assembly.scope,
      journal: assembly.journal,
      dataPlane: () => plane,
      ring: () => node.lazyRingView(),
      view: () => node.view(process.now),
      record: () => node.record,
    }
    claimChecks.onConnected(this.hostId)
    return subscribeToStoreOrders(sources, true, (order) => {
      this.checkOrder(order)
      listener(toStoreTask(order, sources))
    })
  }

  /** The replicas that the store knows to be behind, and this one until it has caught up. */
  private listReportedReplicas(): HostId[] {
    const behind = this.deps.rows.runningStore?.store.replicasBehind ?? []
    return this.plane.store.replica.isCaughtUp(this.segments) ? behind : [...behind, this.hostId]
  }

  private checkOrder(order: StoreOrder): void {
    const { rows, claimChecks, count } = this.deps
    if (order.kind === 'drop') rows.obsoleteRanges.set(order.drop.epoch, order.drop.spares)
    if (order.kind !== 'promise' && order.kind !== 'raise') return
    const { record } = assertDefined(this.node.record, 'the record of a repair round')
    const round = { ...order, writeBarrier: order.upTo }
    if (order.kind === 'promise') return claimChecks.onRoundRequest(round, record)
    count('purge watermarks raised')
    claimChecks.checkRepaired(round, record)
    // The agent raises its own watermarks after it has sent the order.
    queueMicrotask(() => this.checkUpToDateClaims())
  }

  private get segments(): readonly RepairSegment[] {
    const record = this.node.record?.record
    if (record === undefined) return []
    if (this.segmentCache?.record !== record)
      this.segmentCache = { record, segments: computeRepairSegments(record, this.hostId, 1) }
    return this.segmentCache.segments
  }

  private checkUpToDateClaims(): void {
    const segments = this.segments.filter((segment) =>
      this.plane.store.replica.isCaughtUp([segment]),
    )
    this.deps.claimChecks.checkUpToDate(this.hostId, segments)
  }
}
