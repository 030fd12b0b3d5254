/**
 * The source side of range streaming. Streams the rows of a span, or their digests, under this
 * node's rate limit. Also accepts rows that other nodes hand over before deleting them. A source
 * serves a movement only once it has reached the movement's epoch, because from then on every write
 * that it acknowledges also goes to the new replica.
 */
import { Digester, digestOf, type Hash } from '../digester.js'
import type { VersionedStore } from '../store/versioned-store.js'
import {
  RpcError,
  UNKNOWN_QUESTION,
  unknownQuestion,
  unknownStream,
  type Piece,
  type Service,
} from '../../base/rpc.js'
import { behind, DamagedRow, sizeOf, type Entry, type Storage } from '../storage.js'
import { DISTRUSTED, type CopySight, type Handing } from '../node-sight.js'
import {
  boundsBytes,
  digestBytes,
  packed,
  readAddressed,
  readSpanBytes,
  readHanded,
  readRequest,
  unpacked,
  type CopyRequest,
} from './copy-bytes.js'
import { ended, type Pace } from '../pace.js'

/**
 * RPC method names. `ROWS` streams a span's rows, `DIGESTS` streams one digest per batch, and
 * `DIGEST` returns one digest for the whole span.
 */
export const ROWS = 'copy/rows'
export const DIGESTS = 'copy/digests'
export const DIGEST = 'copy/digest'
export const HAND = 'copy/hand'
/** Returns the repair watermarks of a span that is being streamed. */
export const BOUNDS = 'copy/bounds'
/**
 * Handover from older agents, which send no epoch. The receiver's own ring record is used instead.
 */
export const TAKE = 'copy/take'

/** An empty chunk, which shows that the source is alive while it waits for its rate limiter. */
const ALIVE = new Uint8Array()

export interface CopyParts {
  readonly storage: Storage
  readonly versions: VersionedStore
  readonly sight: CopySight
  /** Limits the rate of all rows that this node streams out. */
  readonly pace: Pace
  readonly hash?: () => Hash
}

export class CopyAnswers implements Service {
  private readonly parts: CopyParts

  constructor(parts: CopyParts) {
    this.parts = parts
  }

  stream(method: string, body: Uint8Array, from: Uint8Array): AsyncIterable<Piece> {
    if (method === ROWS) return this.pieces(body, from, packed)
    const { hash } = this.parts
    if (method === DIGESTS)
      return this.pieces(body, from, (batch) => digestBytes(digestOf(batch, hash)))
    throw unknownStream(method)
  }

  answer(method: string, bytes: Uint8Array): Promise<Uint8Array> {
    const asked = readAddressed(bytes)
    if (asked === undefined) return Promise.reject(new Error('malformed request'))
    const { of, body } = asked
    if (of !== this.parts.sight.self)
      return Promise.reject(new Error(`the request is addressed to another node (${of})`))
    if (method === DIGEST) return this.digest(body).catch(unlike)
    if (method === HAND) return this.takeHanded(body)
    if (method === BOUNDS) return this.bounds(body)
    if (method === TAKE) return this.take(body)
    return Promise.reject(unknownQuestion(method))
  }

  /** Scans the requested span, and yields one chunk per batch, encoded by `made`. */
  private async *pieces(
    body: Uint8Array,
    from: Uint8Array,
    made: (batch: readonly Entry[]) => Uint8Array,
  ): AsyncGenerator<Piece, void, undefined> {
    const span = this.permitted(body)
    const rest = from.length === 0 ? span : behind(span, from)
    const { storage, pace } = this.parts
    let position = from
    for await (const batch of storage.scan(rest)) {
      const last = batch[batch.length - 1]
      if (last === undefined) continue
      const bytes = made(batch)
      // Charge the size of the rows even when sending digests, because the disk has to read them.
      const waiting = pace.taking(sizeOf(batch), { position, bytes: ALIVE })
      if (span.isPatient === true) yield* waiting
      else await ended(waiting)
      this.permitted(body)
      position = last.key
      yield { position, bytes }
    }
  }

  /**
   * Decodes a streaming request.
   * @throws {Error} if this node may not serve it at present
   */
  private permitted(body: Uint8Array): CopyRequest {
    const request = readRequest(body)
    if (request === undefined) throw new Error('malformed streaming request')
    const objection = objectionTo(request, this.parts.sight)
    if (objection !== undefined) throw new Error(objection)
    return request
  }

  private async digest(body: Uint8Array): Promise<Uint8Array> {
    const asked = readSpanBytes(body)
    if (asked === undefined) throw new Error('malformed key range')
    const { storage, hash } = this.parts
    if (asked.most === undefined) return digestBytes(await storage.digest(asked))
    const digester = new Digester(hash?.())
    let bytes = 0
    for await (const batch of storage.scan(asked)) {
      bytes += sizeOf(batch)
      if (bytes > asked.most) return digestBytes({ entries: 0, bytes, hash: '' })
      for (const entry of batch) digester.add(entry)
    }
    return digestBytes(digester.digest())
  }

  private async bounds(body: Uint8Array): Promise<Uint8Array> {
    const span = this.permitted(body)
    return boundsBytes((await this.parts.versions.boundsNow()).within(span))
  }

  private async takeHanded(body: Uint8Array): Promise<Uint8Array> {
    const handed = readHanded(body)
    if (handed === undefined) throw new Error('malformed rows')
    return this.take(handed.rows, handed)
  }

  private async take(body: Uint8Array, handing?: Handing): Promise<Uint8Array> {
    const entries = unpacked(body)
    if (entries === undefined) throw new Error('malformed rows')
    this.checkTaken(entries, handing)
    await this.parts.versions.mergeRun(entries, true)
    // If the range moved during the write, its new replica may lack these rows. Failing makes the
    // sender resend them.
    this.checkTaken(entries, handing)
    return new Uint8Array()
  }

  private checkTaken(entries: readonly Entry[], handing?: Handing): void {
    const objection = this.parts.sight.objectionToRows(entries, handing)
    if (objection !== undefined) throw new Error(objection)
  }
}

/**
 * Turns a corrupt-row error into a digest that matches no other, so that the requester hands over
 * its rows and continues.
 */
function unlike(error: unknown): Uint8Array {
  if (!(error instanceof DamagedRow)) throw error
  return digestBytes({ entries: 0, bytes: 0, hash: '' })
}

/**
 * Checks whether a node may act as a streaming source. It must have reached the epoch at which the
 * movement began. From then on every write that it acknowledges also goes to the new replica, so
 * the stream and the writes together miss nothing.
 *
 * @returns the reason for rejecting the request, which may be temporary, or undefined if it is
 *   allowed
 */
export function objectionTo(
  { of, move, epoch }: Pick<CopyRequest, 'of' | 'move' | 'epoch'>,
  node: Pick<CopySight, 'self' | 'epoch' | 'trusted' | 'isUnderWay'>,
): string | undefined {
  // Another node, without the rows, may have taken over the source's address.
  if (of !== node.self) return `this node is not the streaming source (${of})`
  if (!node.trusted) return DISTRUSTED
  if (node.epoch < epoch) return `this node is still at epoch ${node.epoch}`
  return node.isUnderWay(move)
    ? undefined
    : `range movement ${move} is not in progress on this node`
}

/** Whether the peer rejected a request because its version does not have that method. */
export function isUnknown(error: unknown): boolean {
  return error instanceof RpcError && error.code === UNKNOWN_QUESTION
}
