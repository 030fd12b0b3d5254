/**
 * The classes that the package exports. Each adds the member names of earlier releases to an
 * internal class, so that existing callers keep working. No other module uses these names.
 *
 * A deprecated name calls its successor. Where an internal class calls a member on itself, the class
 * here intercepts the call, and passes it through `overridable` to the oldest name. A user's subclass
 * is therefore consulted whichever name it overrides, and its override may call any later name.
 */
/* oxlint-disable typescript/no-deprecated -- a subclass may override the released names */
import type { ConsistencyLevel } from '../../../base/consistency-level.js'
import type { Millis, Ticket } from '../../../base/machine.js'
import type { Entry, Span } from '../../../base/storage.js'
import type { HostId } from '../../../gossip/identity.js'
import { ClusterView, type HandoverOrigin } from './cluster-view.js'
import { HybridClock, maxHlcTime, type HlcTime } from './hybrid-clock.js'
import type { PutRequest } from './requests/client-request.js'
import type { ReplicaOperation } from './requests/coordinator.js'
import type { PlaneEffect, Serial, StartedRequest } from './requests/plane-effects.js'
import { HostedPlane, type HostedEffect, type StampedEntry } from './requests/hosted-plane.js'
import type { StoreReadResult } from './requests/replica.js'
import type { ReplicaCommand, ReplicaReply, ReplicaRowRequest } from './requests/request.js'
import type { RepairWatermarks, WatermarkMap } from './store/repair-watermarks.js'
import { VersionedStore, type RestoreRow } from './store/versioned-store.js'
import type { WriteResult } from './store/write-rules.js'
import type { FenceToken, RowTimestamp } from './version.js'

/** A data plane's read-only view of the cluster, backed by a node. */
export class PublicClusterView extends ClusterView {
  /** @deprecated Use `record.features`. */
  get featureLevel(): number {
    return this.record?.features ?? 0
  }

  /** @deprecated Use `storesRows`. */
  keepsRows(hostId: HostId): boolean {
    return this.storesRows(hostId)
  }

  /** @deprecated Use `canServeRows`. */
  givesRows(hostId: HostId): boolean {
    return this.canServeRows(hostId)
  }

  /** @deprecated Use `isMoveInProgress`. */
  isUnderWay(move: string): boolean {
    return this.isMoveInProgress(move)
  }

  /** @deprecated Use `hasKeyspace`. */
  isKept(keyspace: string): boolean {
    return this.hasKeyspace(keyspace)
  }

  /** @deprecated Use `getMetadata`. */
  said(key: string): ReadonlyMap<HostId, Uint8Array> {
    return this.getMetadata(key)
  }

  /** @deprecated Use `findHandoverRejection`. */
  objectionToRows(entries: readonly Entry[], origin?: HandoverOrigin): string | undefined {
    return this.findHandoverRejection(entries, origin)
  }
}

/** Issues timestamps later than every timestamp that this node has issued or observed. */
export class PublicHybridClock extends HybridClock {
  protected readonly overridable = redirectClock(this)

  override now(wallTime: Millis): HlcTime {
    this.resetIfTooFarAhead(wallTime)
    return maxHlcTime(this.overridable.latest, { millis: Math.floor(wallTime), counter: 0 })
  }

  /** @deprecated Use `now`. */
  present(wallTime: Millis): HlcTime {
    return this.now(wallTime)
  }

  /** @deprecated Use `timestampAfter`. */
  beyond(time: HlcTime): RowTimestamp | undefined {
    return this.timestampAfter(time)
  }

  /** @deprecated Use `observe`. */
  saw(time: HlcTime, wallTime: Millis): boolean {
    return this.observe(time, wallTime)
  }

  /** @deprecated Use `latest`. */
  get moment(): HlcTime {
    return this.latest
  }
}

function redirectClock(clock: PublicHybridClock): Pick<HybridClock, 'latest'> {
  return {
    get latest() {
      return clock.moment
    },
  }
}

/** `RepairWatermarks` under the field names of earlier releases. */
interface LegacyWatermarks {
  readonly promise: Millis
  readonly floor: Millis
}

/** The queries of a `WatermarkMap` under the names of earlier releases. */
interface LegacyWatermarkMap {
  readonly latest: Millis
  at(key: Uint8Array): LegacyWatermarks
  least(span: Span): LegacyWatermarks
  within(span: Span): readonly (Span & { readonly bounds: LegacyWatermarks })[]
}

type StoreCallbacks = Pick<VersionedStore, 'restoreRow' | 'onLostRowOverwritten'>

type LegacyRestoreRow = (key: Uint8Array) => Promise<'mended' | 'lost'>

/** Writes rows to a store so that the newer version wins and deleted rows are not resurrected. */
export class PublicVersionedStore extends VersionedStore {
  protected readonly overridable = redirectStore(this)
  private legacyRestoreRow: LegacyRestoreRow | undefined

  /** @deprecated Use `getLatestTimestamp`. */
  moment(): HlcTime | Promise<HlcTime> {
    return this.getLatestTimestamp()
  }

  /** @deprecated Use `mayHaveFencedRows`. */
  knowsGuards(): Promise<boolean> {
    return this.mayHaveFencedRows()
  }

  /** @deprecated Use `presentToken`. */
  bid(key: Uint8Array, token: FenceToken): Promise<Uint8Array> {
    return this.presentToken(key, token)
  }

  /** @deprecated Use `mergeSorted`. */
  mergeRun(entries: readonly Entry[], fromFormerOwner?: boolean): Promise<void> {
    return this.mergeSorted(entries, fromFormerOwner)
  }

  /** @deprecated Use `purgeTombstones`. */
  settle(tombstones: readonly Entry[]): Promise<number> {
    return this.purgeTombstones(tombstones)
  }

  /** @deprecated Use `containsAll`. */
  holds(entries: readonly Entry[]): Promise<boolean> {
    return this.containsAll(entries)
  }

  /** @deprecated Use `restoreRow`. */
  get mend(): LegacyRestoreRow | undefined {
    return this.legacyRestoreRow
  }

  set mend(restore: LegacyRestoreRow | undefined) {
    this.legacyRestoreRow = restore
    this.restoreRow = restore && toRestoreRow(restore)
  }

  /** @deprecated Use `onLostRowOverwritten`. */
  get overwritten(): VersionedStore['onLostRowOverwritten'] {
    return this.onLostRowOverwritten
  }

  set overwritten(listener: VersionedStore['onLostRowOverwritten']) {
    this.onLostRowOverwritten = listener
  }

  /** @deprecated Use `readWatermarks`. */
  async boundsNow(): Promise<LegacyWatermarkMap> {
    return toLegacyMap(await this.readWatermarks())
  }

  /** @deprecated Use `updateWatermarks`. */
  bind(
    spans: readonly Span[],
    change: (current: LegacyWatermarks) => LegacyWatermarks,
  ): Promise<void> {
    return this.updateWatermarks(spans, (current) => {
      const { promise, floor } = change(toLegacyWatermarks(current))
      return { writeBarrier: promise, purgeWatermark: floor }
    })
  }

  protected override startRestore(key: Uint8Array): ReturnType<RestoreRow> | undefined {
    return this.overridable.restoreRow?.(key)
  }

  protected override reportLostRowOverwritten(key: Uint8Array): void {
    this.overridable.onLostRowOverwritten?.(key)
  }
}

/** The callbacks were fields. A subclass that redeclares one bypasses its setter. */
function redirectStore(store: PublicVersionedStore): StoreCallbacks {
  return {
    get restoreRow() {
      const redeclared = Object.hasOwn(store, 'mend') ? store.mend : undefined
      return redeclared ? toRestoreRow(redeclared.bind(store)) : store.restoreRow?.bind(store)
    },
    get onLostRowOverwritten() {
      return (store.overwritten ?? store.onLostRowOverwritten)?.bind(store)
    },
  }
}

function toRestoreRow(restore: LegacyRestoreRow): RestoreRow {
  return async (key) => ((await restore(key)) === 'lost' ? 'lost' : 'restored')
}

function toLegacyWatermarks({ writeBarrier, purgeWatermark }: RepairWatermarks): LegacyWatermarks {
  return { promise: writeBarrier, floor: purgeWatermark }
}

function toLegacyMap(map: WatermarkMap): LegacyWatermarkMap {
  return {
    latest: map.highestBarrier,
    at: (key) => toLegacyWatermarks(map.at(key)),
    least: (span) => toLegacyWatermarks(map.lowestIn(span)),
    within: (span) =>
      map.splitSpan(span).map(({ from, to, watermarks }) => {
        return { from, to, bounds: toLegacyWatermarks(watermarks) }
      }),
  }
}

/** A `ReplicaOperation` under the field names of earlier releases. */
interface LegacyOperation {
  readonly level: ConsistencyLevel
  readonly ask: ReplicaCommand
  readonly mends?: boolean
  readonly ofMajority?: true
  readonly fills?: HostId
  readonly looks?: true
}

type Effects<Caller> = readonly HostedEffect<Caller>[]

/** The members that a data plane calls on itself. */
type OverridableMembers<Caller> = Pick<
  PublicDataPlane<Caller>,
  | 'canQueryTimestamps'
  | 'observeTimestamp'
  | 'getStorageKey'
  | 'timestampWrite'
  | 'startInternal'
  | 'handleLatestTimestamp'
>

/** Coordinates reads and writes of rows, and serves other coordinators as a replica. */
export class PublicDataPlane<Caller> extends HostedPlane<Caller> {
  protected readonly overridable: OverridableMembers<Caller> = redirectPlane(this)

  /** Whether all replicas can report their latest timestamp. */
  get canQueryTimestamps(): boolean {
    return super.supportsTimestampQueries
  }

  /**
   * Advances the clock to a timestamp from a row or another node.
   * @returns false if the timestamp is too far ahead and was ignored
   */
  observeTimestamp(time: HlcTime, now: Millis): boolean {
    return super.advanceClock(time, now)
  }

  /** Returns a row's storage key. */
  getStorageKey(row: Pick<PutRequest, 'keyspace' | 'key'>): Uint8Array {
    return super.encodeKey(row)
  }

  /** Encodes a client's write, with a timestamp later than `after` and than any observed one. */
  timestampWrite(
    request: PutRequest,
    key: Uint8Array,
    now: Millis,
    after?: HlcTime,
  ): Entry | undefined {
    return super.encodeWrite(request, key, now, after)
  }

  /** Starts an internal operation of this node. */
  startInternal(
    operation: ReplicaOperation,
    deadline: Millis,
    now: Millis,
  ): StartedRequest<HostedEffect<Caller>> {
    return super.startReplicaOperation(operation, deadline, now)
  }

  /** Reports the store's latest timestamp. */
  handleLatestTimestamp(ticket: Ticket, latest: HlcTime, now: Millis): Effects<Caller> {
    return super.handleTimestampResult(ticket, latest, now)
  }

  /** @deprecated Use `readClock`. */
  present(now: Millis): HlcTime {
    return this.readClock(now)
  }

  /** @deprecated Use `canServe`. */
  serves(request: ReplicaRowRequest): boolean {
    return this.canServe(request)
  }

  /** @deprecated Use `observeTimestamp`. */
  saw(time: HlcTime, now: Millis): boolean {
    return this.observeTimestamp(time, now)
  }

  /** @deprecated Use `getStorageKey`. */
  keyOf(row: Pick<PutRequest, 'keyspace' | 'key'>): Uint8Array {
    return this.getStorageKey(row)
  }

  /** @deprecated Use `handleRequest`. */
  called(caller: Caller, request: ReplicaRowRequest, now: Millis): Effects<Caller> {
    return this.handleRequest(caller, request, now)
  }

  /** @deprecated Use `handleReply`. */
  replied(call: Serial, reply: ReplicaReply, now: Millis): Effects<Caller> {
    return this.handleReply(call, reply, now)
  }

  /** @deprecated Use `handleCallFailure`. */
  lost(call: Serial, now: Millis): Effects<Caller> {
    return this.handleCallFailure(call, now)
  }

  /** @deprecated Use `handleWriteResult`. */
  stored(
    ticket: Ticket,
    ok: boolean,
    now: Millis,
    reason?: string,
    result?: WriteResult,
  ): Effects<Caller> {
    return this.handleWriteResult(ticket, ok, now, reason, result)
  }

  /** @deprecated Use `handleReadResult`. */
  found(ticket: Ticket, value: StoreReadResult, now: Millis): Effects<Caller> {
    return this.handleReadResult(ticket, value, now)
  }

  /** @deprecated Use `handleLatestTimestamp`. */
  timed(ticket: Ticket, latest: HlcTime, now: Millis): Effects<Caller> {
    return this.handleLatestTimestamp(ticket, latest, now)
  }

  /** @deprecated Use `tick`. */
  work(now: Millis): Effects<Caller> {
    return this.tick(now)
  }

  /** @deprecated Use `restoreRow`. */
  mend(key: Uint8Array, deadline: Millis, now: Millis): StartedRequest<HostedEffect<Caller>> {
    return this.restoreRow(key, deadline, now)
  }

  /** @deprecated Use `deliverHintedRow`. */
  fill(
    hostId: HostId,
    key: Uint8Array,
    deadline: Millis,
    now: Millis,
  ): StartedRequest<HostedEffect<Caller>> {
    return this.deliverHintedRow(hostId, key, deadline, now)
  }

  /** @deprecated Use `hasHeldRequests`. */
  get waits(): boolean {
    return this.hasHeldRequests
  }

  /** @deprecated Use `latestTime`. */
  get moment(): HlcTime {
    return this.latestTime
  }

  /** @deprecated Use `operationCount`. */
  get busy(): number {
    return this.operationCount
  }

  /** @deprecated Use `canQueryTimestamps`. */
  get knowsMoments(): boolean {
    return this.canQueryTimestamps
  }

  /** @deprecated Use `prepareWrite`. */
  stamped(request: PutRequest, now: Millis): StampedEntry | undefined
  /** @deprecated Use `timestampWrite`. */
  stamped(request: PutRequest, key: Uint8Array, now: Millis, after?: HlcTime): Entry | undefined
  stamped(
    request: PutRequest,
    keyOrNow: Uint8Array | Millis,
    now: Millis = 0,
    after?: HlcTime,
  ): Entry | StampedEntry | undefined {
    return typeof keyOrNow === 'number'
      ? this.prepareWrite(request, keyOrNow)
      : this.timestampWrite(request, keyOrNow, now, after)
  }

  /** @deprecated Use `startInternal`. */
  ask(
    { level, ask, mends, ofMajority, fills, looks }: LegacyOperation,
    deadline: Millis,
    now: Millis,
  ): StartedRequest<HostedEffect<Caller>> {
    const options = {
      ...(mends === true && { restoresLocalRow: mends }),
      ...(ofMajority && { globalQuorumOnly: ofMajority }),
      ...(fills !== undefined && { hintedReplica: fills }),
      ...(looks && { isPreWrite: looks }),
    }
    return this.startInternal({ level, command: ask, ...options }, deadline, now)
  }

  /** @deprecated Use `translateEffects`. */
  protected given(effects: readonly PlaneEffect<Caller>[]): Effects<Caller> {
    return super.translateEffects(effects)
  }

  protected override translateEffects(effects: readonly PlaneEffect<Caller>[]): Effects<Caller> {
    return this.given(effects)
  }

  /** @hidden */
  override get supportsTimestampQueries(): boolean {
    return this.overridable.canQueryTimestamps
  }

  /** @hidden */
  override advanceClock(time: HlcTime, now: Millis): boolean {
    return this.overridable.observeTimestamp(time, now)
  }

  /** @hidden */
  override encodeKey(row: Pick<PutRequest, 'keyspace' | 'key'>): Uint8Array {
    return this.overridable.getStorageKey(row)
  }

  /** @hidden */
  override encodeWrite(
    request: PutRequest,
    key: Uint8Array,
    now: Millis,
    after?: HlcTime,
  ): Entry | undefined {
    return this.overridable.timestampWrite(request, key, now, after)
  }

  /** @hidden */
  override startReplicaOperation(
    operation: ReplicaOperation,
    deadline: Millis,
    now: Millis,
  ): StartedRequest<HostedEffect<Caller>> {
    return this.overridable.startInternal(operation, deadline, now)
  }

  /** @hidden */
  override handleTimestampResult(ticket: Ticket, latest: HlcTime, now: Millis): Effects<Caller> {
    return this.overridable.handleLatestTimestamp(ticket, latest, now)
  }
}

function redirectPlane<Caller>(plane: PublicDataPlane<Caller>): OverridableMembers<Caller> {
  return {
    get canQueryTimestamps() {
      return plane.knowsMoments
    },
    observeTimestamp: (time, now) => plane.saw(time, now),
    getStorageKey: (row) => plane.keyOf(row),
    timestampWrite: (request, key, now, after) => plane.stamped(request, key, now, after),
    startInternal: (operation, deadline, now) =>
      plane.ask(toLegacyOperation(operation), deadline, now),
    handleLatestTimestamp: (ticket, latest, now) => plane.timed(ticket, latest, now),
  }
}

/** Converts the operations that `restoreRow` and `deliverHintedRow` start. */
function toLegacyOperation(operation: ReplicaOperation): LegacyOperation {
  const { level, command, restoresLocalRow, hintedReplica } = operation
  return {
    level,
    ask: command,
    ...(restoresLocalRow === true && { mends: restoresLocalRow }),
    ...(hintedReplica !== undefined && { fills: hintedReplica }),
  }
}
