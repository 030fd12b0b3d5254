/**
 * Publishes whether this replica is up to date. Coordinators contact replicas that are behind last.
 *
 * After a start, the node is behind until every live member confirms that it has no hints for it. A
 * member that comes up is polled too, because it may have considered this node down. So is a member
 * that reports missed writes without hints; the node is then behind until repair has covered that
 * time. If its disk turns out to be stale (restored from a backup, say) or has lost rows, it is
 * behind until all rows have been repaired.
 *
 * A node that is behind still serves requests. Other replicas have the writes that it lacks, and
 * without it no quorum read could succeed while one more replica is down.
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
const PERIOD = 1000
const ASKED = { timeout: 5000 }
/**
 * A repair round covers rows up to one minute before it, and clocks are assumed to differ by less
 * than another minute.
 */
const PROOF_LAG: Millis = 120_000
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
  /**
   * Set if a previous run found the disk stale: the time that repair must reach, in epoch
   * milliseconds.
   */
  readonly earlier?: Millis | undefined
  readonly command: (command: NodeCommand) => void
  /** Starts replaying this node's hints to other nodes. */
  readonly play: () => void
  /** Called when this node knows of no more writes that a replica has missed. */
  readonly filled: (hostId: HostId) => void
}

export class CatchUp implements Pick<Service, 'answer'> {
  private readonly parts: CatchUpParts
  private readonly ending = new Stop()
  /**
   * The polled members, and whether each has confirmed that it has no hints. An event that may
   * create hints removes the member, so that a response from before the event is ignored. Bounded
   * by the ring's members.
   */
  private readonly done = new Map<HostId, boolean>()
  private generation = 0
  private health = 0
  private isCurrent = false
  private asking = false
  private readonly time: WorkerClock
  private readonly began: Millis
  /**
   * Set if the disk was found to be stale: the time that repair must reach, in epoch milliseconds.
   */
  private earlier: Millis | undefined
  /** Whether the disk has lost rows that have not been restored yet. */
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
        // While this node was unhealthy, other nodes may have considered it down and stored hints
        // for it.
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

  /**
   * Records that the disk is stale.
   * @returns the time that repair must reach, for the caller to persist; undefined if the disk was
   *   already marked
   */
  recalled(): Millis | undefined {
    if (this.earlier !== undefined) return undefined
    this.earlier = this.parts.sight.time(this.began) - PROOF_LAG
    this.tell(false)
    if (!this.asking) void this.askAll()
    return this.earlier
  }

  /** Records that the disk has lost rows, or that they have been restored. */
  lacks(hasLost: boolean): void {
    this.hasLost = hasLost
    if (hasLost) this.tell(false)
    if (!this.asking && this.generation > 0) void this.askAll()
  }

  /** Responds with whether this node has hints for the requester. */
  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== LEFT) throw unknownQuestion(method)
    const asker = readAsker(body)
    if (asker === undefined) throw new Error('malformed catch-up request')
    return Uint8Array.of((await this.isLeft(asker)) ? 1 : 0)
  }

  /** Starts polling if this node has hints for itself. */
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
      // Until it has reached a quorum, this node does not know which members are up.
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

  /** Live members that store rows and have not confirmed that they have no hints for this node. */
  private get open(): readonly HostId[] {
    const { sight } = this.parts
    const others = (sight.record?.members ?? [])
      .map(({ hostId }) => hostId)
      .filter((hostId) => hostId !== sight.self && this.done.get(hostId) !== true)
      .filter((hostId) => sight.isPresent(hostId) && sight.keepsRows(hostId))
    return this.lacksOwn ? [...others, sight.self] : others
  }

  /**
   * Whether a member's metadata reports writes that this node missed and for which there are no
   * hints. Only polling that member clears the report.
   */
  private isMissedBy(member: HostId): boolean {
    const { sight } = this.parts
    const { hints } = readRepairFact(sight.said(REPAIR_FACT).get(member) ?? new Uint8Array())
    return hints.some(({ hostId, more }) => hostId === sight.self && more > 0)
  }

  /**
   * Whether this node coordinated writes that its own disk rejected, for example because it was
   * full.
   */
  private get lacksOwn(): boolean {
    const { hints, sight } = this.parts
    const { count, more } = hints.of(sight.self)
    return count > 0 || more > 0
  }

  /** Returns whether a member has hints for this node, or undefined if it does not respond. */
  private async ask(hostId: HostId): Promise<boolean | undefined> {
    const { rpc, sight } = this.parts
    if (hostId === sight.self) return this.isLeft({ hostId, provedTo: this.provedTo })
    const address = sight.addressOf(hostId)
    if (address === undefined) return undefined
    this.done.set(hostId, false)
    const asker = { hostId: sight.self, provedTo: this.provedTo }
    return rpc.ask(address, LEFT, encoded(Asker, asker, 32), ASKED).then(
      ([left]) => left !== 0,
      // Agents without the hints service have no hints.
      (error: unknown) =>
        error instanceof RpcError && error.code === UNKNOWN_SERVICE ? false : undefined,
    )
  }

  /** Whether the disk is stale or has lost rows, and has not been fully repaired yet. */
  private get isOutdated(): boolean {
    return this.hasLost || (this.earlier !== undefined && this.provedTo < this.earlier)
  }

  /** This node has all rows written before this time. */
  get provedTo(): Millis {
    const { proving, sight, time } = this.parts
    const { proofs } = proving
    if (proofs.length > 0) return Math.min(...proofs.map(({ upTo }) => upTo ?? 0))
    // A node that owns no range, and is not about to get one, lacks nothing. No repair round would
    // ever confirm that.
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

/** Identifies the node that polls for its hints, and the time up to which it has been repaired. */
const Asker = struct({ hostId: hostIdOf, provedTo: varint })

/** Returns undefined if the request is malformed. */
export function readAsker(body: Uint8Array): Infer<typeof Asker> | undefined {
  return beginning(Asker, body)
}
