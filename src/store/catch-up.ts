/**
 * Pulls the rows that this store lacks from the other replicas. The agents order that for whole
 * ranges: after a store connects, after a ring change, and every twelve hours. They do not see a
 * write fail on a store that stays connected, so its coordinator tells that store where to look.
 */
import type { AgentTask } from './agent-link.ts'
import type { LocalRows } from './local-rows.ts'
import type { MissedIntervals, MissedWriteTable } from './missed-writes.ts'
import type { PageTransfer, TransferPeer } from './page-transfer.ts'
import { PeerRejection, type PeerCall } from './peer-messages.ts'
import type { Routing } from './routing.ts'
import type { TokenInterval } from './row-storage.ts'
import type { StoreRuntime } from './runtime.ts'
import { intersect, toIntervals } from './token-intervals.ts'

const NOTICE_TIMEOUT_MS = 5000

type RepairRound = Extract<AgentTask, { kind: 'promise' }>

interface CatchUpDeps {
  readonly routing: Routing
  readonly local: LocalRows
  readonly missed: MissedWriteTable
  readonly transfer: PageTransfer
  readonly call: PeerCall
  readonly runtime: StoreRuntime
}

export class StoreCatchUp {
  /** The replicas that were up, but did not take their last notice. */
  unreachable: readonly string[] = []
  private readonly deps: CatchUpDeps

  constructor(deps: CatchUpDeps) {
    this.deps = deps
  }

  /**
   * Returns the replicas whose rows of the range are now all here, and why others failed. The round
   * needs no write barrier, because tombstones are never purged.
   */
  async compare({ epoch, keyspace, range, replicas, upTo }: RepairRound, signal: AbortSignal) {
    const { routing } = this.deps
    await routing.reach(epoch)
    const up = replicas.filter(({ store }) => (store?.state ?? 'up') === 'up')
    // A round often follows the start of a store, whose address the routes do not have yet.
    const { nodes } = routing.table
    if (up.some(({ hostId, store }) => nodes.get(hostId)?.store?.address !== store?.address))
      await routing.refresh()
    const hostIds = up.map(({ hostId }) => hostId)
    // Each agent numbers the round differently, but all have `upTo` from its leader.
    return this.pullFromEach(hostIds, { epoch, keyspace, round: upTo }, toIntervals(range), signal)
  }

  /** Tells the other replicas where they have missed writes. What cannot be delivered is kept. */
  async notifyReplicas(signal: AbortSignal): Promise<void> {
    const { routing, missed } = this.deps
    const entries = missed.list().filter(({ hostId }) => hostId !== routing.servingHostId)
    if (entries.length > 0) await routing.refresh()
    const unreachable = new Set<string>()
    const notify = async (entry: MissedIntervals): Promise<void> => {
      const node = routing.table.nodes.get(entry.hostId)
      // Its agent may be cut off rather than stopped. The store then stays connected to it.
      if (node?.liveness === 'down') return
      // A store that is down compares all its ranges when it returns.
      const isDown = node === undefined || (node.store?.state ?? 'up') !== 'up'
      if (isDown || (await this.tryToNotify(entry, signal))) missed.remove(entry)
      else unreachable.add(entry.hostId)
    }
    await Promise.all(entries.map(notify))
    this.unreachable = [...unreachable]
  }

  /** Pulls the intervals in which this store has missed writes, and rejects if any remain. */
  async pullMissed(signal: AbortSignal): Promise<void> {
    const { routing, missed } = this.deps
    const entries = missed.list().filter(({ hostId }) => hostId === routing.servingHostId)
    // The writes may have failed because the routes were outdated.
    if (entries.length > 0) await routing.refresh()
    const errors: unknown[] = []
    for (const entry of entries)
      for (const interval of entry.intervals)
        try {
          await this.pullInterval(entry, interval, signal)
          missed.remove({ ...entry, intervals: [interval] })
        } catch (error) {
          errors.push(error)
        }
    if (errors.length > 0) throw errors[0]
  }

  private async tryToNotify(entry: MissedIntervals, signal: AbortSignal): Promise<boolean> {
    const { hostId: to, keyspace, intervals } = entry
    const timeout = AbortSignal.any([signal, this.deps.runtime.timeout(NOTICE_TIMEOUT_MS)])
    try {
      // With epoch 0, a store accepts the notice even while it cannot reach its agent.
      await this.deps.call({ kind: 'missed', to, epoch: 0, keyspace, intervals }, timeout)
      return true
    } catch (error) {
      // The store has restarted and compares all its ranges.
      return error instanceof Error && error.cause instanceof PeerRejection
    }
  }

  private async pullInterval(
    { hostId: self, keyspace }: MissedIntervals,
    interval: TokenInterval,
    signal: AbortSignal,
  ): Promise<void> {
    const { table } = this.deps.routing
    for (const { range, reads, writes } of table.findKeyspace(keyspace)?.routes ?? []) {
      const parts = toIntervals(range).flatMap((each) => intersect(each, interval))
      if (parts.length === 0 || !writes.flat().includes(self)) continue
      const others = reads.filter((hostId) => hostId !== self)
      const scope = { epoch: table.epoch, keyspace, round: this.deps.runtime.randomUuid() }
      const { errors } = await this.pullFromEach(others, scope, parts, signal)
      // An acknowledged write is on a majority, of which one replica is enough. With two replicas,
      // the write has failed, but the other one may have it.
      if (errors.length > 0 && 2 * errors.length >= reads.length) throw errors[0]
    }
  }

  /**
   * Takes one local page at a time to all replicas, so that it is scanned once. It asks one replica
   * after the other, so that each row is fetched once.
   */
  private async pullFromEach(
    hostIds: readonly string[],
    scope: Omit<TransferPeer, 'to'>,
    intervals: readonly TokenInterval[],
    signal: AbortSignal,
  ) {
    const reached = new Set(hostIds)
    const errors: unknown[] = []
    try {
      for (const interval of intervals)
        for await (const page of this.deps.transfer.readPages(scope, interval)) {
          for (const to of reached)
            await this.pullFrom({ ...scope, to }, page, signal).catch((error: unknown) => {
              reached.delete(to)
              errors.push(error)
            })
          if (reached.size === 0) return { reached: [], errors }
        }
    } catch (error) {
      // Local storage has failed, so no replica was compared to the end.
      return { reached: [], errors: hostIds.map(() => error) }
    }
    return { reached: [...reached], errors }
  }

  private async pullFrom(peer: TransferPeer, interval: TokenInterval, signal: AbortSignal) {
    const { routing, local, transfer } = this.deps
    for await (const { rows } of transfer.pull(peer, interval, signal))
      // At a later epoch, the range may have been dropped.
      await routing.runAtEpoch(peer.epoch, () => local.mergeInRound(peer, rows))
  }
}
