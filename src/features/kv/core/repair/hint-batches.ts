/**
 * Delivers hinted rows in batches. A hint holds only a key, and a write at ONE may exist on a single
 * replica, so the newest version among all live replicas must reach the hinted one:
 *
 * 1. Every live replica summarizes its versions of the rows.
 * 2. Each version that the hinted replica lacks is read from the nearest replica that has it.
 * 3. The versions are handed over to the hinted replica.
 *
 * This covers the common case only. The caller retries the remaining rows one by one, through the
 * coordinator, which also deals with corrupt rows, deleted rows that a stale disk has brought back,
 * and outdated ring records.
 */
import { assertDefined, at } from '../../../../base/assert.ts'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import { unknownMethodError, type Rpc, type Service } from '../../../../base/rpc.ts'
import { countEntryBytes, type Entry, type Storage } from '../../../../base/storage.ts'
import { getReplicaPlan, includesReplica } from '../../../../cluster/plan/replica-plan.ts'
import { majority, type RingRecord } from '../../../../cluster/record/record.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { ClusterView } from '../cluster-view.ts'
import { findSourceRejection, type LocalConditions } from '../local-state.ts'
import type { AdaptiveRateLimiter } from '../rate-limiter.ts'
import { checkEpochFence } from '../requests/epoch-fence.ts'
import { decodeRowLocation } from '../row.ts'
import type { WatermarkMap } from '../store/repair-watermarks.ts'
import type { VersionedStore } from '../store/versioned-store.ts'
import { getWatermarkTime } from '../store/write-rules.ts'
import { AddressedRequest, HandoverRequest, encodeRowBatch } from '../streaming/streaming-codec.ts'
import { HANDOVER_METHOD } from '../streaming/streaming-source.ts'
import { HintedRowsRequest, HintedRowStates, type HintedRowState } from './hint-batch-codec.ts'
import { readEach, type LookupResult } from './read-each.ts'
import { summarizeRow } from './sketch.ts'

const READ_HINTED_ROWS_METHOD = 'hinted/read'
const CALL_OPTIONS = { timeout: 10_000 }
/** Limits the rows that one response carries, unless it has only one. They must fit one message. */
const MAX_RETURNED_BYTES = 768 * 1024
/** Limits the rows that one response summarizes, so that it does not take too long. */
const MAX_SUMMARIZED_BYTES = 16 * 1024 * 1024
/** Bounds memory, because each row may be large. */
const MIN_ROWS_PER_LOOKUP = 16
/** The rows per lookup double up to this limit, while a lookup returns few bytes. */
const MAX_ROWS_PER_LOOKUP = 256
const SMALL_LOOKUP_BYTES = 256 * 1024
const REJECTED: HintedRowState = { kind: 'rejected' }
const ALL_VERSIONS = { upTo: Infinity, purgeWatermark: 0 }

export interface HintBatchesDeps {
  readonly cluster: LocalConditions &
    Pick<
      ClusterView,
      'self' | 'record' | 'history' | 'isPresent' | 'isInOtherDatacenter' | 'addressOf'
    >
  readonly storage: Pick<Storage, 'get' | 'getEach'>
  readonly store: Pick<VersionedStore, 'readWatermarks'>
  readonly rpc: Pick<Rpc, 'ask'>
  readonly rateLimiter: Pick<AdaptiveRateLimiter, 'acquire'>
}

interface HintedRow {
  readonly key: Uint8Array
  /** The live replicas, nearest first. */
  readonly replicas: readonly HostId[]
  /** What each replica that has responded holds; bounded by the replicas. */
  readonly states: Map<HostId, HintedRowState>
}

/** A row with its state on one replica. */
type RowResponse = readonly [HintedRow, HintedRowState]

export class HintBatches implements Pick<Service, 'answer'> {
  private readonly deps: HintBatchesDeps

  constructor(deps: HintBatchesDeps) {
    this.deps = deps
  }

  /**
   * Delivers rows to a replica that missed writes of them.
   * @returns those of the keys whose rows the replica now has
   */
  async deliver(target: HostId, keys: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const { record, self } = this.deps.cluster
    if (record === undefined || target === self) return []
    const { epoch } = record
    const rows = keys.toSorted(compareBytes).flatMap((key): HintedRow[] => {
      const replicas = this.findLiveReplicas(record, key, target)
      return replicas === undefined ? [] : [{ key, replicas, states: new Map() }]
    })
    await Promise.all(
      [...new Set(rows.flatMap(({ replicas }) => replicas))].map(async (replica) => {
        const replicated = rows.filter(({ replicas }) => replicas.includes(replica))
        for await (const page of this.readRows(replica, replicated, epoch, false))
          for (const [row, state] of page) row.states.set(replica, state)
      }),
    )
    const delivered: Uint8Array[] = []
    for (const [holder, held] of Map.groupBy(rows, (row) => findNewestHolder(row, target) ?? '')) {
      if (holder === target) delivered.push(...held.map(({ key }) => key))
      else if (holder !== '') delivered.push(...(await this.copyRows(holder, target, held, epoch)))
    }
    return delivered
  }

  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== READ_HINTED_ROWS_METHOD) throw unknownMethodError(method)
    const request = HintedRowsRequest.decodeOrThrow(body)
    return HintedRowStates.encode(await this.readLocalRows(request))
  }

  /** Returns undefined if the target is no replica of the row, or no quorum of them is up. */
  private findLiveReplicas(
    record: RingRecord,
    key: Uint8Array,
    target: HostId,
  ): HostId[] | undefined {
    const { cluster } = this.deps
    const location = decodeRowLocation(key)
    const plan = location && getReplicaPlan(record, location)
    if (plan?.writes.some((replicaSet) => includesReplica(replicaSet, target)) !== true)
      return undefined
    const { members } = plan.reads
    const live = members.map(({ id }) => id).filter((id) => cluster.isPresent(id))
    if (live.length < majority(members.length)) return undefined
    const getDistance = (id: HostId): number =>
      Number(id !== cluster.self) + Number(cluster.isInOtherDatacenter(id))
    return live.sort((a, b) => getDistance(a) - getDistance(b))
  }

  /**
   * Copies rows from one replica to another.
   * @returns the keys of the rows that were copied
   */
  private async copyRows(
    from: HostId,
    to: HostId,
    rows: readonly HintedRow[],
    epoch: number,
  ): Promise<Uint8Array[]> {
    const { cluster, rateLimiter } = this.deps
    const copied: Uint8Array[] = []
    for await (const page of this.readRows(from, rows, epoch, true)) {
      const entries = page.flatMap(([row, state]): Entry[] =>
        state.kind === 'version' && !isReportedDeleted(row, state.value)
          ? [{ key: row.key, value: state.value }]
          : [],
      )
      await rateLimiter.acquire(countEntryBytes(entries))
      const handover = HandoverRequest.encode({
        epoch,
        by: cluster.self,
        rows: encodeRowBatch(entries),
      })
      const body = AddressedRequest.encode({ recipient: to, body: handover })
      if ((await this.call(to, HANDOVER_METHOD, body)) === undefined) break
      copied.push(...entries.map(({ key }) => key))
    }
    return copied
  }

  /** Yields the states of rows on a replica, page by page. Ends early if the replica fails. */
  private async *readRows(
    to: HostId,
    rows: readonly HintedRow[],
    epoch: number,
    withValues: boolean,
  ): AsyncGenerator<readonly RowResponse[], void> {
    const { self } = this.deps.cluster
    for (let rest = rows; rest.length > 0;) {
      const request = { epoch, by: self, to, withValues, keys: rest.map(({ key }) => key) }
      const states =
        to === self
          ? await this.readLocalRows(request).catch(() => undefined)
          : await this.call(to, READ_HINTED_ROWS_METHOD, HintedRowsRequest.encode(request)).then(
              (response) => response && HintedRowStates.decode(response),
            )
      if (states === undefined || states.length === 0) return
      yield rest.flatMap((row, i): RowResponse[] => (states[i] ? [[row, states[i]]] : []))
      rest = rest.slice(states.length)
    }
  }

  /** Returns undefined if the call fails. */
  private async call(
    to: HostId,
    method: string,
    body: Uint8Array,
  ): Promise<Uint8Array | undefined> {
    const { cluster, rpc } = this.deps
    const address = cluster.addressOf(to)
    if (address === undefined) return undefined
    return rpc.ask(address, method, body, CALL_OPTIONS).catch(() => undefined)
  }

  /** Reads the requested rows in order, until their size reaches the limit of one response. */
  private async readLocalRows(request: HintedRowsRequest): Promise<HintedRowState[]> {
    const { cluster, storage, store } = this.deps
    const { record } = cluster
    const { keys, withValues } = request
    const states: HintedRowState[] = []
    let bytesLeft = withValues ? MAX_RETURNED_BYTES : MAX_SUMMARIZED_BYTES
    for (let count = MIN_ROWS_PER_LOOKUP; states.length < keys.length && bytesLeft >= 0;) {
      const chunk = keys.slice(states.length, states.length + count)
      const bytesLeftBefore = bytesLeft
      const results = await readEach(storage, chunk)
      // Only if needed: while the disk rejects writes, the store reloads them on every call.
      const watermarks = results.some(isAbsent) ? await store.readWatermarks() : undefined
      for (const [i, key] of chunk.entries()) {
        const result = at(results, i)
        if (result.status === 'fulfilled' && result.value !== undefined)
          bytesLeft -= key.length + result.value.length
        if (bytesLeft < 0 && states.length > 0) break
        states.push(
          this.mayServe(request, key) ? toRowState(key, result, watermarks, withValues) : REJECTED,
        )
      }
      const isSmall = bytesLeftBefore - bytesLeft <= SMALL_LOOKUP_BYTES
      count = isSmall ? Math.min(2 * count, MAX_ROWS_PER_LOOKUP) : MIN_ROWS_PER_LOOKUP
    }
    // The epoch fence holds only for rows that were read under the record that it checked.
    if (cluster.record !== record) throw new Error('the ring has changed')
    return states
  }

  private mayServe({ epoch, by, to }: HintedRowsRequest, key: Uint8Array): boolean {
    const { cluster } = this.deps
    const read = { epoch, by, to, ask: { kind: 'read', key } } as const
    return (
      findSourceRejection(cluster) === undefined &&
      checkEpochFence(read, cluster.self, cluster.history).kind === 'serve'
    )
  }
}

function isAbsent(result: LookupResult): boolean {
  return result.status === 'fulfilled' && result.value === undefined
}

function toRowState(
  key: Uint8Array,
  result: LookupResult,
  watermarks: WatermarkMap | undefined,
  withValue: boolean,
): HintedRowState {
  if (result.status === 'rejected') return REJECTED
  const { value } = result
  if (value === undefined)
    return {
      kind: 'absent',
      purgeWatermark: assertDefined(watermarks, 'watermarks').at(key).purgeWatermark,
    }
  if (withValue) return { kind: 'version', value }
  const summary = summarizeRow({ key, value }, ALL_VERSIONS)
  return summary === undefined ? REJECTED : { kind: 'summary', ...summary }
}

/**
 * Whether a replica has purged a later tombstone of this version. The hinted replica cannot be
 * relied on to reject it, because a new replica has no purge watermark yet.
 */
function isReportedDeleted({ states }: HintedRow, version: Uint8Array): boolean {
  const millis = getWatermarkTime(version)
  return [...states.values()].some(
    (state) => state.kind === 'absent' && millis > 0 && millis <= state.purgeWatermark,
  )
}

/**
 * Returns a replica that has the newest version of a row: the target if it needs nothing, and
 * otherwise the nearest one. Returns undefined if a replica has not responded, or if the summaries
 * cannot tell which version is the newest.
 */
function findNewestHolder({ replicas, states }: HintedRow, target: HostId): HostId | undefined {
  const held: { hostId: HostId; rank: Uint8Array; hash: Uint8Array }[] = []
  for (const hostId of replicas) {
    const state = states.get(hostId)
    if (state?.kind === 'summary') held.push({ hostId, ...state })
    else if (state?.kind !== 'absent') return undefined
  }
  const [newest] = held.toSorted((a, b) => compareBytes(b.rank, a.rank))
  if (newest === undefined) return target
  const holders = held.filter(({ rank }) => compareBytes(rank, newest.rank) === 0)
  if (holders.some(({ hash }) => compareBytes(hash, newest.hash) !== 0)) return undefined
  return holders.some(({ hostId }) => hostId === target) ? target : newest.hostId
}
