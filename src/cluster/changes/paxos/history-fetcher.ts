/**
 * Fetches earlier ring records. A node that is new or was down for long has only the latest one.
 * Each earlier record is verified by its digest, so any member may send them.
 */
import { NEVER, type Millis } from '../../../base/machine.ts'
import type { Random } from '../../../base/random.ts'
import { RetryTimer } from '../../../base/timers.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { decodeRecord } from '../../record/record-codec.ts'
import type { RecordLog } from '../state/log.ts'
import { listPresentRingPeers, pickOtherPeer } from './record-sources.ts'
import type { RingDeps } from '../state/ring-deps.ts'

/**
 * Requests for an earlier record before this node assumes that no member still has it. While no
 * member is up, the delay doubles each time, to about two minutes in total.
 */
const MAX_HISTORY_ATTEMPTS = 6

interface HistoryDeps extends RingDeps {
  readonly log: RecordLog
}

export class HistoryFetcher {
  private readonly self: HostId
  private readonly deps: HistoryDeps
  private readonly random: Random
  private readonly retryTimer: RetryTimer
  private lastPeer: HostId | undefined
  /** Requests sent since an earlier record last arrived. */
  private attempts = 0
  /** The oldest local epoch at the time of the last request. */
  private fromEpoch = 0

  constructor(self: HostId, deps: HistoryDeps, timeout: Millis, random: Random) {
    this.self = self
    this.deps = deps
    this.random = random
    this.retryTimer = new RetryTimer(timeout)
  }

  get wakeAt(): Millis {
    return this.retryTimer.wakeAt
  }

  get isFetching(): boolean {
    return this.deps.log.canExtendHistory && this.attempts <= MAX_HISTORY_ATTEMPTS
  }

  /** Requests the records before the oldest local one, while the history limits allow. */
  tick(now: Millis): void {
    const { log, peers, outbox } = this.deps
    const { oldestEpoch, retryTimer } = this
    if (oldestEpoch !== this.fromEpoch) {
      this.fromEpoch = oldestEpoch
      this.attempts = 0
      retryTimer.wakeAt = now
    }
    if (!this.isFetching) return retryTimer.stop()
    if (!retryTimer.isDue(now)) return
    this.attempts++
    if (this.attempts > MAX_HISTORY_ATTEMPTS) {
      retryTimer.stop()
      return this.reportFetched(0)
    }
    const sources = listPresentRingPeers(peers, log.clusterId, this.self)
    this.lastPeer = pickOtherPeer(sources, this.lastPeer, this.random)
    if (this.lastPeer === undefined) return retryTimer.restart(now, 1 << this.attempts)
    retryTimer.restart(now)
    outbox.send(this.lastPeer, { kind: 'fetchHistory', epoch: oldestEpoch - 1 })
  }

  /** If the response adds nothing, another peer is tried at once. */
  handleHistory(records: readonly Uint8Array[]): void {
    const added = this.deps.log.prepend(records.flatMap((bytes) => decodeRecord(bytes) ?? []))
    if (added > 0) this.reportFetched(added)
    else if (this.retryTimer.wakeAt !== NEVER) this.retryTimer.wakeAt = 0
  }

  private get oldestEpoch(): number {
    return this.deps.log.oldest?.record.epoch ?? 0
  }

  private reportFetched(records: number): void {
    this.deps.outbox.emit({ kind: 'ring.recalled', oldest: this.oldestEpoch, records })
  }
}
