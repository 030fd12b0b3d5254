/**
 * The probe cycle (SWIM section 3.1). In each protocol period this node pings the next member in
 * round-robin order. If the ack is late compared with measured round-trip times, it sends a
 * ping-req to a few relays and retries the ping over TCP. A relay forwards the member's ack or
 * sends a nack (Lifeguard section IV-A), which shows that this node's own network works. If no ack
 * arrives in time, the probe fails and the failure detector decides what follows.
 *
 * Monitored peers (`edges.ts`) also get heartbeat probes at a fixed interval, for phi accrual.
 * Single pings without relays are tracked in `contacts.ts`.
 */
import { NEVER, type Address, type Channel, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { MessageSender } from '../dissemination/message-sender.js'
import { NOBODY, type Incarnation, type Tag } from '../identity.js'
import { isGone } from '../precedence.js'
import { choosePresent, type Members, NO_ROW, type RowNumber, SELF } from '../table/members.js'
import type { MessageBody } from '../wire/message.js'
import type { Contacts, Purpose } from './contacts.js'
import type { Edges } from './edges.js'
import type { Health, Isolation } from './health.js'
import type { Rotation } from './rotation.js'
import type { RoundTrips } from './round-trip.js'

/** A relay sends its nack after this fraction of the indirect probe timeout. */
const NACK_SHARE = 0.7

/**
 * Cap on the probe period multiplier of a node that gets no responses. It is above 1 because a node
 * that can send but not receive suspects every member that it probes.
 */
const ALONE = 3

const CALL_WAIT: Millis = 1000

/** Caps the timeout that the sender of a ping-req may request. */
const RELAY_MAX: Millis = 60_000

interface ProbeSettings {
  readonly probePeriod: Millis
  readonly relayWait: Millis
  readonly relays: number
  /** Whether a relay sends a nack if the target does not respond. */
  readonly nacks: boolean
  /** Whether a probe that times out is also retried over TCP. */
  readonly streamPing: boolean
}

export interface Probe {
  readonly seq: number
  readonly row: RowNumber
  readonly tag: Tag
  /** Whether the ack counts as a heartbeat of a monitored peer. */
  readonly steady: boolean
  /**
   * Whether this is the second consecutive probe, which a node with degraded local health sends
   * before suspecting.
   */
  readonly again: boolean
  readonly startedAt: Millis
  stage: 'direct' | 'indirect'
  deadline: Millis
  /** Relays that have not responded yet; bounded by `relays`. */
  unheard: readonly RowNumber[]
  /**
   * Whether the target refused a connection, which shows that no process listens there and that the
   * local network works.
   */
  refused: boolean
}

/** The origin of a received ping. */
interface Asker {
  readonly to: Address
  readonly via: Channel
  readonly row: RowNumber
  readonly greets: boolean
}

type PingReq = Extract<Purpose, { kind: 'ping-req' }>

interface Parts {
  readonly members: Members
  readonly post: MessageSender
  readonly contacts: Contacts
  readonly health: Health
  readonly isolation: Isolation
  readonly trips: RoundTrips
  readonly rotation: Rotation
  readonly edges: Edges
}

const NONE: readonly RowNumber[] = []

export class Prober {
  private readonly settings: ProbeSettings
  private readonly members: Members
  private readonly post: MessageSender
  private readonly contacts: Contacts
  private readonly health: Health
  private readonly isolation: Isolation
  private readonly trips: RoundTrips
  private readonly rotation: Rotation
  private readonly edges: Edges
  private readonly random: Random
  /**
   * Probes in flight, oldest first. There are usually so few that a scan beats a map. Bounded by
   * the present members, each of which has at most one.
   */
  private probes: Probe[] = []
  private nextPeriod: Millis

  constructor(settings: ProbeSettings, parts: Parts, random: Random, now: Millis) {
    this.settings = settings
    this.members = parts.members
    this.post = parts.post
    this.contacts = parts.contacts
    this.health = parts.health
    this.isolation = parts.isolation
    this.trips = parts.trips
    this.rotation = parts.rotation
    this.edges = parts.edges
    this.random = random
    this.nextPeriod = now + random.between(0, settings.probePeriod)
  }

  // Outgoing probes.

  /**
   * Starts due probes and escalates late ones to indirect probes.
   * @returns the probes that failed
   */
  wake(now: Millis): readonly Probe[] {
    const failed: Probe[] = []
    for (const probe of this.probes) {
      if (probe.deadline > now) continue
      if (probe.stage === 'direct') this.sendPingReq(probe, now)
      else failed.push(probe)
    }
    for (const { seq, startedAt } of failed) {
      this.take(seq)
      this.contacts.giveUp(seq, startedAt)
    }
    const isPeriod = now >= this.nextPeriod
    for (const row of this.edges.take(now, isPeriod)) this.begin(row, now, true)
    if (!isPeriod) return failed
    this.nextPeriod = now + this.settings.probePeriod * this.slowness(now)
    const row = this.rotation.take()
    if (row !== undefined) this.begin(row, now, false)
    return failed
  }

  /** Probes a member now, unless a probe of it is already in flight. */
  probe(row: RowNumber, now: Millis, again = false): void {
    this.begin(row, now, false, again)
  }

  /**
   * Tombstoned members are never probed, although they stay monitored briefly. A probe could
   * outlive the tombstone, and its index could by then belong to another member.
   */
  private begin(row: RowNumber, now: Millis, steady: boolean, again = false): void {
    if (row === SELF || isGone(this.members.state(row)) || this.isProbing(row)) return
    const seq = this.contacts.number()
    const tag = this.members.tag(row)
    this.probes.push({
      seq,
      row,
      tag,
      steady,
      again,
      startedAt: now,
      stage: 'direct',
      deadline: now + this.trips.patience(row) * this.health.stretch,
      unheard: NONE,
      refused: false,
    })
    const { address } = this.members.identity(row)
    this.post.send({ kind: 'ping', seq, target: tag }, { to: address, via: 'datagram', row })
  }

  /** Escalates a probe whose direct ack is late to indirect probes and a TCP ping. */
  private sendPingReq(probe: Probe, now: Millis): void {
    const { seq, row, tag: target } = probe
    const { address } = this.members.identity(row)
    const wait = this.settings.relayWait * this.health.stretch
    const relays = choosePresent(this.members, this.random, this.settings.relays, row)
    probe.stage = 'indirect'
    probe.deadline = now + wait + this.trips.lag(row)
    probe.unheard = relays
    if (this.settings.streamPing)
      this.post.send({ kind: 'ping', seq, target }, { to: address, via: 'stream', row })
    const ask = { kind: 'ping-req', seq, target, address, patience: wait * NACK_SHARE } as const
    for (const relay of relays) {
      const to = this.members.identity(relay).address
      this.post.send(ask, { to, via: 'datagram', row: relay })
    }
  }

  /**
   * Handles an ack, received directly or through a relay.
   * @param row the responding member
   * @returns whether the responder is the probed instance, or undefined if no probe has this
   *   sequence number
   */
  acked(
    seq: number,
    { row, tag }: { readonly row: RowNumber; readonly tag: Tag },
    via: Channel | 'relay',
    now: Millis,
  ): boolean | undefined {
    const probe = this.take(seq)
    if (probe === undefined) return undefined
    this.isolation.proved(now)
    if (probe.tag !== tag || row === NO_ROW) return false
    this.health.improve()
    if (via === 'datagram') this.trips.answered(row, probe.startedAt, now)
    if (probe.steady) this.edges.arrive(row, now)
    return true
  }

  /**
   * Handles a relay's report that it could not reach the target either.
   * @returns the target, or `NO_ROW` if no nack was expected from this relay
   */
  nacked(seq: number, relay: RowNumber, now: Millis): RowNumber {
    const probe = this.probes[this.placeOf(seq)]
    if (probe?.unheard.includes(relay) !== true) return NO_ROW
    probe.unheard = probe.unheard.filter((other) => other !== relay)
    this.isolation.proved(now)
    return probe.row
  }

  /**
   * Records that an address refused a connection. Probes to it continue, because relays may still
   * reach the member.
   */
  refused(address: Address): void {
    for (const probe of this.probes) {
      if (this.members.identity(probe.row).address === address) probe.refused = true
    }
  }

  /** Removes and returns a probe, regardless of its outcome. */
  take(seq: number): Probe | undefined {
    const place = this.placeOf(seq)
    const probe = this.probes[place]
    if (probe !== undefined) this.probes.splice(place, 1)
    return probe
  }

  /** Cancels the probe of a member that restarted or is no longer probed. */
  forget(row: RowNumber): void {
    if (this.isProbing(row)) this.probes = this.probes.filter((probe) => probe.row !== row)
  }

  // Single pings.

  /**
   * Sends a single ping to a member, including any rumor that it is suspect or down.
   * @returns false if too many pings are in flight
   */
  pingOnce(row: RowNumber, purpose: Purpose, now: Millis, patience: Millis): boolean {
    if (this.contacts.full) return false
    const { seq } = this.contacts.open(purpose, now, patience)
    const { address, tag } = this.members.identity(row)
    const introduce = purpose.kind === 'revive'
    const to = { to: address, via: 'datagram', row, introduce } as const
    this.post.send({ kind: 'ping', seq, target: tag }, to)
    return true
  }

  /**
   * Pings a member over TCP only, on the liveness connection or a new one. The connection is
   * refused if no process listens.
   */
  pingByStream(row: RowNumber, now: Millis, on: 'held' | 'new'): void {
    if (this.contacts.full) return
    const { seq } = this.contacts.open({ kind: 'call', row }, now, CALL_WAIT)
    const { address, tag } = this.members.identity(row)
    const hold = on === 'held' ? 'own' : undefined
    const to = { to: address, via: 'stream', row, bare: true, hold } as const
    this.post.send({ kind: 'ping', seq, target: tag }, to)
  }

  /**
   * Pings a node that is not a known member, introducing this node and requesting an introduction.
   * @returns false if too many pings are in flight
   */
  pingStranger(
    address: Address,
    target: Tag,
    purpose: Purpose,
    now: Millis,
    patience: Millis,
  ): boolean {
    if (this.contacts.full) return false
    const { seq } = this.contacts.open(purpose, now, patience)
    const hello = { to: address, via: 'datagram', introduce: true, whoAreYou: true } as const
    this.post.send({ kind: 'ping', seq, target }, hello)
    return true
  }

  // Incoming probes.

  /**
   * Acks a ping. Called before the rest of the message is processed.
   * @param asked whether the sender requested this node's introduction
   */
  answer(ping: Extract<MessageBody, { kind: 'ping' }>, from: Asker, asked: boolean): void {
    const known = from.row !== NO_ROW
    const mistaken = ping.target !== NOBODY && ping.target !== this.members.ownTag
    this.post.send(
      { kind: mistaken ? 'mistaken' : 'ack', seq: ping.seq },
      {
        to: from.to,
        via: from.via,
        row: from.row,
        introduce: asked || mistaken,
        whoAreYou: !known && !from.greets,
        // A member that pings over a stream may keep it open as a liveness connection.
        hold: known && from.via === 'stream' ? 'kept' : undefined,
      },
    )
  }

  /** Pings the target on behalf of the member that sent the ping-req. */
  pingFor(ask: Extract<MessageBody, { kind: 'ping-req' }>, origin: Address, now: Millis): void {
    if (this.contacts.full || ask.address === '') return
    const { seq: originSeq, target } = ask
    const purpose = { kind: 'ping-req', origin, originSeq, target } as const
    const { seq } = this.contacts.open(purpose, now, Math.min(ask.patience, RELAY_MAX))
    const row = this.members.rowOfTag(target)
    this.post.send({ kind: 'ping', seq, target }, { to: ask.address, via: 'datagram', row })
  }

  /** Forwards the target's ack to the sender of the ping-req. */
  relayed({ origin, originSeq: seq, target }: PingReq, incarnation: Incarnation): void {
    this.post.send({ kind: 'relayed', seq, target, incarnation }, { to: origin, via: 'datagram' })
  }

  /** Notifies the sender of the ping-req that the target did not respond in time. */
  nack({ origin, originSeq: seq }: PingReq): void {
    if (this.settings.nacks) this.post.send({ kind: 'nack', seq }, { to: origin, via: 'datagram' })
  }

  // Scheduling.

  get wakeAt(): Millis {
    let least = Math.min(this.nextPeriod, this.edges.wakeAt)
    for (const probe of this.probes) least = Math.min(least, probe.deadline)
    return this.members.present > 1 ? least : this.probes.length > 0 ? least : NEVER
  }

  get size(): number {
    return this.probes.length
  }

  /** Extends every deadline by the length of a pause of this process. */
  shift(by: Millis): void {
    for (const probe of this.probes) probe.deadline += by
    this.nextPeriod += by
  }

  /**
   * A node with degraded local health probes more slowly. The slowdown is capped after the
   * isolation timeout; otherwise a sole survivor or a partitioned node would need minutes to mark
   * the others down.
   */
  private slowness(now: Millis): number {
    const { stretch } = this.health
    return this.isolation.outlasted(now) ? Math.min(ALONE, stretch) : stretch
  }

  private placeOf(seq: number): number {
    for (let place = 0; place < this.probes.length; place++)
      if (this.probes[place]?.seq === seq) return place
    return -1
  }

  private isProbing(row: RowNumber): boolean {
    for (const probe of this.probes) if (probe.row === row) return true
    return false
  }
}
