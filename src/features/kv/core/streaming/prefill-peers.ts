/**
 * Decides where a new replica gets its prefill: the first copy of a range that several nodes of its
 * datacenter gain at once. It waits for the first of its peers that is up and making progress, and
 * fetches the rows from an old replica only if there is none. A node waits only for peers that
 * precede it in the order of the range, so the first one never waits.
 *
 * A prefill only saves traffic, and may be incomplete or outdated. The range counts as streamed
 * once it has been compared with the old replicas, exactly as without a prefill.
 */
import type { Millis } from '../../../../base/machine.ts'
import type { Rpc } from '../../../../base/rpc.ts'
import type { WorkerClock } from '../../../../base/timers.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { StreamingView } from '../cluster-view.ts'
import { PrefillStatus, PrefillQuery } from './streaming-codec.ts'

export const PREFILL_STATUS_METHOD = 'prefill/status'
/** After a peer has reported that it lacks a span, it is not asked about any span for this long. */
export const PREFILL_POLL_INTERVAL_MS: Millis = 500
/** A peer that has received nothing for this long is no longer waited for. */
const PEER_STALL_TIMEOUT_MS: Millis = 20_000
const CALL_OPTIONS = { timeout: 5000 }

export type PrefillSource =
  | { readonly kind: 'peer'; readonly hostId: HostId }
  | { readonly kind: 'wait' }
  | { readonly kind: 'old-replica' }

interface PrefillPeersDeps {
  readonly cluster: Pick<StreamingView, 'canServeRows' | 'addressOf'>
  readonly rpc: Pick<Rpc, 'ask'>
  readonly time: Pick<WorkerClock, 'now'>
}

interface PeerProgress {
  /** The number of chunks that the peer last reported to have received. */
  receivedChunks: number | undefined
  /** When that number last changed. */
  changedAt: Millis
  nextPollAt: Millis
}

/** Tracks the other new replicas of one movement. */
export class PrefillPeers {
  private readonly deps: PrefillPeersDeps
  /** Bounded by the targets of the movement. */
  private readonly progress = new Map<HostId, PeerProgress>()

  constructor(deps: PrefillPeersDeps) {
    this.deps = deps
  }

  /** @param peers the new replicas that precede this node, in order */
  async selectSource(peers: readonly HostId[], query: PrefillQuery): Promise<PrefillSource> {
    const { cluster, time } = this.deps
    for (const hostId of peers) {
      if (!cluster.canServeRows(hostId)) continue
      const progress = this.progress.get(hostId) ?? {
        receivedChunks: undefined,
        changedAt: time.now(),
        nextPollAt: time.now(),
      }
      this.progress.set(hostId, progress)
      if (time.now() >= progress.nextPollAt && (await this.poll(hostId, query, progress)))
        return { kind: 'peer', hostId }
      if (time.now() - progress.changedAt < PEER_STALL_TIMEOUT_MS) return { kind: 'wait' }
    }
    return { kind: 'old-replica' }
  }

  /** Asks a peer whether it has a span, and updates its progress. */
  private async poll(peer: HostId, query: PrefillQuery, progress: PeerProgress): Promise<boolean> {
    const { cluster, rpc, time } = this.deps
    const address = cluster.addressOf(peer)
    if (address === undefined) return false
    const status = await rpc
      .ask(address, PREFILL_STATUS_METHOD, PrefillQuery.encode(query), CALL_OPTIONS)
      .then(PrefillStatus.decode, () => undefined)
    if (status !== undefined && status.receivedChunks !== progress.receivedChunks) {
      progress.receivedChunks = status.receivedChunks
      progress.changedAt = time.now()
    }
    if (status?.hasSpan === true) return true
    progress.nextPollAt = time.now() + PREFILL_POLL_INTERVAL_MS
    return false
  }
}
