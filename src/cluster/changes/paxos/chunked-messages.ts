/**
 * Transfers ring messages that do not fit into one frame, such as the whole record of a large ring.
 *
 * The sender keeps the encoded body and sends a `chunkedMessage` with its digest instead. The
 * receiver fetches one chunk at a time, so a transfer never overflows a connection's send buffer,
 * and verifies the digest at the end.
 *
 * Nothing is retried here. The protocol that sent the message repeats it after a timeout, possibly
 * from another node, and a stalled transfer of the same body then resumes where it stopped.
 */
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { digestHex, type RecordDigest } from '../../record/digest.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { getSizeThresholds } from '../../record/size-thresholds.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import {
  CHUNK_BYTES,
  decodeRingMessageBody,
  encodeRingMessageBody,
  type ReceivedMessage,
  type RingMessageBody,
  type RingMessageHeader,
  type RingMessageOf,
} from '../wire/message.ts'

/** Limits on transfers in each direction. The oldest is dropped first. */
const MAX_OUTGOING_BODIES = 8
const MAX_INCOMING_BODIES = 4
/** Limit on the senders that are remembered for one incoming body. */
const MAX_SENDERS_PER_BODY = 64
/** An unused body is dropped by the first call of `expire` after this time. */
const IDLE_BODY_TTL_MS: Millis = 30_000

interface StoredBody {
  readonly bytes: Uint8Array
  lastUsedAt: Millis
}

interface OutgoingBody extends StoredBody {
  readonly chunkBytes: number
}

interface IncomingBody extends StoredBody {
  receivedBytes: number
  /** Several nodes may send the same body. It is fetched once, and delivered for each of them. */
  readonly senders: BoundedMap<HostId, { readonly head: RingMessageHeader; readonly from: Address }>
}

/** Returns the size above which a message is chunked even if it fits into a frame. */
export function getChunkThreshold(
  { kind }: RingMessageBody,
  current: EncodedRecord | undefined,
): number {
  const hasRecords = kind === 'records' || kind === 'recordDeltas' || kind === 'history'
  return hasRecords && current ? getSizeThresholds(current.record).chunkBytes : Infinity
}

export class ChunkedMessages {
  private readonly outbox: RingOutbox
  /** A transfer without progress for this long may continue with another sender. */
  private readonly stallTimeout: Millis
  private readonly outgoing = new BoundedMap<RecordDigest, OutgoingBody>(MAX_OUTGOING_BODIES)
  private readonly incoming = new BoundedMap<RecordDigest, IncomingBody>(MAX_INCOMING_BODIES)

  constructor(outbox: RingOutbox, stallTimeout: Millis) {
    this.outbox = outbox
    this.stallTimeout = stallTimeout
  }

  /**
   * Stores a body for its receivers to fetch.
   * @param sizeHint the expected size of the encoded body, if it is known
   * @returns the message to send in its place, or undefined if the body cannot be encoded
   */
  offer(
    body: RingMessageBody,
    now: Millis,
    maxChunkBytes = Infinity,
    sizeHint?: number,
  ): RingMessageBody | undefined {
    const bytes = encodeRingMessageBody(body, sizeHint)
    if (bytes === undefined) return undefined
    const digest = digestHex(bytes)
    this.outgoing.delete(digest)
    const chunkBytes = Math.min(maxChunkBytes, CHUNK_BYTES)
    this.outgoing.set(digest, { bytes, chunkBytes, lastUsedAt: now })
    return { kind: 'chunkedMessage', digest, size: bytes.length }
  }

  handleOffer(
    { digest, size }: RingMessageOf<'chunkedMessage'>,
    head: RingMessageHeader,
    from: Address,
    now: Millis,
    sender = head.sender,
  ): void {
    const body = this.incoming.get(digest) ?? {
      bytes: new Uint8Array(size),
      receivedBytes: 0,
      lastUsedAt: -Infinity,
      senders: new BoundedMap(MAX_SENDERS_PER_BODY),
    }
    this.incoming.set(digest, body)
    body.senders.set(head.sender, { head, from })
    if (now - body.lastUsedAt < this.stallTimeout) return
    body.lastUsedAt = now
    this.outbox.send(sender, { kind: 'fetchChunk', digest, offset: body.receivedBytes }, from)
  }

  handleFetch(
    { digest, offset }: RingMessageOf<'fetchChunk'>,
    sender: HostId,
    from: Address,
    now: Millis,
  ): void {
    const body = this.outgoing.get(digest)
    if (body === undefined || offset >= body.bytes.length) return
    body.lastUsedAt = now
    const bytes = body.bytes.subarray(offset, offset + body.chunkBytes)
    this.outbox.send(sender, { kind: 'chunk', digest, offset, bytes }, from)
  }

  /** @returns the messages that this chunk completes, each with the header of its offer */
  handleChunk(
    { digest, offset, bytes }: RingMessageOf<'chunk'>,
    sender: HostId,
    from: Address,
    now: Millis,
  ): ReceivedMessage[] {
    const incoming = this.incoming.get(digest)
    const end = offset + bytes.length
    if (incoming?.receivedBytes !== offset || end === offset || end > incoming.bytes.length)
      return []
    incoming.bytes.set(bytes, offset)
    incoming.receivedBytes = end
    incoming.lastUsedAt = now
    if (end < incoming.bytes.length) {
      this.outbox.send(sender, { kind: 'fetchChunk', digest, offset: end }, from)
      return []
    }
    this.incoming.delete(digest)
    const isIntact = digestHex(incoming.bytes) === digest
    const body = isIntact ? decodeRingMessageBody(incoming.bytes) : undefined
    if (body === undefined) return []
    return [...incoming.senders.values()].map((each) => ({
      message: { head: each.head, body },
      from: each.from,
    }))
  }

  /** Frees the bodies of finished and abandoned transfers. */
  expire(now: Millis): void {
    for (const bodies of [this.outgoing, this.incoming])
      for (const [digest, { lastUsedAt }] of bodies)
        if (now - lastUsedAt > IDLE_BODY_TTL_MS) bodies.delete(digest)
  }
}
