/**
 * Models messages in flight. Datagrams may be delayed, lost, duplicated, reordered and queued.
 * Stream frames are never lost; packet loss only delays them. A link connects two datacenters.
 */
import { assertDefined } from '../src/base/assert.js'
import { NEVER, type Millis } from '../src/base/machine.js'
import type { Random } from '../src/base/random.js'
import { microsOf, type Micros } from './clock.js'
import { drawDelay, type Delay } from './delay.js'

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
}

/** A local network without faults. */
export const CALM: Link = {
  delay: { kind: 'uniform', from: 0.2, to: 0.8 },
  loss: 0,
  repeated: 0,
  late: 0,
  lateMax: 100,
  capacity: null,
}

/** Overrides some properties of every link, or of the selected links. */
export interface Override {
  /** Two datacenters, in both directions. */
  readonly between?: readonly [string, string]
  /** The sending nodes. */
  readonly from?: readonly string[]
  /** The receiving nodes. */
  readonly to?: readonly string[]
  readonly link: Partial<Link>
}

export interface Station {
  readonly index: number
  readonly name: string
  readonly dc: string
}

/** A stream breaks after this long without an acknowledgement. */
export const STREAM_PATIENCE: Millis = 3000
/** The retransmission timeout doubles after each loss, as in TCP. */
const RETRANSMIT: Millis = 200
/** On a link with limited bandwidth, datagrams that would be queued for longer are dropped. */
const QUEUE_MAX: Micros = 500_000
/** Above this many tracked streams, those whose last frame has arrived are pruned. */
const STREAMS_KEPT = 4096

export class Links {
  private readonly random: Random
  private base: Link
  /** Later overrides take precedence; bounded by the scenario. */
  private readonly overrides: Override[] = []
  /** The overrides for specific nodes, which are applied last; bounded by the scenario. */
  private ofNodes: readonly OfNodes[] = []
  /** Caches the effective link between two datacenters; bounded by their pairs. */
  private readonly effective = new Map<string, Map<string, Link>>()
  /**
   * The arrival time of the last frame for each pair of hosts; bounded, because past entries are
   * pruned.
   */
  private readonly streams = new Map<number, Micros>()
  private streamsMax = STREAMS_KEPT
  /** When a sender's queue to a datacenter will be empty; bounded by senders and datacenters. */
  private readonly busy = new Map<string, Micros>()

  constructor(random: Random, link: Link, overrides: readonly Override[] = []) {
    this.random = random
    this.base = link
    this.overrides.push(...overrides)
    this.changed()
  }

  /** The default link, before overrides. */
  get link(): Link {
    return this.base
  }

  set link(link: Link) {
    this.base = link
    this.changed()
  }

  /** Applies an override until `lift` is called. */
  override(what: Override): void {
    this.overrides.push(what)
    this.changed()
  }

  lift(what: Override): void {
    const place = this.overrides.indexOf(what)
    if (place >= 0) this.overrides.splice(place, 1)
    this.changed()
  }

  from(from: Station, to: Station): Link {
    const link = this.between(from.dc, to.dc)
    if (this.ofNodes.length === 0) return link
    const isMeant = (each: OfNodes): boolean =>
      (each.from?.has(from.name) ?? true) &&
      (each.to?.has(to.name) ?? true) &&
      (each.between === undefined || joins(each.between, from.dc, to.dc))
    return merged(link, this.ofNodes.filter(isMeant))
  }

  /** The link between two datacenters, ignoring overrides for specific nodes. */
  between(from: string, to: string): Link {
    const found = this.effective.get(from)?.get(to)
    if (found !== undefined) return found
    const meant = this.overrides.filter(
      (each) => !isOfNodes(each) && (each.between === undefined || joins(each.between, from, to)),
    )
    const link = merged(this.base, meant)
    if (!this.effective.has(from)) this.effective.set(from, new Map())
    assertDefined(this.effective.get(from), 'a row').set(to, link)
    return link
  }

  /**
   * Returns a datagram's arrival time, or `NEVER` if it is lost.
   *
   * @param loss the additional loss rate from network faults, 0..1
   */
  datagram(link: Link, loss: number, now: Micros): Micros {
    if (this.happens(link.loss) || this.happens(loss)) return NEVER
    const late = this.happens(link.late) ? this.lateness(link) : 0
    return now + this.delay(link) + late
  }

  /** Returns the arrival time of a datagram's duplicate, or `NEVER` if there is none. */
  again(link: Link, now: Micros): Micros {
    return this.happens(link.repeated) ? now + this.delay(link) + this.lateness(link) : NEVER
  }

  /** Returns the delay of a frame's duplicate, or `NEVER` if there is none. */
  echo({ share, late }: { readonly share: number; readonly late: Micros }): Micros {
    return this.happens(share) ? Math.round(this.random.between(0, late)) : NEVER
  }

  /** Returns when the bytes will have left the sender, or `NEVER` if its queue is full. */
  leaves(link: Link, from: Station, to: Station, size: number, now: Micros): Micros {
    if (link.capacity === null) return now
    const pair = `${from.index} ${to.dc}`
    const free = Math.max(now, this.busy.get(pair) ?? 0)
    if (free - now > QUEUE_MAX) return NEVER
    const left = free + Math.ceil((size * 1e6) / link.capacity)
    this.busy.set(pair, left)
    return left
  }

  /**
   * Returns a frame's arrival time, which never precedes that of the previous frame, or `NEVER` if
   * the stream breaks.
   *
   * @param lag extra delay
   */
  frame(
    link: Link,
    from: Station,
    to: Station,
    { loss, lag }: { readonly loss: number; readonly lag: Micros },
    now: Micros,
  ): Micros {
    let wait = this.delay(link) + this.delay(link) + this.delay(link)
    let again = RETRANSMIT
    while (this.happens(link.loss) || this.happens(loss)) {
      wait += microsOf(again)
      again *= 2
      if (wait > microsOf(STREAM_PATIENCE)) return NEVER
    }
    const pair = from.index * 4294967296 + to.index
    const arrival = Math.max(now + wait + lag, this.streams.get(pair) ?? 0)
    if (this.streams.size >= this.streamsMax) this.forget(now)
    this.streams.set(pair, arrival)
    return arrival
  }

  delay(link: Link): Micros {
    return microsOf(drawDelay(link.delay, this.random))
  }

  private lateness(link: Link): Micros {
    return microsOf(this.random.between(0, link.lateMax))
  }

  /** Draws no random number for a probability of 0, so that disabled faults do not change a run. */
  private happens(share: number): boolean {
    return share > 0 && this.random.between(0, 1) < share
  }

  private changed(): void {
    this.effective.clear()
    this.ofNodes = this.overrides.filter(isOfNodes).map(({ from, to, ...others }) => ({
      ...others,
      from: from && new Set(from),
      to: to && new Set(to),
    }))
  }

  /** Drops the entries of frames that have arrived, which can no longer delay others. */
  private forget(now: Micros): void {
    for (const [pair, arrival] of this.streams) if (arrival <= now) this.streams.delete(pair)
    this.streamsMax = Math.max(STREAMS_KEPT, this.streams.size * 2)
  }
}

/** An override for specific nodes, with sets for a fast lookup on each message. */
interface OfNodes extends Pick<Override, 'between' | 'link'> {
  readonly from: ReadonlySet<string> | undefined
  readonly to: ReadonlySet<string> | undefined
}

function isOfNodes({ from, to }: Override): boolean {
  return from !== undefined || to !== undefined
}

function merged(link: Link, changes: readonly Pick<Override, 'link'>[]): Link {
  return changes.reduce((sum, { link: part }) => ({ ...sum, ...part }), link)
}

function joins(between: readonly [string, string], from: string, to: string): boolean {
  const [one, other] = between
  return (one === from && other === to) || (one === to && other === from)
}
