/** Streams the ranges that this store gains, and hands over and deletes those that it has lost. */
import { anySignal } from '../client/any-signal.js'
import type { DataPlaneTask } from '../client/client.js'
import type { PeerCall } from './coordinator.js'
import { readPages, type LocalRows } from './local-rows.js'
import type { PeerRequest } from './peer-messages.js'
import type { Routing } from './routing.js'
import { toIntervals, WHOLE_RING } from './token-intervals.js'

const PAGE_TIMEOUT_MS = 30_000

type CopyTask = Extract<DataPlaneTask, { kind: 'copy' }>
type DropTask = Extract<DataPlaneTask, { kind: 'drop' }>
type RangeTask = CopyTask['tasks'][number]
type Peer = RangeTask['others'][number]

/** Each method rejects if it cannot finish now, and can be called again. */
export class RangeTasks {
  private readonly routing: Routing
  private readonly local: LocalRows
  private readonly call: PeerCall

  constructor(routing: Routing, local: LocalRows, call: PeerCall) {
    this.routing = routing
    this.local = local
    this.call = call
  }

  async stream({ move, epoch, tasks }: CopyTask, signal: AbortSignal): Promise<void> {
    const streamed = new Set(await this.local.list('streamed'))
    for (const task of tasks) {
      const name = [move, task.keyspace, ...task.range].join(' ')
      if (streamed.has(name)) continue
      await this.streamRange(task, epoch, signal)
      await this.local.add('streamed', name)
    }
  }

  async drop({ epoch, ranges, keyspaces }: DropTask, signal: AbortSignal): Promise<void> {
    const { local, routing } = this
    if (routing.table.epoch < epoch) await routing.refresh()
    // No movement is in progress at the epoch of a drop.
    await routing.runAtEpoch(epoch, async () =>
      local.remove('streamed', await local.list('streamed')),
    )
    for (const { keyspace, range, owners } of ranges)
      for (const interval of toIntervals(range))
        for await (const rows of readPages(interval, (rest) => local.readPage(keyspace, rest))) {
          for (const owner of owners)
            await this.callPeer(
              owner,
              { kind: 'handover', to: owner.hostId, epoch, keyspace, rows },
              signal,
            )
          await routing.runAtEpoch(epoch, () => local.delete(keyspace, rows))
        }
    for (const keyspace of await local.list('keyspaces')) {
      if (keyspaces.includes(keyspace)) continue
      for await (const rows of readPages(WHOLE_RING, (rest) => local.readPage(keyspace, rest)))
        await routing.runAtEpoch(epoch, () => local.delete(keyspace, rows))
      await routing.runAtEpoch(epoch, () => local.remove('keyspaces', [keyspace]))
    }
  }

  /** Streams from the source or, failing that, from enough other replicas to meet every quorum. */
  private async streamRange(task: RangeTask, epoch: number, signal: AbortSignal): Promise<void> {
    const { source, others, quorums } = task
    const reached = new Set<string>()
    const errors: unknown[] = []
    for (const peer of source === null ? others : [source, ...others]) {
      try {
        await this.pull(peer, task, epoch, signal)
        if (peer === source) return
        reached.add(peer.hostId)
      } catch (error) {
        signal.throwIfAborted()
        errors.push(error)
      }
    }
    const isEnough = quorums.every(
      ({ of, needed }) => of.filter((id) => reached.has(id)).length >= needed,
    )
    // Without quorums, nothing can stand in for a source.
    if (!isEnough || (source !== null && quorums.length === 0)) throw errors[0]
  }

  private async pull(
    peer: Peer,
    { keyspace, range }: RangeTask,
    epoch: number,
    signal: AbortSignal,
  ): Promise<void> {
    const request = { kind: 'scan', to: peer.hostId, epoch, keyspace } as const
    for (const interval of toIntervals(range))
      for await (const rows of readPages(interval, (rest) =>
        this.callPeer(peer, { ...request, ...rest }, signal),
      )) {
        signal.throwIfAborted()
        await this.local.merge(keyspace, rows)
      }
  }

  /** The routes are fetched again after a failure, so their address is newer than the task's. */
  private callPeer({ hostId, store }: Peer, request: PeerRequest, signal: AbortSignal) {
    const address = this.routing.table.getAddress(hostId) ?? store?.address ?? undefined
    return this.call(request, address, anySignal([signal, AbortSignal.timeout(PAGE_TIMEOUT_MS)]))
  }
}
