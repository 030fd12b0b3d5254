/**
 * A seeded simulation of data planes with reordered and lost messages, skewed clocks and restarts.
 */
import { assertDefined } from '../../src/base/assert.js'
import { Random } from '../../src/base/random.js'
import { encodeUtf8, readUtf8 } from '../../src/base/utf8.js'
import { maxHlcTime, MIN_HLC_TIME, type HlcTime } from '../../src/features/kv/core/hybrid-clock.js'
import type { RowOperationOutcome } from '../../src/features/kv/core/requests/coordinator.js'
import { DataPlane, type PlaneEffect } from '../../src/features/kv/core/requests/data-plane.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { decodeVersionTimestamp } from '../../src/features/kv/core/row.js'
import {
  decodeVersionTime,
  decodeRowVersion,
  type Fence,
  type RowTimestamp,
} from '../../src/features/kv/core/version.js'
import { RowStore } from '../../simulations/data/row-store.js'

const KEY = encodeUtf8('row')
const TIMEOUT_MS = 60

/** A client's read or write, pending or completed. */
export interface ClientOperation {
  readonly startedAt: number
  readonly token: number
  /** The value written, null for a delete, or undefined for a read. */
  readonly valueWritten?: string | null
  /** When the operation succeeded. Unset if it is pending or failed. */
  completedAt?: number
  /** The value that was read. */
  valueRead?: string | null
  /** The timestamp of the version read or written, as JSON. */
  stamp?: string
  outcome?: RowOperationOutcome
}

interface Disk {
  readonly rows: RowStore
  /** The highest timestamp written to this disk. */
  latest: HlcTime
}

/** A node's process, which is replaced on restart. */
interface Host {
  readonly self: string
  readonly plane: DataPlane<Caller>
  readonly disk: Disk
  readonly pendingOperations: Map<number, ClientOperation>
}

interface Caller {
  readonly from: Host
  readonly call: number
}

export interface LossyClusterOptions {
  /** Each message is lost with probability 1 / this value. */
  readonly lossOneIn?: number
  /** Upper bound on the clock offset between nodes, in milliseconds. */
  readonly maxClockSkew?: number
}

export class LossyCluster {
  now = 0
  readonly operations: ClientOperation[] = []
  private readonly random: Random
  private readonly record: RingRecord
  private readonly lossOneIn: number
  private readonly maxClockSkew: number
  private readonly hosts = new Map<string, Host>()
  /** Pending messages and disk operations, which complete in random order. */
  private readonly inFlight: (() => void)[] = []

  constructor(
    seed: number,
    record: RingRecord,
    { lossOneIn = 12, maxClockSkew = 40 }: LossyClusterOptions = {},
  ) {
    this.random = Random.from(seed)
    this.record = record
    this.lossOneIn = lossOneIn
    this.maxClockSkew = maxClockSkew
    for (const { hostId } of record.members)
      this.start(hostId, { rows: new RowStore(), latest: MIN_HLC_TIME })
  }

  /** Restarts one random node or all nodes, with new clock offsets. Only the disks survive. */
  restart(restartAll: boolean): void {
    const hosts = restartAll ? [...this.hosts.values()] : [this.pickRandomHost()]
    for (const { self, disk } of hosts) this.start(self, disk)
  }

  /**
   * Submits a client operation to a random node.
   *
   * @param valueWritten the value to write; omit it to read
   * @param retryTimestamp the timestamp of an earlier attempt to reuse
   */
  submit(
    fence: Fence | undefined,
    valueWritten?: string | null,
    retryTimestamp?: RowTimestamp,
  ): ClientOperation {
    const host = this.pickRandomHost()
    const target = { keyspace: 'shop', key: KEY, level: 'QUORUM', ...(fence && { fence }) } as const
    const deadline = this.now + TIMEOUT_MS
    const token = fence?.token ?? 0
    const operation: ClientOperation = {
      startedAt: this.now,
      token,
      ...(valueWritten !== undefined && { valueWritten }),
    }
    this.operations.push(operation)
    const value = typeof valueWritten === 'string' ? encodeUtf8(valueWritten) : null
    const started =
      valueWritten === undefined
        ? host.plane.get(target, deadline, this.now)
        : host.plane.put(
            {
              ...target,
              value,
              seen: MIN_HLC_TIME,
              ...(retryTimestamp && { again: retryTimestamp }),
            },
            deadline,
            this.now,
          )
    if (!('operation' in started)) throw new Error(started.kind)
    host.pendingOperations.set(started.operation, operation)
    this.applyEffects(host, started.effects)
    return operation
  }

  /** Advances time by one tick, completes one random pending event and fires due timers. */
  step(): void {
    this.now++
    if (this.inFlight.length > 0) {
      const [next] = this.inFlight.splice(this.random.int(this.inFlight.length), 1)
      next?.()
    }
    for (const host of this.hosts.values())
      if (host.plane.wakeAt <= this.now) this.applyEffects(host, host.plane.tick(this.now))
  }

  runUntilIdle(): void {
    for (let ticks = 0; ticks < 4 * TIMEOUT_MS || this.inFlight.length > 0; ticks++) this.step()
  }

  private start(self: string, disk: Disk): void {
    const { record } = this
    const ring = { record, history: [record], trusted: true, isPresent: () => true }
    const clockOffset = this.random.int(this.maxClockSkew)
    const plane = new DataPlane<Caller>(
      { self, dc: 'dc1', ...ring },
      { at: (now) => 1000 + now + clockOffset },
    )
    this.hosts.set(self, { self, plane, disk, pendingOperations: new Map() })
  }

  private pickRandomHost(): Host {
    return this.random.pick([...this.hosts.values()])
  }

  /** Queues an event for a host. The event is dropped if the host restarts first. */
  private enqueue(host: Host, handle: () => readonly PlaneEffect<Caller>[]): void {
    this.inFlight.push(() => {
      if (this.hosts.get(host.self) === host) this.applyEffects(host, handle())
    })
  }

  private applyEffects(host: Host, effects: readonly PlaneEffect<Caller>[]): void {
    const { plane, disk } = host
    for (const effect of effects) {
      switch (effect.kind) {
        case 'call': {
          const { to, request, call } = effect
          if (this.random.int(this.lossOneIn) === 0)
            this.enqueue(host, () => plane.handleCallFailure(call, this.now))
          else
            this.inFlight.push(() => {
              const other = assertDefined(this.hosts.get(to), 'a node')
              this.applyEffects(
                other,
                other.plane.handleRequest({ from: host, call }, request, this.now),
              )
            })
          break
        }
        case 'reply': {
          const { to, reply } = effect
          const isLost = this.random.int(this.lossOneIn) === 0
          const coordinator = to.from.plane
          this.enqueue(to.from, () =>
            isLost
              ? coordinator.handleCallFailure(to.call, this.now)
              : coordinator.handleReply(to.call, reply, this.now),
          )
          break
        }
        case 'write':
          this.enqueue(host, () => {
            disk.latest = maxHlcTime(disk.latest, decodeVersionTime(effect.entry.value))
            const writeResult = disk.rows.merge(effect.entry, effect.origin)
            return plane.handleWriteResult(effect.ticket, true, this.now, undefined, writeResult)
          })
          break
        case 'read':
          this.enqueue(host, () =>
            plane.handleReadResult(effect.ticket, disk.rows.get(effect.key), this.now),
          )
          break
        case 'bid':
          this.enqueue(host, () => {
            const stored = disk.rows.presentFencingToken(effect.key, effect.bid)
            return plane.handleReadResult(effect.ticket, stored, this.now)
          })
          break
        case 'moment':
          this.enqueue(host, () =>
            plane.handleLatestTimestamp(effect.ticket, disk.latest, this.now),
          )
          break
        case 'behind':
        case 'missed':
          break
        case 'done':
          this.recordOutcome(
            assertDefined(host.pendingOperations.get(effect.operation), 'a pending operation'),
            effect,
          )
      }
    }
  }

  private recordOutcome(
    operation: ClientOperation,
    { outcome, tried }: Extract<PlaneEffect<Caller>, { kind: 'done' }>,
  ): void {
    operation.outcome = outcome
    if (tried !== undefined) operation.stamp = formatTimestamp(tried.value)
    if (outcome.kind === 'failed') return
    operation.completedAt = this.now
    if (outcome.kind !== 'row') return
    const value = outcome.value && decodeRowVersion(outcome.value)?.value
    operation.valueRead = value ? assertDefined(readUtf8(value), 'text') : null
    operation.stamp = outcome.value === null ? 'none' : formatTimestamp(outcome.value)
  }
}

function formatTimestamp(version: Uint8Array): string {
  return JSON.stringify(decodeVersionTimestamp(version))
}
