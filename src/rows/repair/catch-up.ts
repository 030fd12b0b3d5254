/**
 * Publishes whether this node is up to date. Coordinators ask a replica that is behind last.
 *
 * After a start the node is behind until every member that is up says that it has no hints for it. A member
 * that comes up is asked too, because it may have taken this node for down. So is one that tells of misses without
 * hints: the node is then behind until repair has proved its copies up to that time. Where its rows turn out to be an
 * older copy, such as a restored disk, or its disk has lost some, it is behind until all of them were compared.
 *
 * A node that is behind still answers. The other replicas have the writes that it lacks, and if it were silent,
 * no quorum could read while one more replica is down.
 */
import { beginning, encoded, struct, varint, type Infer } from '../../base/codec.js'
import type { Millis } from '../../base/machine.js'
import type { NodeSight } from '../node-sight.js'
import {
  RpcError,
  UNKNOWN_SERVICE,
  unknownQuestion,
  type Rpc,
  type Service,
} from '../../base/rpc.js'
import { hostId as hostIdOf } from '../../cluster/record/fields.js'
import { currentFactBytes, CURRENT_FACT } from '../../cluster/reports/current-fact.js'
import { readRepairFact, REPAIR_FACT } from '../../cluster/reports/repair-fact.js'
import { piecesOf } from './piece.js'
import type { Hints } from './hints.js'
import type { Proving } from '../../cluster/reports/proof.js'
import type { NodeCommand, NodeEvent } from '../../cluster/node.js'
import type { HostId } from '../../gossip/identity.js'
import { Stop, type WorkerClock } from '../../base/timers.js'

const LEFT = 'hints/left'
/** Milliseconds between two questions to members that have hints. */
const PERIOD = 1000
const ASKED = { timeout: 5000 }
/** A round proves rows up to a minute before it, and clocks are assumed to differ by less than another minute. */
const PROOF_LAG: Millis = 120_000
/** Members asked at a time. */
const AT_ONCE = 16

export interface CatchUpParts {
  readonly rpc: Pick<Rpc, 'ask'>
  readonly hints: Hints
  readonly proving: Pick<Proving, 'proofs'>
  readonly sight: Pick<
    NodeSight,
    'self' | 'record' | 'trusted' | 'isPresent' | 'addressOf' | 'keepsRows' | 'time' | 'said'
  >
  readonly time: WorkerClock
  /** The floor that its copies had to reach when an earlier run found that they are older ones, in epoch milliseconds. */
  readonly earlier?: Millis | undefined
  readonly command: (command: NodeCommand) => void
  /** Begins to give other nodes the rows for which there are hints here. */
  readonly play: () => void
  /** Told when a node has all rows that it missed by the word of this one. */
  readonly filled: (hostId: HostId) => void
}

export class CatchUp implements Pick<Service, 'answer'> {
  private readonly parts: CatchUpParts
  private readonly ending = new Stop()
  /**
   * Members that were asked, and whether they have said that they have no hints. An event after which they may have some
   * takes them out, so that an answer from before it does not count. Bounded by the members of the ring.
   */
  private readonly done = new Map<HostId, boolean>()
  private generation = 0
  private health = 0
  private isCurrent = false
  private asking = false
  private readonly time: WorkerClock
  private readonly began: Millis
  /** Set where the rows here were found to be an older copy: up to then they have to be compared, in epoch milliseconds. */
  private earlier: Millis | undefined
  /** Whether the disk has lost rows that are not back yet. */
  hasLost = false

  constructor(parts: CatchUpParts) {
    this.parts = parts
    this.time = parts.time
    this.began = this.time.now()
    this.earlier = parts.earlier
  }

  hear(event: NodeEvent): void {
    switch (event.kind) {
      case 'gossip.started':
      case 'self.reborn':
        this.generation = event.self.generation
        this.isCurrent = false
        this.done.clear()
        break
      case 'health.changed': {
        // While this node was in trouble others may have taken it for down, and written hints instead.
        const isWorse = event.score > this.health
        this.health = event.score
        if (!isWorse) return
        this.done.clear()
        break
      }
      case 'member.up':
        this.done.delete(event.member.hostId)
        break
      case 'member.facts':
        if (!event.keys.includes(REPAIR_FACT) || !this.isMissedBy(event.member.hostId)) return
        this.done.delete(event.member.hostId)
        break
      case 'ring.changed':
        break
      default:
        return
    }
    if (!this.asking && this.generation > 0) void this.askAll()
  }

  /** Takes note that the rows here are an older copy. @returns `earlier` for later runs; undefined where that is known */
  recalled(): Millis | undefined {
    if (this.earlier !== undefined) return undefined
    this.earlier = this.parts.sight.time(this.began) - PROOF_LAG
    this.tell(false)
    if (!this.asking) void this.askAll()
    return this.earlier
  }

  /** Takes note that the disk has lost rows, or that they are back. */
  lacks(hasLost: boolean): void {
    this.hasLost = hasLost
    if (hasLost) this.tell(false)
    if (!this.asking && this.generation > 0) void this.askAll()
  }

  /** Tells another node whether there are hints for it here. */
  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== LEFT) throw unknownQuestion(method)
    const asker = readAsker(body)
    if (asker === undefined) throw new Error('malformed catch-up request')
    return Uint8Array.of((await this.isLeft(asker)) ? 1 : 0)
  }

  /** Begins to ask, where this node knows that it lacks rows. */
  look(): void {
    if (!this.asking && this.generation > 0 && this.lacksOwn) void this.askAll()
  }

  private async isLeft({ hostId, provedTo }: Infer<typeof Asker>): Promise<boolean> {
    const { hints, play, filled } = this.parts
    await hints.proved(hostId, provedTo)
    play()
    const { count, more } = hints.of(hostId)
    const isLeft = count > 0 || more > 0
    if (!isLeft) filled(hostId)
    return isLeft
  }

  close(): void {
    this.ending.end()
  }

  private async askAll(): Promise<void> {
    this.asking = true
    for (let open = this.open; !this.ending.isOver; open = this.open) {
      const { sight } = this.parts
      // Without a majority this node does not know yet which members are up.
      const isKnown = sight.record !== undefined && sight.trusted
      if (isKnown && open.length === 0 && !this.isOutdated) break
      const left: (boolean | undefined)[] = []
      for (let from = 0; from < open.length; from += AT_ONCE)
        left.push(
          ...(await Promise.all(open.slice(from, from + AT_ONCE).map((to) => this.ask(to)))),
        )
      open.forEach((hostId, i) => {
        if (left[i] === false && this.done.has(hostId)) this.done.set(hostId, true)
      })
      if (left.includes(true)) this.tell(false)
      if (!isKnown || this.open.length > 0 || this.isOutdated)
        await this.time.sleep(PERIOD, this.ending)
    }
    this.asking = false
    if (!this.ending.isOver) this.tell(true)
  }

  /** Members that are up, keep rows, and have not said that they have no hints. */
  private get open(): readonly HostId[] {
    const { sight } = this.parts
    const others = (sight.record?.members ?? [])
      .map(({ hostId }) => hostId)
      .filter((hostId) => hostId !== sight.self && this.done.get(hostId) !== true)
      .filter((hostId) => sight.isPresent(hostId) && sight.keepsRows(hostId))
    return this.lacksOwn ? [...others, sight.self] : others
  }

  /** Whether a member says that this node has missed rows for which it has no hints. Only a question ends that. */
  private isMissedBy(member: HostId): boolean {
    const { sight } = this.parts
    const { hints } = readRepairFact(sight.said(REPAIR_FACT).get(member) ?? new Uint8Array())
    return hints.some(({ hostId, more }) => hostId === sight.self && more > 0)
  }

  /** Whether this node has coordinated writes that its own disk refused, as a full one does. */
  private get lacksOwn(): boolean {
    const { hints, sight } = this.parts
    const { count, more } = hints.of(sight.self)
    return count > 0 || more > 0
  }

  /** Whether a member has hints for this node; undefined where it does not answer. */
  private async ask(hostId: HostId): Promise<boolean | undefined> {
    const { rpc, sight } = this.parts
    if (hostId === sight.self) return this.isLeft({ hostId, provedTo: this.provedTo })
    const address = sight.addressOf(hostId)
    if (address === undefined) return undefined
    this.done.set(hostId, false)
    const asker = { hostId: sight.self, provedTo: this.provedTo }
    return rpc.ask(address, LEFT, encoded(Asker, asker, 32), ASKED).then(
      ([left]) => left !== 0,
      // Released builds have no hints.
      (error: unknown) =>
        error instanceof RpcError && error.code === UNKNOWN_SERVICE ? false : undefined,
    )
  }

  /** Whether the rows are an older copy, or lack some, and were not compared as a whole yet. */
  private get isOutdated(): boolean {
    return this.hasLost || (this.earlier !== undefined && this.provedTo < this.earlier)
  }

  /** All rows that were written before this time are here. */
  get provedTo(): Millis {
    const { proving, sight, time } = this.parts
    const { proofs } = proving
    if (proofs.length > 0) return Math.min(...proofs.map(({ upTo }) => upTo ?? 0))
    // A node that keeps no range, and is about to get none, lacks nothing, and no round would ever say so.
    const { record, self } = sight
    const isBare = record?.moves.length === 0 && piecesOf(record, self, 1).length === 0
    return isBare ? Math.floor(sight.time(time.now())) : 0
  }

  private tell(isCurrent: boolean): void {
    if (isCurrent === this.isCurrent) return
    this.isCurrent = isCurrent
    const value = isCurrent ? currentFactBytes(this.generation) : null
    this.parts.command({ kind: 'publish', key: CURRENT_FACT, value })
  }
}

/** The node that asks for its hints, and up to which time its copies are proved. */
const Asker = struct({ hostId: hostIdOf, provedTo: varint })

/** @returns undefined for junk */
export function readAsker(body: Uint8Array): Infer<typeof Asker> | undefined {
  return beginning(Asker, body)
}
