/**
 * Carries messages of any size by datagrams, for what has to go on while many packets are lost. TCP sends a lost packet
 * again after a fifth of a second at the earliest, waits twice as long each time, and holds up all that comes behind it.
 *
 * Each message is cut into fragments. The receiver answers every one with a receipt that says what it has by now.
 * Fragments have the number of their sending, as packets of QUIC (RFC 9002) do: what was sent before one that has
 * arrived, and is missing, is lost, and goes again at once. Only where no receipt comes at all does the sender wait, a
 * little longer than a round trip.
 */
import { blob, checked, encoded, headed, parse, rest, struct } from '../../base/codec.js'
import { u48, varint, type Infer } from '../../base/codec.js'
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import { MARK } from './lock-message.js'
import type { LockOutbox } from './lock-outbox.js'

/** Behind the mark of the locks. */
const FRAGMENT = 2
const RECEIPT = 3

/** Most fragments of one message: the largest that fits into a frame, in the smallest datagrams. */
const FRAGMENTS_MAX = 4096
/** Bytes of a fragment beside its part of the message. */
const HEAD_BYTES = 24

const Fragment = headed(
  [MARK, FRAGMENT],
  struct({
    message: u48,
    /** Counts what was sent of the message, repeated fragments too. */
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
    /** The sending that is answered. */
    sending: varint,
    /** A bit for each fragment, set for those that have arrived; empty once all have. */
    has: blob(FRAGMENTS_MAX / 8),
  }),
)
type Receipt = Infer<typeof Receipt>

const NOTHING = new Uint8Array(0)

export type FragmentOrReceipt = Infer<typeof Fragment> | Receipt

/** Whether a message of the locks is a fragment or a receipt of one. */
export function isFragment(bytes: Uint8Array): boolean {
  return bytes[1] === FRAGMENT || bytes[1] === RECEIPT
}

export function readFragment(bytes: Uint8Array): FragmentOrReceipt | undefined {
  return bytes[1] === FRAGMENT ? parse(Fragment, bytes) : parse(Receipt, bytes)
}

/** Most fragments of a message under way: more would overflow the buffers of a receiver. */
const WINDOW = 32
/** Most messages that are sent at a time, and most whose fragments are collected; the oldest gives way. */
const MESSAGES_MAX = 512
/** Most bytes of messages whose fragments are collected. */
const BYTES_MAX = 8 * 1024 * 1024
/** Most messages that are known to have arrived. An earlier one that came again would be heard twice, which is harmless. */
const ARRIVED_MAX = 1024
/** After this time whoever has asked asks again. */
const PATIENCE: Millis = 3000
/** The shortest wait for a receipt beyond the round trip: a process may be busy for so long. */
const BUSY: Millis = 5
/** The round trip to a peer that has sent no receipt yet. */
const FIRST_TRIP: Millis = 20
/** So often in a row receipts may be missing by chance, though many packets are lost. */
const UNLUCKY = 3
/** How often the wait for a receipt doubles after that. */
const DOUBLINGS = 3
/** The share of a new round trip in the mean, as in TCP (RFC 6298). */
const SHARE = 1 / 8
/** Most peers whose round trip is known. */
const PEERS_MAX = 1024

interface Part {
  readonly bytes: Uint8Array
  sending: number
}

interface Outgoing {
  readonly number: number
  readonly to: Address
  readonly of: number
  /** The parts that have not arrived, by place; at most FRAGMENTS_MAX. */
  readonly parts: Map<number, Part>
  /** When each sending was, the first one first; bounded by what is sent within PATIENCE. */
  readonly sendings: Millis[]
  /** How often no receipt came in time, since the last one. */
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
  /** Most bytes of a message in one datagram. */
  private readonly most: number
  /** The number of the last message. It begins anywhere, so that a peer takes none for one of an earlier life. */
  private last: number
  /** By number; at most MESSAGES_MAX. */
  private readonly outgoing = new Map<number, Outgoing>()
  /** By sender and number, the oldest first; at most MESSAGES_MAX, and BYTES_MAX. */
  private readonly incoming = new Map<string, Incoming>()
  private size = 0
  /** By sender and number, the oldest first; at most ARRIVED_MAX. */
  private readonly arrived = new Set<string>()
  /** The mean round trip to each peer; at most PEERS_MAX. */
  private readonly trips = new Map<Address, Millis>()
  wakeAt: Millis = NEVER

  /** @param datagram most bytes of a datagram */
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

  /** Sends again what no receipt came for. */
  work(now: Millis): void {
    if (now < this.wakeAt) return
    this.wakeAt = NEVER
    for (const message of this.outgoing.values()) {
      if (now >= message.endsAt) this.outgoing.delete(message.number)
      else if (now < message.againAt) this.wakeAt = Math.min(this.wakeAt, message.againAt)
      else {
        // One is enough: its receipt says what else is lost.
        const [first] = message.parts
        message.silences++
        if (first !== undefined) this.put(message, ...first, now)
        this.wait(message, now)
      }
    }
  }

  /** @returns the message that is complete by this fragment, if one is */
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

  /** A receipt has come: what it lacks of all that was sent before it is lost. */
  private confirmed({ message: number, sending, has }: Receipt, now: Millis): void {
    const message = this.outgoing.get(number)
    if (message === undefined) return
    const { parts, to, sendings } = message
    // Also where the part was sent again meanwhile: else a trip that is longer than the wait is never learnt.
    const sentAt = sendings[sending - 1]
    if (sentAt !== undefined) this.took(to, now - sentAt)
    for (const place of parts.keys()) if (has.length === 0 || isSet(has, place)) parts.delete(place)
    message.silences = 0
    if (parts.size === 0) this.outgoing.delete(number)
    else this.proceed(message, sending, now)
  }

  /** Sends what is lost, and as much of the rest as may be under way. @param before what was sent before this is lost */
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
