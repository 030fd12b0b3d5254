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
import { BoundedMap } from '../base/collections/bounded-map.ts'
import {
  blob,
  checked,
  encodeToBytes,
  withHeader,
  decodeBytes,
  remainingBytes,
  struct,
} from '../base/wire/codec.ts'
import { u48, varint, type Infer } from '../base/wire/codec.ts'
import { NEVER, type Address, type Millis } from '../base/machine.ts'
import type { Random } from '../base/random.ts'
import { LOCK_MAGIC } from './lock-message.ts'
import type { LockOutbox } from './lock-outbox.ts'

/** Datagram types: the byte that follows the magic number of the lock protocol. */
const FRAGMENT_TYPE = 2
const ACK_TYPE = 3

/**
 * Enough fragments for the largest message that fits in a frame, split into the smallest datagrams.
 */
const MAX_FRAGMENTS = 4096
const FRAGMENT_HEADER_BYTES = 24

/** One piece of a message. `index` counts from 0. */
const Fragment = withHeader(
  [LOCK_MAGIC, FRAGMENT_TYPE],
  struct({
    messageId: u48,
    /** The packet number: counts the transmissions for this message, including retransmissions. */
    packetNumber: varint,
    index: varint,
    fragmentCount: checked(varint, (read) => read > 0 && read <= MAX_FRAGMENTS),
    bytes: remainingBytes,
  }),
)

/** Acknowledges one packet, and reports which fragments of its message have arrived. */
const FragmentAck = withHeader(
  [LOCK_MAGIC, ACK_TYPE],
  struct({
    messageId: u48,
    /** The packet number that is acknowledged. */
    packetNumber: varint,
    /** A bitmap of the fragments that have arrived. Empty once all have. */
    bitmap: blob(MAX_FRAGMENTS / 8),
  }),
)
type FragmentAck = Infer<typeof FragmentAck>

const EMPTY_BITMAP = new Uint8Array(0)

export type FragmentOrAck = Infer<typeof Fragment> | FragmentAck

/** Whether a datagram of the lock protocol is a fragment or an acknowledgement. */
export function isFragment(bytes: Uint8Array): boolean {
  return bytes[1] === FRAGMENT_TYPE || bytes[1] === ACK_TYPE
}

export function decodeFragment(bytes: Uint8Array): FragmentOrAck | undefined {
  return bytes[1] === FRAGMENT_TYPE ? decodeBytes(Fragment, bytes) : decodeBytes(FragmentAck, bytes)
}

/** Maximum fragments of one message in flight. More would overflow the receiver's buffers. */
const WINDOW_FRAGMENTS = 32
/** Maximum number of outgoing messages, and of partly received ones. The oldest is evicted. */
const MAX_MESSAGES = 512
/** Maximum total size of the partly received messages. */
const MAX_REASSEMBLY_BYTES = 8 * 1024 * 1024
/**
 * Maximum number of delivered messages remembered for deduplication. An older duplicate would be
 * delivered twice, which is harmless.
 */
const MAX_DELIVERED_IDS = 1024
/** A message is abandoned after this time, because the layer above retries by then. */
const SEND_TIMEOUT_MS: Millis = 3000
/**
 * Added to the round trip in the retransmission timeout, because the receiver may be busy for this
 * long.
 */
const ACK_DELAY_ALLOWANCE_MS: Millis = 5
/** The round-trip time assumed for a peer that has not acknowledged anything yet. */
const INITIAL_RTT_MS: Millis = 20
/**
 * Under heavy packet loss this many consecutive timeouts can happen by chance, so backoff starts
 * only after them.
 */
const TIMEOUTS_BEFORE_BACKOFF = 3
/** Maximum number of times that the retransmission timeout doubles. */
const MAX_BACKOFF_DOUBLINGS = 3
/** The weight of a new sample in the smoothed round-trip time, as in TCP (RFC 6298). */
const RTT_SMOOTHING_FACTOR = 1 / 8
/** Maximum number of peers whose round-trip time is tracked. */
const MAX_RTT_PEERS = 1024

interface UnackedFragment {
  readonly bytes: Uint8Array
  packetNumber: number
}

interface OutgoingMessage {
  readonly id: number
  readonly to: Address
  readonly fragmentCount: number
  /** Unacknowledged fragments, keyed by index; at most `MAX_FRAGMENTS`. */
  readonly unacked: Map<number, UnackedFragment>
  /**
   * The send time of each packet, in order of packet number; bounded by what is sent within
   * `SEND_TIMEOUT_MS`.
   */
  readonly sendTimes: Millis[]
  /** Retransmission timeouts since the last acknowledgement. */
  timeouts: number
  readonly expiresAt: Millis
  retransmitAt: Millis
}

interface IncomingMessage {
  readonly fragments: (Uint8Array | undefined)[]
  missing: number
  size: number
}

export class FragmentTransport {
  private readonly outbox: LockOutbox
  /** Maximum bytes of a message that fit in one datagram. */
  private readonly maxPayloadBytes: number
  /**
   * Starts at a random value, so that peers do not mistake new messages for duplicates from before
   * a restart.
   */
  private lastMessageId: number
  /** Keyed by message ID. */
  private readonly outgoing = new BoundedMap<number, OutgoingMessage>(MAX_MESSAGES)
  /**
   * Keyed by sender and message ID, oldest first; at most `MAX_MESSAGES` and
   * `MAX_REASSEMBLY_BYTES`.
   */
  private readonly incoming = new Map<string, IncomingMessage>()
  private reassemblyBytes = 0
  /** Sender and ID of the delivered messages. */
  private readonly delivered = new BoundedMap<string, true>(MAX_DELIVERED_IDS)
  /** The smoothed round-trip time to each peer. */
  private readonly smoothedRtts = new BoundedMap<Address, Millis>(MAX_RTT_PEERS)
  wakeAt: Millis = NEVER

  /** @param maxDatagramBytes maximum size of a datagram, in bytes */
  constructor(outbox: LockOutbox, maxDatagramBytes: number, random: Random) {
    this.outbox = outbox
    this.maxPayloadBytes = maxDatagramBytes - FRAGMENT_HEADER_BYTES
    this.lastMessageId = random.int(2 ** 32)
  }

  send(to: Address, bytes: Uint8Array, now: Millis): void {
    const fragments = new Map<number, UnackedFragment>()
    for (let offset = 0; offset < bytes.length; offset += this.maxPayloadBytes)
      fragments.set(fragments.size, {
        bytes: bytes.subarray(offset, offset + this.maxPayloadBytes),
        packetNumber: 0,
      })
    const id = ++this.lastMessageId
    const message = {
      id,
      to,
      fragmentCount: fragments.size,
      unacked: fragments,
      sendTimes: [],
      timeouts: 0,
    }
    const outgoing = { ...message, expiresAt: now + SEND_TIMEOUT_MS, retransmitAt: NEVER }
    this.outgoing.set(id, outgoing)
    this.sendWindow(outgoing, 0, now)
  }

  /** Retransmits messages whose acknowledgement is overdue, and drops expired ones. */
  tick(now: Millis): void {
    if (now < this.wakeAt) return
    this.wakeAt = NEVER
    for (const message of this.outgoing.values()) {
      if (now >= message.expiresAt) this.outgoing.delete(message.id)
      else if (now < message.retransmitAt) this.wakeAt = Math.min(this.wakeAt, message.retransmitAt)
      else {
        // Resending one fragment is enough: its acknowledgement shows which others are lost.
        const [first] = message.unacked
        message.timeouts++
        if (first !== undefined) this.sendFragment(message, ...first, now)
        this.scheduleRetransmit(message, now)
      }
    }
  }

  /**
   * Handles a fragment or an acknowledgement.
   * @returns the reassembled message, if this fragment completes one
   */
  handleDatagram(from: Address, packet: FragmentOrAck, now: Millis): Uint8Array | undefined {
    if ('bitmap' in packet) {
      this.handleAck(packet, now)
      return undefined
    }
    const { messageId, packetNumber, index, fragmentCount } = packet
    const key = `${from} ${messageId}`
    const partial = this.delivered.has(key)
      ? undefined
      : this.storeFragment(key, fragmentCount, index, packet.bytes)
    const isComplete = partial === undefined || partial.missing === 0
    const bitmap = isComplete ? EMPTY_BITMAP : createBitmap(partial.fragments)
    this.outbox.sendDatagram(
      from,
      encodeToBytes(
        FragmentAck,
        { messageId, packetNumber, bitmap },
        bitmap.length + FRAGMENT_HEADER_BYTES,
      ),
    )
    if (partial === undefined || !isComplete) return undefined
    this.dropIncoming(key)
    this.delivered.set(key, true)
    return reassemble(partial)
  }

  private storeFragment(
    key: string,
    fragmentCount: number,
    index: number,
    bytes: Uint8Array,
  ): IncomingMessage {
    const { incoming } = this
    const partial = incoming.get(key) ?? {
      fragments: Array.from({ length: fragmentCount }),
      missing: fragmentCount,
      size: 0,
    }
    incoming.set(key, partial)
    if (
      partial.fragments.length !== fragmentCount ||
      index >= fragmentCount ||
      partial.fragments[index] !== undefined
    )
      return partial
    partial.fragments[index] = bytes
    partial.missing--
    partial.size += bytes.length
    this.reassemblyBytes += bytes.length
    for (const oldest of incoming.keys()) {
      if (incoming.size <= MAX_MESSAGES && this.reassemblyBytes <= MAX_REASSEMBLY_BYTES) break
      if (oldest !== key) this.dropIncoming(oldest)
    }
    return partial
  }

  private dropIncoming(key: string): void {
    this.reassemblyBytes -= this.incoming.get(key)?.size ?? 0
    this.incoming.delete(key)
  }

  /**
   * Handles an acknowledgement. Fragments that were sent before the acknowledged packet and are
   * still missing are lost.
   */
  private handleAck({ messageId, packetNumber, bitmap }: FragmentAck, now: Millis): void {
    const message = this.outgoing.get(messageId)
    if (message === undefined) return
    const { unacked, to, sendTimes } = message
    // Take the sample even if the fragment was retransmitted since. Otherwise a round trip longer
    // than the timeout would never be measured.
    const sentAt = sendTimes[packetNumber - 1]
    if (sentAt !== undefined) this.recordRtt(to, now - sentAt)
    for (const index of unacked.keys())
      if (bitmap.length === 0 || isBitSet(bitmap, index)) unacked.delete(index)
    message.timeouts = 0
    if (unacked.size === 0) this.outgoing.delete(messageId)
    else this.sendWindow(message, packetNumber, now)
  }

  /**
   * Retransmits lost fragments, and sends new ones as far as the window allows.
   * @param ackedPacket unacknowledged packets with a lower number are lost
   */
  private sendWindow(message: OutgoingMessage, ackedPacket: number, now: Millis): void {
    let windowSpace = WINDOW_FRAGMENTS
    for (const [index, fragment] of message.unacked) {
      if (windowSpace-- === 0) break
      if (fragment.packetNumber === 0 || fragment.packetNumber < ackedPacket)
        this.sendFragment(message, index, fragment, now)
    }
    this.scheduleRetransmit(message, now)
  }

  private sendFragment(
    message: OutgoingMessage,
    index: number,
    part: UnackedFragment,
    now: Millis,
  ): void {
    const { id, to, fragmentCount } = message
    part.packetNumber = message.sendTimes.push(now)
    const fragment = {
      messageId: id,
      packetNumber: part.packetNumber,
      index,
      fragmentCount,
      bytes: part.bytes,
    }
    this.outbox.sendDatagram(
      to,
      encodeToBytes(Fragment, fragment, this.maxPayloadBytes + FRAGMENT_HEADER_BYTES),
    )
  }

  private scheduleRetransmit(message: OutgoingMessage, now: Millis): void {
    const rtt = (this.smoothedRtts.get(message.to) ?? INITIAL_RTT_MS) * 1.5 + ACK_DELAY_ALLOWANCE_MS
    const backoffSteps = Math.max(0, message.timeouts - TIMEOUTS_BEFORE_BACKOFF)
    message.retransmitAt = now + rtt * (1 << Math.min(backoffSteps, MAX_BACKOFF_DOUBLINGS))
    this.wakeAt = Math.min(this.wakeAt, message.retransmitAt)
  }

  private recordRtt(to: Address, rtt: Millis): void {
    const mean = this.smoothedRtts.get(to) ?? rtt
    this.smoothedRtts.delete(to)
    this.smoothedRtts.set(to, mean + (rtt - mean) * RTT_SMOOTHING_FACTOR)
  }
}

function createBitmap(fragments: readonly (Uint8Array | undefined)[]): Uint8Array {
  const bits = new Uint8Array(Math.ceil(fragments.length / 8))
  fragments.forEach((fragment, index) => {
    if (fragment !== undefined) bits[index >>> 3] = (bits[index >>> 3] ?? 0) | (1 << (index & 7))
  })
  return bits
}

function isBitSet(bits: Uint8Array, index: number): boolean {
  return ((bits[index >>> 3] ?? 0) & (1 << (index & 7))) !== 0
}

function reassemble({ fragments, size }: IncomingMessage): Uint8Array {
  const message = new Uint8Array(size)
  let end = 0
  for (const fragment of fragments) {
    if (fragment === undefined) continue
    message.set(fragment, end)
    end += fragment.length
  }
  return message
}
