/**
 * A reliable transport for messages of any size over datagrams, for traffic that must keep flowing
 * under heavy packet loss. TCP retransmits after 200 ms at the earliest, doubles that delay each
 * time, and blocks everything behind the lost packet.
 *
 * Each message is split into fragments, and the receiver acknowledges every fragment with a bitmap
 * of those it has. As in QUIC (RFC 9002), every transmission has its own packet number: a missing
 * fragment that was sent before an acknowledged one is considered lost and is retransmitted at
 * once. The sender relies on a timeout, slightly longer than a round trip, only if no
 * acknowledgement arrives at all.
 */
import { blob, checked, encoded, headed, parse, rest, struct } from '../../base/codec.js'
import { u48, varint, type Infer } from '../../base/codec.js'
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import { MARK } from './lock-message.js'
import type { LockOutbox } from './lock-outbox.js'

/** Datagram types: the byte that follows the magic number of the lock protocol. */
const FRAGMENT = 2
const RECEIPT = 3

/**
 * Enough fragments for the largest message that fits in a frame, split into the smallest datagrams.
 */
const FRAGMENTS_MAX = 4096
const HEAD_BYTES = 24

const Fragment = headed(
  [MARK, FRAGMENT],
  struct({
    message: u48,
    /** The packet number: counts the transmissions for this message, including retransmissions. */
    sending: varint,
    place: varint,
    of: checked(varint, (read) => read > 0 && read <= FRAGMENTS_MAX),
    bytes: rest,
  }),
)

const Receipt = headed(
  [MARK, RECEIPT],
  struct({
    message: u48,
    /** The packet number that is acknowledged. */
    sending: varint,
    /** A bitmap of the fragments that have arrived. Empty once all have. */
    has: blob(FRAGMENTS_MAX / 8),
  }),
)
type Receipt = Infer<typeof Receipt>

const NOTHING = new Uint8Array(0)

export type FragmentOrReceipt = Infer<typeof Fragment> | Receipt

/** Whether a datagram of the lock protocol is a fragment or an acknowledgement. */
export function isFragment(bytes: Uint8Array): boolean {
  return bytes[1] === FRAGMENT || bytes[1] === RECEIPT
}

export function readFragment(bytes: Uint8Array): FragmentOrReceipt | undefined {
  return bytes[1] === FRAGMENT ? parse(Fragment, bytes) : parse(Receipt, bytes)
}

/** Maximum fragments of one message in flight. More would overflow the receiver's buffers. */
const WINDOW = 32
/** Maximum number of outgoing messages, and of partly received ones. The oldest is evicted. */
const MESSAGES_MAX = 512
/** Maximum total size of the partly received messages. */
const BYTES_MAX = 8 * 1024 * 1024
/**
 * Maximum number of delivered messages remembered for deduplication. An older duplicate would be
 * delivered twice, which is harmless.
 */
const ARRIVED_MAX = 1024
/** A message is abandoned after this time, because the layer above retries by then. */
const PATIENCE: Millis = 3000
/**
 * Added to the round trip in the retransmission timeout, because the receiver may be busy for this
 * long.
 */
const BUSY: Millis = 5
/** The round-trip time assumed for a peer that has not acknowledged anything yet. */
const FIRST_TRIP: Millis = 20
/**
 * Under heavy packet loss this many consecutive timeouts can happen by chance, so backoff starts
 * only after them.
 */
const UNLUCKY = 3
/** Maximum number of times that the retransmission timeout doubles. */
const DOUBLINGS = 3
/** The weight of a new sample in the smoothed round-trip time, as in TCP (RFC 6298). */
const SHARE = 1 / 8
/** Maximum number of peers whose round-trip time is tracked. */
const PEERS_MAX = 1024

interface Part {
  readonly bytes: Uint8Array
  sending: number
}

interface Outgoing {
  readonly number: number
  readonly to: Address
  readonly of: number
  /** Unacknowledged fragments, keyed by index; at most `FRAGMENTS_MAX`. */
  readonly parts: Map<number, Part>
  /**
   * The send time of each packet, in order of packet number; bounded by what is sent within
   * `PATIENCE`.
   */
  readonly sendings: Millis[]
  /** Retransmission timeouts since the last acknowledgement. */
  silences: number
  readonly endsAt: Millis
  againAt: Millis
}

interface Incoming {
  readonly parts: (Uint8Array | undefined)[]
  left: number
  size: number
}

export class Fragments {
  private readonly outbox: LockOutbox
  /** Maximum bytes of a message that fit in one datagram. */
  private readonly most: number
  /**
   * Starts at a random value, so that peers do not mistake new messages for duplicates from before
   * a restart.
   */
  private last: number
  /** Keyed by message ID; at most `MESSAGES_MAX`. */
  private readonly outgoing = new Map<number, Outgoing>()
  /** Keyed by sender and message ID, oldest first; at most `MESSAGES_MAX` and `BYTES_MAX`. */
  private readonly incoming = new Map<string, Incoming>()
  private size = 0
  /** Sender and ID of the delivered messages, oldest first; at most `ARRIVED_MAX`. */
  private readonly arrived = new Set<string>()
  /** The smoothed round-trip time to each peer; at most `PEERS_MAX`. */
  private readonly trips = new Map<Address, Millis>()
  wakeAt: Millis = NEVER

  /** @param datagram maximum size of a datagram, in bytes */
  constructor(outbox: LockOutbox, datagram: number, random: Random) {
    this.outbox = outbox
    this.most = datagram - HEAD_BYTES
    this.last = random.int(2 ** 32)
  }

  send(to: Address, bytes: Uint8Array, now: Millis): void {
    const parts = new Map<number, Part>()
    for (let from = 0; from < bytes.length; from += this.most)
      parts.set(parts.size, { bytes: bytes.subarray(from, from + this.most), sending: 0 })
    const number = ++this.last
    const message = { number, to, of: parts.size, parts, sendings: [], silences: 0 }
    const outgoing = { ...message, endsAt: now + PATIENCE, againAt: NEVER }
    this.outgoing.set(number, outgoing)
    dropOldest(this.outgoing, MESSAGES_MAX)
    this.proceed(outgoing, 0, now)
  }

  /** Retransmits messages whose acknowledgement is overdue, and drops expired ones. */
  work(now: Millis): void {
    if (now < this.wakeAt) return
    this.wakeAt = NEVER
    for (const message of this.outgoing.values()) {
      if (now >= message.endsAt) this.outgoing.delete(message.number)
      else if (now < message.againAt) this.wakeAt = Math.min(this.wakeAt, message.againAt)
      else {
        // Resending one fragment is enough: its acknowledgement shows which others are lost.
        const [first] = message.parts
        message.silences++
        if (first !== undefined) this.put(message, ...first, now)
        this.wait(message, now)
      }
    }
  }

  /**
   * Handles a fragment or an acknowledgement.
   * @returns the reassembled message, if this fragment completes one
   */
  hear(from: Address, heard: FragmentOrReceipt, now: Millis): Uint8Array | undefined {
    if ('has' in heard) {
      this.confirmed(heard, now)
      return undefined
    }
    const { message, sending, place, of } = heard
    const key = `${from} ${message}`
    const held = this.arrived.has(key) ? undefined : this.collect(key, of, place, heard.bytes)
    const isComplete = held === undefined || held.left === 0
    const has = isComplete ? NOTHING : bitsOf(held.parts)
    this.outbox.send(from, encoded(Receipt, { message, sending, has }, this.most + HEAD_BYTES))
    if (held === undefined || !isComplete) return undefined
    this.forget(key)
    this.arrived.add(key)
    dropOldest(this.arrived, ARRIVED_MAX)
    return joined(held)
  }

  private collect(key: string, of: number, place: number, bytes: Uint8Array): Incoming {
    const { incoming } = this
    const held = incoming.get(key) ?? { parts: Array.from({ length: of }), left: of, size: 0 }
    incoming.set(key, held)
    if (held.parts.length !== of || place >= of || held.parts[place] !== undefined) return held
    held.parts[place] = bytes
    held.left--
    held.size += bytes.length
    this.size += bytes.length
    for (const oldest of incoming.keys()) {
      if (incoming.size <= MESSAGES_MAX && this.size <= BYTES_MAX) break
      if (oldest !== key) this.forget(oldest)
    }
    return held
  }

  private forget(key: string): void {
    this.size -= this.incoming.get(key)?.size ?? 0
    this.incoming.delete(key)
  }

  /**
   * Handles an acknowledgement. Fragments that were sent before the acknowledged packet and are
   * still missing are lost.
   */
  private confirmed({ message: number, sending, has }: Receipt, now: Millis): void {
    const message = this.outgoing.get(number)
    if (message === undefined) return
    const { parts, to, sendings } = message
    // Take the sample even if the fragment was retransmitted since. Otherwise a round trip longer
    // than the timeout would never be measured.
    const sentAt = sendings[sending - 1]
    if (sentAt !== undefined) this.took(to, now - sentAt)
    for (const place of parts.keys()) if (has.length === 0 || isSet(has, place)) parts.delete(place)
    message.silences = 0
    if (parts.size === 0) this.outgoing.delete(number)
    else this.proceed(message, sending, now)
  }

  /**
   * Retransmits lost fragments, and sends new ones as far as the window allows.
   * @param before unacknowledged packets with a lower number are lost
   */
  private proceed(message: Outgoing, before: number, now: Millis): void {
    let left = WINDOW
    for (const [place, part] of message.parts) {
      if (left-- === 0) break
      if (part.sending === 0 || part.sending < before) this.put(message, place, part, now)
    }
    this.wait(message, now)
  }

  private put(message: Outgoing, place: number, part: Part, now: Millis): void {
    const { number, to, of } = message
    part.sending = message.sendings.push(now)
    const fragment = { message: number, sending: part.sending, place, of, bytes: part.bytes }
    this.outbox.send(to, encoded(Fragment, fragment, this.most + HEAD_BYTES))
  }

  private wait(message: Outgoing, now: Millis): void {
    const trip = (this.trips.get(message.to) ?? FIRST_TRIP) * 1.5 + BUSY
    const silences = Math.max(0, message.silences - UNLUCKY)
    message.againAt = now + trip * (1 << Math.min(silences, DOUBLINGS))
    this.wakeAt = Math.min(this.wakeAt, message.againAt)
  }

  private took(to: Address, trip: Millis): void {
    const mean = this.trips.get(to) ?? trip
    this.trips.delete(to)
    this.trips.set(to, mean + (trip - mean) * SHARE)
    dropOldest(this.trips, PEERS_MAX)
  }
}

function bitsOf(parts: readonly (Uint8Array | undefined)[]): Uint8Array {
  const bits = new Uint8Array(Math.ceil(parts.length / 8))
  parts.forEach((part, place) => {
    if (part !== undefined) bits[place >>> 3] = (bits[place >>> 3] ?? 0) | (1 << (place & 7))
  })
  return bits
}

function isSet(bits: Uint8Array, place: number): boolean {
  return ((bits[place >>> 3] ?? 0) & (1 << (place & 7))) !== 0
}

function joined({ parts, size }: Incoming): Uint8Array {
  const whole = new Uint8Array(size)
  let end = 0
  for (const part of parts) {
    if (part === undefined) continue
    whole.set(part, end)
    end += part.length
  }
  return whole
}

function dropOldest<K>(from: Map<K, unknown> | Set<K>, most: number): void {
  const [oldest] = from.keys()
  if (from.size > most && oldest !== undefined) from.delete(oldest)
}
