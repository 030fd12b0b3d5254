/** What the checks know of the notes of a host on replicas that may lack writes, over all its lives. */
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
  /** What the disk has of its notes. */
  stored: StoredMisses = { missed: [] }
  /** What the node gossips of them. */
  said: Uint8Array | null = null
  /** Replicas that had not answered a write when this host crashed, or that it had not noted on disk; bounded by the hosts. */
  readonly unheard = new Set<HostId>()
  /** Whether the disk was replaced by an old one, so that notes are lost. */
  isSetBack = false
  /** How many writes each replica has not answered yet; bounded by the hosts. */
  private readonly open = new Map<HostId, number>()

  /** The last life of the host. */
  private life: Pick<NotesHost, 'plane' | 'sight'> | undefined

  /** Opens the notes in a new life of the host. @param write resolves when the disk can take the file */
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
    // Its own replica held requests back, maybe its own writes too, until it could trust its disk or had a record.
    if (this.life?.plane.waits === true) this.unheard.add(this.life.sight.self)
    for (const [hostId, count] of this.open) if (count > 0) this.unheard.add(hostId)
    const stored = new Set(this.stored.missed.map(({ hostId }) => hostId))
    for (const hostId of this.told) if (!stored.has(hostId)) this.unheard.add(hostId)
    this.open.clear()
    this.said = null
  }

  /** The replicas that may lack rows according to the node. */
  get told(): readonly HostId[] {
    return this.said === null ? [] : decodeMissedWrites(this.said).map(({ hostId }) => hostId)
  }

  /** Whether some replica has not answered yet. */
  get waits(): boolean {
    return [...this.open.values()].some((count) => count > 0)
  }

  /** Asks a replica, and notes a write that it has not answered yet. */
  ask(rpc: Rpc, ...question: Parameters<Rpc['ask']>): Promise<Uint8Array> {
    const [, method, body] = question
    const request = method === REPLICA_REQUEST_METHOD ? decodeReplicaRequest(body) : undefined
    const answer = rpc.ask(...question)
    return request?.ask.kind === 'write' ? this.until(request.to, answer) : answer
  }

  /** A replica is asked to take a write. @param answer settles when it has answered, or no answer will come */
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
