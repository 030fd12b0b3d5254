/** Streams the ranges that this store gains, and hands over and deletes those that it has lost. */
import type { AgentTask } from './agent-link.ts'
import type { LocalRows } from './local-rows.ts'
import type { PageTransfer, TransferPeer } from './page-transfer.ts'
import type { Routing } from './routing.ts'
import type { TokenInterval } from './row-storage.ts'
import { getRowBytes } from './throttle.ts'
import { toIntervals, WHOLE_RING } from './token-intervals.ts'

const POSITION_DIGITS = 20
/** The position after the last token of the ring. */
const END_POSITION = WHOLE_RING.last + 1n

type CopyTask = Extract<AgentTask, { kind: 'copy' }>
type DropTask = Extract<AgentTask, { kind: 'drop' }>
type RangeTask = CopyTask['tasks'][number]

/** What the agent is told about the streaming for one movement. */
export interface StreamStatus {
  rangesDone: number
  bytes: number
  /** Why the last attempt failed, until more rows are stored. */
  error?: string | undefined
}

/** One attempt to stream the ranges of a movement. */
interface Stream {
  readonly epoch: number
  /** The finished ranges, and the positions in the others, when the attempt began. */
  readonly saved: ReadonlyMap<string, string>
  readonly status: StreamStatus
  readonly signal: AbortSignal
}

/** Each method rejects if it cannot finish now, and can be called again. */
export class RangeTasks {
  /** The keyspaces that the last cleanup kept, although the ring does not list them. */
  unlisted: readonly string[] = []
  private readonly routing: Routing
  private readonly local: LocalRows
  private readonly transfer: PageTransfer

  constructor(routing: Routing, local: LocalRows, transfer: PageTransfer) {
    this.routing = routing
    this.local = local
    this.transfer = transfer
  }

  async stream(
    { move, epoch, tasks }: CopyTask,
    status: StreamStatus,
    signal: AbortSignal,
  ): Promise<void> {
    await this.routing.reach(epoch)
    const saved = await this.local.list('streamed')
    for (const [i, task] of tasks.entries()) {
      const name = [move, task.keyspace, ...task.range].join(' ')
      if (!saved.has(name)) {
        await this.streamRange(name, task, { epoch, saved, status, signal })
        await this.local.add('streamed', name)
      }
      status.rangesDone = Math.max(status.rangesDone, i + 1)
    }
  }

  /** A range whose owner is down does not keep the others from being dropped. */
  async drop(task: DropTask, signal: AbortSignal): Promise<void> {
    const { epoch, ranges } = task
    const { local, routing } = this
    // Fetching the routes checks the ring. The task may be from an agent that was redeployed since.
    await routing.refresh()
    // No movement is in progress at the epoch of a drop.
    await routing.runAtEpoch(epoch, () => local.remove('streamed'))
    const errors: unknown[] = []
    for (const { keyspace, range, owners } of ranges) {
      const hostIds = owners.map(({ hostId }) => hostId)
      for (const interval of toIntervals(range))
        await this.dropRows({ epoch, keyspace }, interval, hostIds, signal).catch(
          (error: unknown) => errors.push(error),
        )
    }
    this.unlisted = await this.dropKeyspaces(task, signal)
    if (errors.length > 0) throw errors[0]
  }

  /**
   * Deletes only the keyspaces that the agent knows to have been dropped. A ring that was restored
   * from a backup lacks others too.
   * @returns the unlisted keyspaces that still have rows
   */
  private async dropKeyspaces(
    { epoch, keyspaces, dropped = [] }: DropTask,
    signal: AbortSignal,
  ): Promise<string[]> {
    const { local, routing } = this
    const kept: string[] = []
    for (const keyspace of (await local.list('keyspaces')).keys()) {
      if (keyspaces.includes(keyspace)) continue
      if (dropped.includes(keyspace))
        await this.dropRows({ epoch, keyspace }, WHOLE_RING, [], signal)
      else if ((await local.readPage({ keyspace }, WHOLE_RING)).rows.length > 0) {
        kept.push(keyspace)
        continue
      }
      await routing.runAtEpoch(epoch, () => local.remove('keyspaces', keyspace))
    }
    return kept
  }

  /** Deletes each page once all owners have it. */
  private async dropRows(
    { epoch, keyspace }: Omit<TransferPeer, 'to'>,
    interval: TokenInterval,
    owners: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    signal.throwIfAborted()
    for await (const page of this.local.readPages({ keyspace }, interval)) {
      for (const to of owners) await this.transfer.push({ to, epoch, keyspace }, page, signal)
      signal.throwIfAborted()
      await this.routing.runAtEpoch(epoch, () => this.local.delete(keyspace, page.rows))
    }
  }

  /** Streams from the source or, failing that, from enough other replicas to meet every quorum. */
  private async streamRange(name: string, task: RangeTask, stream: Stream): Promise<void> {
    const { keyspace, source, others, quorums } = task
    const reached = new Set<string>()
    const errors: unknown[] = []
    for (const peer of source === null ? others : [source, ...others]) {
      try {
        const from = { to: peer.hostId, epoch: stream.epoch, keyspace }
        for (const interval of toIntervals(task.range))
          await this.pull(`${name} ${peer.hostId} ${interval.first}`, from, interval, stream)
        if (peer === source) return
        reached.add(peer.hostId)
      } catch (error) {
        stream.signal.throwIfAborted()
        errors.push(error)
      }
    }
    const isEnough = quorums.every(
      ({ of, needed }) => of.filter((id) => reached.has(id)).length >= needed,
    )
    // Without quorums, nothing can stand in for a source.
    if (!isEnough || (source !== null && quorums.length === 0)) throw errors[0]
  }

  /** Continues at the position that is saved under `name`, and saves it after each page. */
  private async pull(
    name: string,
    peer: TransferPeer,
    { first, last }: TokenInterval,
    { saved, status, signal }: Stream,
  ): Promise<void> {
    const position = saved.get(name)
    const rest = { first: position === undefined ? first : decodePosition(position), last }
    if (rest.first > last) return
    for await (const { rows, next } of this.transfer.pull(peer, rest, signal)) {
      await this.local.merge(peer.keyspace, rows)
      await this.local.add('streamed', name, encodePosition(next ?? END_POSITION))
      status.bytes += getRowBytes(rows)
      status.error = undefined
    }
  }
}

/** A position is stored as a version, so a later one must sort later. */
function encodePosition(token: bigint): string {
  return String(token - WHOLE_RING.first).padStart(POSITION_DIGITS, '0')
}

function decodePosition(version: string): bigint {
  return BigInt(version) + WHOLE_RING.first
}
