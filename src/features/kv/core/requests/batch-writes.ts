/**
 * Bulk writes, such as imports. Each replica receives its rows in one request and stores them in
 * one batch. From feature level 4, a preceding request reads the replicas' latest timestamps, so
 * that the rows supersede earlier writes.
 *
 * A row succeeds only if all of its replicas accept it, which satisfies every consistency level
 * that it has enough replicas for. In any other case (a replica is down, the range is moving, the
 * row is fenced) the caller retries it as a single write. If a replica may have stored the row, the
 * retry keeps its timestamp: a later one would undo what other clients have written since reading
 * it.
 *
 * At a local consistency level, only the replicas in the coordinator's datacenter must accept a
 * row. It is then sent to the others in the background.
 */
import type { ConsistencyLevel } from '../../../../base/consistency-level.js'
import type { HlcTime } from '../hybrid-clock.js'
import { countItemsThatFit } from '../../../../base/batch-size.js'
import type { Millis } from '../../../../base/machine.js'
import { withTimeout, type ServiceClock } from '../../../../base/timers.js'
import { hasFeature } from '../../../../cluster/record/features.js'
import { getReplicaPlan } from '../../../../cluster/plan/replica-plan.js'
import type { RingRecord } from '../../../../cluster/record/record.js'
import type { HostId } from '../../../../gossip/identity.js'
import type { ClusterView } from '../cluster-view.js'
import { decodeRowLocation, decodeVersionTimestamp } from '../row.js'
import type { VersionedStore } from '../store/versioned-store.js'
import { DamagedRow, countEntryBytes, type Entry } from '../../../../base/storage.js'
import { BackgroundBatches, type BackgroundBatchesDeps } from './background-batches.js'
import { getAckRequirements, isCounted, isLevelAchievable } from './consistency.js'
import type { DataPlane, PutRequest } from './data-plane.js'
import {
  BATCH_WRITE_METHOD,
  encodeBatchReply,
  decodeWriteBatch,
  MAX_ROWS_PER_BATCH,
} from './request-codec.js'
import type { ReplicaTransport } from './replica-transport.js'
import type { WriteBatchRequest } from './request.js'

/**
 * Limits the keys and values in one request, which must fit in an RPC message. A larger row is sent
 * alone.
 */
const MAX_REQUEST_BYTES = 512 * 1024

/** No client waits for a background batch, so it may take as long as a single write. */
const BACKGROUND_TIMEOUT_MS: Millis = 30_000

export interface BatchWritesDeps extends Pick<
  BackgroundBatchesDeps,
  'getWriteSemaphore' | 'onWriteMissed'
> {
  readonly cluster: Pick<ClusterView, 'record' | 'self' | 'dc' | 'isPresent'>
  readonly store: Pick<VersionedStore, 'putAll'>
  readonly transport: Pick<ReplicaTransport, 'sendBatch'>
  readonly time: Pick<ServiceClock, 'now' | 'after'>
  readonly plane: Pick<
    DataPlane<never>,
    | 'getStorageKey'
    | 'timestampWrite'
    | 'canServe'
    | 'observeTimestamp'
    | 'latestTime'
    | 'canQueryTimestamps'
  >
  /** Reads the latest timestamp from a row's replicas. Returns undefined if too few respond. */
  readonly readLatestTimestamp: (
    key: Uint8Array,
    level: ConsistencyLevel,
    timeoutMs: Millis,
  ) => Promise<HlcTime | undefined>
  /** Called when a replica has accepted writes. */
  readonly onReplicaAccepted: (hostId: HostId) => void
}

/** A row to send, with its index in the client's request. */
interface IndexedEntry {
  readonly index: number
  readonly entry: Entry
}

/** A row that some replicas may have stored. */
export interface BatchWriteAttempt {
  readonly entry: Entry
  /** Whether all replicas that count towards its consistency level have it. */
  readonly isStored: boolean
  /** The other replicas to which it could not be sent. */
  readonly missed: readonly HostId[]
  readonly epoch: number
}

export class BatchWrites {
  readonly background: BackgroundBatches
  private readonly deps: BatchWritesDeps

  constructor(deps: BatchWritesDeps) {
    this.deps = deps
    this.background = new BackgroundBatches({
      ...deps,
      isPresent: (hostId) => deps.cluster.isPresent(hostId),
      send: (batch) => this.sendBatch(batch, BACKGROUND_TIMEOUT_MS, true),
    })
  }

  /**
   * Writes the rows that qualify for batching.
   * @returns the outcome for each row; undefined if no replica has stored it
   */
  async write(
    puts: readonly PutRequest[],
    timeoutMs: Millis,
  ): Promise<readonly (BatchWriteAttempt | undefined)[]> {
    const { record } = this.deps.cluster
    const attempts = puts.map((): BatchWriteAttempt | undefined => undefined)
    if (record === undefined || !hasFeature(record.features, 'batchWrites')) return attempts
    // External stores do not report their latest timestamp, so each row needs its own read before
    // the write.
    if (hasFeature(record.features, 'timestampReads') && !this.deps.plane.canQueryTimestamps)
      return attempts
    const deadline = this.deps.time.now() + timeoutMs
    const sending = this.groupByReplicas(puts, record).map(async (group) => {
      const rows = await this.assignTimestamps(group, record, timeoutMs)
      await this.send(group, rows, record, deadline, attempts)
    })
    await Promise.all(sending)
    return attempts
  }

  /**
   * Timestamps and encodes a group's rows. Returns none if their timestamps cannot be guaranteed to
   * supersede earlier writes.
   */
  private async assignTimestamps(
    { writes }: ReplicaGroup,
    record: RingRecord,
    timeoutMs: Millis,
  ): Promise<readonly IndexedEntry[]> {
    const { plane, readLatestTimestamp, time, cluster } = this.deps
    const [first] = writes
    if (first === undefined) return []
    if (plane.canQueryTimestamps) {
      const latest = await readLatestTimestamp(first.key, first.put.level, timeoutMs)
      // If the ring record changed, the replicas that responded may cover only the first row.
      if (cluster.record !== record) return []
      if (latest === undefined || !plane.observeTimestamp(latest, time.now())) return []
    }
    const now = time.now()
    return writes.flatMap(({ index, put, key }) => {
      const entry = plane.observeTimestamp(put.seen, now)
        ? plane.timestampWrite(put, key, now)
        : undefined
      return entry === undefined ? [] : [{ index, entry }]
    })
  }

  async handleRequest(body: Uint8Array): Promise<Uint8Array> {
    const batch = decodeWriteBatch(body)
    if (batch === undefined) throw new Error(`malformed ${BATCH_WRITE_METHOD} request`)
    const rejected = await this.applyBatch(batch)
    if (rejected === undefined) throw new Error('the outcome of the batch is unknown')
    return encodeBatchReply({ clockTime: this.deps.plane.latestTime, rejected })
  }

  /**
   * Groups the rows by replica set. Omits rows that one request to each replica cannot complete.
   */
  private groupByReplicas(
    puts: readonly PutRequest[],
    record: RingRecord,
  ): readonly ReplicaGroup[] {
    const { plane, cluster } = this.deps
    /** Keyed by consistency level and replicas; null if a replica is down or there are too few. */
    const groups = new Map<string, ReplicaGroup | null>()
    puts.forEach((put, index) => {
      const key = plane.getStorageKey(put)
      const row =
        put.fence === undefined && put.again === undefined ? decodeRowLocation(key) : undefined
      const [replicaSet, pendingSet] = (row && getReplicaPlan(record, row)?.writes) ?? []
      if (replicaSet === undefined || pendingSet !== undefined) return
      const replicas = replicaSet.members.map(({ id }) => id).sort()
      const groupKey = `${put.level} ${replicas.join()}`
      if (!groups.has(groupKey)) {
        const requirements = getAckRequirements(put.level, replicaSet, cluster.dc)
        const awaited = replicas.filter((id) => isCounted(requirements, id))
        const others = replicas.filter((id) => !awaited.includes(id))
        const allUp = awaited.every((id) => cluster.isPresent(id))
        const isEnough = allUp && isLevelAchievable(put.level, replicaSet, cluster.dc)
        groups.set(groupKey, isEnough ? { awaited, others, writes: [] } : null)
      }
      groups.get(groupKey)?.writes.push({ index, put, key })
    })
    return [...groups.values()].filter((group) => group !== null)
  }

  /**
   * Sends the rows to all replicas, in requests of bounded size.
   * @param attempts receives, by index, the rows that some replica may have stored
   */
  private async send(
    { awaited, others }: ReplicaGroup,
    rows: readonly IndexedEntry[],
    { epoch }: RingRecord,
    deadline: Millis,
    attempts: (BatchWriteAttempt | undefined)[],
  ): Promise<void> {
    const by = this.deps.cluster.self
    for (let rest = rows; rest.length > 0;) {
      const timeout = deadline - this.deps.time.now()
      if (timeout <= 0) return
      const size = countItemsThatFit(rest, MAX_REQUEST_BYTES, ({ entry }) =>
        countEntryBytes([entry]),
      )
      const chunk = rest.slice(0, Math.min(size, MAX_ROWS_PER_BATCH))
      rest = rest.slice(chunk.length)
      const entries = chunk.map((row) => row.entry)
      const rejected = await Promise.all(
        awaited.map((to) => this.sendBatch({ epoch, by, to, entries }, timeout, false)),
      )
      const isAccepted = (i: number): boolean => rejected.every((each) => each?.has(i) === false)
      // The remaining rows are retried as single writes, which go to all replicas.
      const accepted = others.length === 0 ? [] : entries.filter((_, i) => isAccepted(i))
      const missed: HostId[] = []
      for (const to of accepted.length === 0 ? [] : others)
        if (!this.background.send({ epoch, by, to, entries: accepted })) missed.push(to)
      chunk.forEach(({ entry, index }, i) => {
        const isStored = isAccepted(i)
        if (isStored || rejected.some((each) => each?.has(i) !== true))
          attempts[index] = { entry, epoch, isStored, missed }
      })
    }
  }

  /**
   * Sends a batch to one replica.
   * @returns the indexes of the rejected rows, or undefined if the replica does not respond
   */
  private async sendBatch(
    batch: WriteBatchRequest,
    timeout: Millis,
    isBackground: boolean,
  ): Promise<ReadonlySet<number> | undefined> {
    const { cluster, transport, plane, time, onReplicaAccepted } = this.deps
    const { to, entries } = batch
    if (to === cluster.self) return withTimeout(this.applyBatch(batch), timeout, time.after)
    const reply = await transport.sendBatch(batch, timeout, isBackground)
    if (reply === undefined) return undefined
    plane.observeTimestamp(reply.clockTime, time.now())
    if (reply.rejected.size < entries.length) onReplicaAccepted(to)
    return reply.rejected
  }

  /**
   * Applies a batch as a replica. The epoch fence is checked before and after the write, because
   * the ring may change while the write is in flight.
   *
   * @returns the indexes of the rejected rows, or undefined if the outcome is unknown. In that case
   *   the rows may be stored and already read, so a retry must reuse their timestamps
   */
  private async applyBatch({
    epoch,
    by,
    to,
    entries,
  }: WriteBatchRequest): Promise<ReadonlySet<number> | undefined> {
    const { store, plane, time, cluster } = this.deps
    const { record } = cluster
    const passesFence = (each: Entry): boolean =>
      plane.canServe({ epoch, by, to, ask: { kind: 'write', entry: each } })
    if (!entries.every(passesFence)) return new Set(entries.keys())
    // The coordinator assigns timestamps in order, so the last one is the highest.
    const last = entries.at(-1)
    const stamp = last && decodeVersionTimestamp(last.value)
    if (stamp !== undefined) plane.observeTimestamp(stamp, time.now())
    // A corrupt row aborts the batch before any write. No results means that all rows are rejected.
    const results = await store
      .putAll(entries)
      .catch((error: unknown) => (error instanceof DamagedRow ? [] : undefined))
    // The fence needs rechecking only if the ring record has changed.
    if (results === undefined || (cluster.record !== record && !entries.every(passesFence)))
      return undefined
    const rejected = new Set<number>()
    entries.forEach((_, i) => {
      const result = results[i]
      if (result?.kind !== 'written' || result.instead !== undefined) rejected.add(i)
    })
    return rejected
  }
}

interface ReplicaGroup {
  /** The replicas that count towards the consistency level. */
  readonly awaited: readonly HostId[]
  /** The replicas that receive the rows in the background. */
  readonly others: readonly HostId[]
  readonly writes: { readonly index: number; readonly put: PutRequest; readonly key: Uint8Array }[]
}
