/** Carries messages between addresses, subject to link properties and network faults. */
import { at } from '../src/base/assert.js'
import {
  NEVER,
  type Address,
  type Channel,
  type StreamCloseReason,
  type StreamHoldMode,
  type Millis,
} from '../src/base/machine.js'
import type { Node } from '../src/cluster/node.js'
import { Barriers } from './barriers.js'
import { microsOf, type Micros } from './clock.js'
import { HeldLines } from './held-lines.js'
import type { VirtualHost } from './host.js'
import { STREAM_PATIENCE, type Links } from './links.js'

/** Bytes of the Ethernet, IP and UDP headers of a datagram. */
const DATAGRAM_OVERHEAD = 42
/** Bytes and packets of a TCP connection for a single frame, with its opening and closing. */
const STREAM_OVERHEAD = 400
const STREAM_PACKETS = 5
/** Bytes and packets of a frame on an open connection, with its acknowledgement. */
const SEGMENT_OVERHEAD = 132
const SEGMENT_PACKETS = 2

/** The index of an address that no host has ever had. */
const NOWHERE = -1

/** A message as it was sent, whether or not it arrives. */
export interface Sent<M = Node> {
  readonly at: Millis
  readonly from: VirtualHost<M>
  readonly to: Address
  readonly bytes: Uint8Array
  readonly via: Channel
}

/** Lets the network schedule events in the kernel. Addresses are passed by index. */
export interface Carriage<M> {
  deliver(at: Micros, via: Channel, to: number, from: number, bytes: Uint8Array): void
  close(at: Micros, host: VirtualHost<M>, peer: Address, why: StreamCloseReason): void
}

export class Network<M> {
  /**
   * A filter for tests: whether messages pass from one host to another. A stream needs both
   * directions.
   */
  passes: (from: VirtualHost<M>, to: VirtualHost<M>) => boolean = () => true
  /** Called for every message that is sent. */
  onSent: ((sent: Sent<M>) => void) | undefined
  readonly links: Links
  readonly barriers = new Barriers()
  private readonly lines = new HeldLines<VirtualHost<M>>()
  private readonly carriage: Carriage<M>
  /** The index of each address ever used; bounded by the run. */
  private readonly numbers = new Map<Address, number>()
  /** The addresses by index; bounded by the run. */
  private readonly addresses: Address[] = []
  /** The current host of each address, by index; bounded by the run. */
  private readonly owners: (VirtualHost<M> | undefined)[] = []

  constructor(links: Links, carriage: Carriage<M>) {
    this.links = links
    this.carriage = carriage
  }

  attach(host: VirtualHost<M>): void {
    host.addressNumber = this.numberOf(host.address)
    this.owners[host.addressNumber] = host
  }

  detach(host: VirtualHost<M>): void {
    this.owners[this.numberOf(host.address)] = undefined
  }

  at(address: Address): VirtualHost<M> | undefined {
    const number = this.numbers.get(address)
    return number === undefined ? undefined : this.owners[number]
  }

  owner(number: number): VirtualHost<M> | undefined {
    return this.owners[number]
  }

  addressOf(number: number): Address {
    return at(this.addresses, number)
  }

  numberOf(address: Address): number {
    const found = this.numbers.get(address)
    if (found !== undefined) return found
    const number = this.addresses.length
    this.numbers.set(address, number)
    this.addresses.push(address)
    this.owners.push(undefined)
    return number
  }

  datagram(from: VirtualHost<M>, to: Address, bytes: Uint8Array, now: Micros): void {
    const size = bytes.length + DATAGRAM_OVERHEAD
    from.bytesSent += size
    from.packetsSent++
    this.onSent?.({ at: now / 1000, from, to, bytes, via: 'datagram' })
    const there = this.numbers.get(to) ?? NOWHERE
    const target = this.owners[there]
    if (target === undefined || !this.passes(from, target)) return
    if (this.barriers.refuses(from.index, target.index, 'datagrams')) return
    const loss = this.barriers.loss(from.index, target.index, now)
    if (loss === 1) return
    const link = this.links.from(from, target)
    const left = this.links.leaves(link, from, target, size, now)
    const first = left === NEVER ? NEVER : this.links.datagram(link, loss, left)
    if (first === NEVER) return
    const lag = this.barriers.lag(from.index, target.index)
    this.carriage.deliver(first + lag, 'datagram', there, from.addressNumber, bytes)
    const second = this.links.again(link, left)
    if (second === NEVER) return
    this.carriage.deliver(second + lag, 'datagram', there, from.addressNumber, bytes)
  }

  frame(
    from: VirtualHost<M>,
    to: Address,
    bytes: Uint8Array,
    now: Micros,
    hold?: StreamHoldMode,
  ): void {
    const target = this.at(to)
    const open = hold !== undefined && target !== undefined && this.lines.isOpen(from, target)
    const size = bytes.length + (open ? SEGMENT_OVERHEAD : STREAM_OVERHEAD)
    from.bytesSent += size
    from.packetsSent += open ? SEGMENT_PACKETS : STREAM_PACKETS
    this.onSent?.({ at: now / 1000, from, to, bytes, via: 'stream' })
    if (target === undefined || !this.passes(from, target) || !this.passes(target, from)) {
      return this.close(from, to, 'lost', now)
    }
    if (!open && this.barriers.refuses(from.index, target.index, 'streams'))
      return this.close(from, to, 'refused', now)
    const arrival = this.frameArrives(from, target, size, now)
    if (arrival === NEVER) return this.close(from, to, 'lost', now)
    if (target.node === undefined) {
      return this.close(from, to, target.dark ? 'lost' : 'refused', now)
    }
    if (hold === 'own') this.lines.open(from, target)
    const there = this.numberOf(to)
    this.carriage.deliver(arrival, 'stream', there, from.addressNumber, bytes)
    const echo = this.barriers.echo(target.index)
    const late = echo === undefined ? NEVER : this.links.echo(echo)
    if (late < NEVER)
      this.carriage.deliver(arrival + late, 'stream', there, from.addressNumber, bytes)
  }

  /**
   * Closes the connections of an exited process, as its operating system would. If the machine is
   * off, the peers are not notified.
   */
  hangUp(ended: VirtualHost<M>, now: Micros): void {
    for (const other of this.lines.closeAll(ended)) if (!ended.dark) this.tell(other, ended, now)
  }

  /** Closes the connection between two hosts at both ends, as a proxy could. */
  breakLine(one: VirtualHost<M>, other: VirtualHost<M>, now: Micros): void {
    if (!this.lines.isOpen(one, other)) return
    this.lines.close(one, other)
    this.tell(one, other, now)
    this.tell(other, one, now)
  }

  private tell(host: VirtualHost<M>, of: VirtualHost<M>, now: Micros): void {
    if (!this.passes(of, host) || !this.passes(host, of)) return
    const arrival = this.frameArrives(of, host, SEGMENT_OVERHEAD, now)
    if (arrival < NEVER) this.carriage.close(arrival, host, of.address, 'ended')
  }

  private frameArrives(
    from: VirtualHost<M>,
    target: VirtualHost<M>,
    size: number,
    now: Micros,
  ): Micros {
    const { barriers, links } = this
    const there = barriers.loss(from.index, target.index, now)
    const back = barriers.loss(target.index, from.index, now)
    const loss = 1 - (1 - there) * (1 - back)
    if (loss === 1) return NEVER
    const link = links.from(from, target)
    const left = links.leaves(link, from, target, size, now)
    if (left === NEVER) return NEVER
    const lag = barriers.lag(from.index, target.index)
    return links.frame(link, from, target, { loss, lag }, left)
  }

  private close(host: VirtualHost<M>, peer: Address, why: StreamCloseReason, now: Micros): void {
    const { links } = this
    const other = this.at(peer)
    if (other !== undefined) this.lines.close(host, other)
    const refused = (): Micros => links.delay(links.from(host, other ?? host))
    const wait = why === 'lost' ? microsOf(STREAM_PATIENCE) : refused()
    this.carriage.close(now + wait, host, peer, why)
  }
}
