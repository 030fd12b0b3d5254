/**
 * Tracks a host's missed-write log (the replicas that may lack writes) across restarts, for the
 * checks.
 */
import type { Millis } from '../../src/base/machine.js'
import { REPLICA_REQUEST_METHOD } from '../../src/rows/requests/key-value.js'
import { MissedLog, type StoredMisses } from '../../src/rows/requests/missed-log.js'
import type { ServiceClock } from '../../src/base/timers.js'
import type { NodeSight } from '../../src/rows/cluster-view.js'
import { decodeReplicaRequest } from '../../src/rows/requests/request-codec.js'
import type { Rpc } from '../../src/base/rpc.js'
import type { NodeCommand } from '../../src/cluster/node.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { WatchedPlane } from './watched-plane.js'
import { decodeMissedWrites } from '../../src/cluster/reports/missed-writes-metadata.js'

interface NotesHost {
  /** The clock and the timers of the host. */
  readonly process: { readonly now: Millis; readonly time: Pick<ServiceClock, 'after'> }
  readonly sight: Pick<NodeSight, 'self' | 'time'>
  readonly plane: Pick<WatchedPlane, 'waits'>
  readonly command: (command: NodeCommand) => void
}

export class MissedNotes {
  /** The log as stored on disk. */
  stored: StoredMisses = { missed: [] }
  /** The log as published in gossip. */
  said: Uint8Array | null = null
  /**
   * Replicas whose missed writes a crash of this host may have left unrecorded: a response was
   * outstanding, or the entry was not yet on disk; bounded by the hosts.
   */
  readonly unheard = new Set<HostId>()
  /** Whether the disk was replaced by a stale one, which loses log entries. */
  isSetBack = false
  /** The number of writes in flight to each replica; bounded by the hosts. */
  private readonly open = new Map<HostId, number>()

  private life: Pick<NotesHost, 'plane' | 'sight'> | undefined

  /**
   * Opens the log after the host starts.
   * @param write resolves when the disk has accepted the file
   */
  log(host: NotesHost, write: () => Promise<void>): MissedLog {
    const { process, sight, command } = host
    this.begin()
    this.life = host
    const log = new MissedLog(this.stored, {
      write: async (stored) => {
        await write()
        this.stored = stored
      },
      after: process.time.after,
      wall: () => sight.time(process.now),
    })
    log.connect((told) => {
      if (told.kind === 'publish') this.said = told.value
      command(told)
    })
    return log
  }

  private begin(): void {
    // The local replica was deferring requests, possibly including local writes, until it had
    // validated its disk and had a ring record.
    if (this.life?.plane.waits === true) this.unheard.add(this.life.sight.self)
    for (const [hostId, count] of this.open) if (count > 0) this.unheard.add(hostId)
    const stored = new Set(this.stored.missed.map(({ hostId }) => hostId))
    for (const hostId of this.told) if (!stored.has(hostId)) this.unheard.add(hostId)
    this.open.clear()
    this.said = null
  }

  /** The replicas that the node reports as possibly missing rows. */
  get told(): readonly HostId[] {
    return this.said === null ? [] : decodeMissedWrites(this.said).map(({ hostId }) => hostId)
  }

  get waits(): boolean {
    return [...this.open.values()].some((count) => count > 0)
  }

  /** Sends an RPC to a replica, and tracks it while in flight if it is a write. */
  ask(rpc: Rpc, ...question: Parameters<Rpc['ask']>): Promise<Uint8Array> {
    const [, method, body] = question
    const request = method === REPLICA_REQUEST_METHOD ? decodeReplicaRequest(body) : undefined
    const answer = rpc.ask(...question)
    return request?.ask.kind === 'write' ? this.until(request.to, answer) : answer
  }

  /**
   * Counts a write to a replica as in flight.
   * @param answer settles when the replica responds or the call fails
   */
  async until<T>(hostId: HostId, answer: Promise<T>): Promise<T> {
    const { open } = this
    open.set(hostId, (open.get(hostId) ?? 0) + 1)
    try {
      return await answer
    } finally {
      open.set(hostId, (open.get(hostId) ?? 0) - 1)
    }
  }
}
