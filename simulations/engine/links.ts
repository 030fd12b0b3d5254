/**
 * Models messages in flight. Datagrams may be delayed, lost, duplicated, reordered and queued.
 * Stream frames are never lost; packet loss only delays them.
 */
import { NEVER, type Millis } from '../../src/base/machine.ts'
import type { Random } from '../../src/base/random.ts'
import { toMicros, type Micros } from './clock.ts'
import { drawDelay, type Delay } from './delay.ts'
import type { LinkSelector, LocatedNode } from './link-selection.ts'
import { LinkTable } from './link-table.ts'

export interface Link {
  readonly delay: Delay
  /** The fraction of datagrams that are lost, 0..1. */
  readonly loss: number
  /** The fraction of datagrams that arrive twice, the second time up to `lateMax` later. */
  readonly repeated: number
  /** The fraction of datagrams that arrive up to `lateMax` late, and so are reordered. */
  readonly late: number
  readonly lateMax: Millis
  /** Bytes per second for each sender; null for no limit. */
  readonly capacity: number | null
  /** Datagrams of more bytes are lost, as in a tunnel that drops fragments. Streams are unaffected. */
  readonly datagramLimit?: number
}

/** A local network without faults. */
export const FAULT_FREE_LINK: Link = {
  delay: { kind: 'uniform', from: 0.2, to: 0.8 },
  loss: 0,
  repeated: 0,
  late: 0,
  lateMax: 100,
  capacity: null,
}

/** Overrides some properties of every link, or of the selected links. */
export interface LinkOverride extends LinkSelector {
  readonly link: Partial<Link>
}

export interface LinkEndpoint extends LocatedNode {
  readonly index: number
}

/** A stream breaks after this long without an acknowledgement. */
export const STREAM_TIMEOUT_MS: Millis = 3000
/** The retransmission timeout doubles after each loss, as in TCP. */
const INITIAL_RETRANSMIT_MS: Millis = 200
/** On a link with limited bandwidth, datagrams that would be queued for longer are dropped. */
const MAX_QUEUE_DELAY_US: Micros = 500_000
/** Above this many tracked streams, those whose last frame has arrived are pruned. */
const STREAM_PRUNE_THRESHOLD = 4096

export class Links {
  private readonly random: Random
  private base: Link
  /** Later overrides take precedence; bounded by the scenario. */
  private readonly overrides: LinkOverride[]
  private table: LinkTable<Link>
  /**
   * The arrival time of the last frame for each pair of hosts; bounded, because past entries are
   * pruned.
   */
  private readonly lastFrameArrivals = new Map<number, Micros>()
  private pruneThreshold = STREAM_PRUNE_THRESHOLD
  /** When a sender's queue to a datacenter will be empty; bounded by senders and datacenters. */
  private readonly busyUntil = new Map<string, Micros>()

  constructor(random: Random, link: Link, overrides: readonly LinkOverride[] = []) {
    this.random = random
    this.base = link
    this.overrides = [...overrides]
    this.table = new LinkTable(link, overrides)
  }

  /** The default link, before overrides. */
  get link(): Link {
    return this.base
  }

  set link(link: Link) {
    this.base = link
    this.rebuildTable()
  }

  /** Applies an override until `removeOverride` is called. */
  addOverride(override: LinkOverride): void {
    this.overrides.push(override)
    this.rebuildTable()
  }

  removeOverride(override: LinkOverride): void {
    const index = this.overrides.indexOf(override)
    if (index >= 0) this.overrides.splice(index, 1)
    this.rebuildTable()
  }

  getLink(from: LocatedNode, to: LocatedNode): Link {
    return this.table.get(from, to)
  }

  /**
   * Returns a datagram's arrival time, or `NEVER` if it is lost.
   *
   * @param loss the additional loss rate from network faults, 0..1
   */
  drawDatagramArrival(link: Link, loss: number, now: Micros): Micros {
    if (this.chance(link.loss) || this.chance(loss)) return NEVER
    const late = this.chance(link.late) ? this.drawLateness(link) : 0
    return now + this.drawDelay(link) + late
  }

  /** Returns the arrival time of a datagram's duplicate, or `NEVER` if there is none. */
  drawDuplicateArrival(link: Link, now: Micros): Micros {
    return this.chance(link.repeated) ? now + this.drawDelay(link) + this.drawLateness(link) : NEVER
  }

  /** Returns the delay of a frame's duplicate, or `NEVER` if there is none. */
  drawFrameDuplicateDelay({
    share,
    late,
  }: {
    readonly share: number
    readonly late: Micros
  }): Micros {
    return this.chance(share) ? Math.round(this.random.between(0, late)) : NEVER
  }

  /** Returns when the bytes will have left the sender, or `NEVER` if its queue is full. */
  enqueue(link: Link, from: LinkEndpoint, to: LinkEndpoint, size: number, now: Micros): Micros {
    if (link.capacity === null) return now
    const pair = `${from.index} ${to.dc}`
    const freeAt = Math.max(now, this.busyUntil.get(pair) ?? 0)
    if (freeAt - now > MAX_QUEUE_DELAY_US) return NEVER
    const sentAt = freeAt + Math.ceil((size * 1e6) / link.capacity)
    this.busyUntil.set(pair, sentAt)
    return sentAt
  }

  /**
   * Returns a frame's arrival time, which never precedes that of the previous frame, or `NEVER` if
   * the stream breaks.
   *
   * @param lag extra delay
   */
  drawFrameArrival(
    link: Link,
    from: LinkEndpoint,
    to: LinkEndpoint,
    { loss, lag }: { readonly loss: number; readonly lag: Micros },
    now: Micros,
  ): Micros {
    let wait = this.drawDelay(link) + this.drawDelay(link) + this.drawDelay(link)
    let retransmitDelay = INITIAL_RETRANSMIT_MS
    while (this.chance(link.loss) || this.chance(loss)) {
      wait += toMicros(retransmitDelay)
      retransmitDelay *= 2
      if (wait > toMicros(STREAM_TIMEOUT_MS)) return NEVER
    }
    const pair = from.index * 4294967296 + to.index
    const arrival = Math.max(now + wait + lag, this.lastFrameArrivals.get(pair) ?? 0)
    if (this.lastFrameArrivals.size >= this.pruneThreshold) this.pruneStreams(now)
    this.lastFrameArrivals.set(pair, arrival)
    return arrival
  }

  drawDelay(link: Link): Micros {
    return toMicros(drawDelay(link.delay, this.random))
  }

  private drawLateness(link: Link): Micros {
    return toMicros(this.random.between(0, link.lateMax))
  }

  /** Draws no random number for a probability of 0, so that disabled faults do not change a run. */
  private chance(share: number): boolean {
    return share > 0 && this.random.between(0, 1) < share
  }

  private rebuildTable(): void {
    this.table = new LinkTable(this.base, this.overrides)
  }

  /** Drops the entries of frames that have arrived, which can no longer delay others. */
  private pruneStreams(now: Micros): void {
    for (const [pair, arrival] of this.lastFrameArrivals)
      if (arrival <= now) this.lastFrameArrivals.delete(pair)
    this.pruneThreshold = Math.max(STREAM_PRUNE_THRESHOLD, this.lastFrameArrivals.size * 2)
  }
}
