/**
 * Limits the memory of request bodies. A body counts with the bytes that have arrived, until its
 * request no longer uses it.
 *
 * Incomplete bodies could fill the memory, and then none would finish, so they get only a part of it.
 * A body that finds no room there waits for a turn: a short reservation of the largest size.
 * Meanwhile TCP holds back its remainder.
 */
import type { Readable } from 'node:stream'
import type { Millis } from '../../base/machine.ts'
import { ByteSemaphore } from '../../base/collections/byte-semaphore.ts'
import { startTimer } from '../system/clock.ts'

/**
 * Maximum body size, both before and after decompression. The node checks its metadata quota
 * separately.
 */
export const MAX_BODY_BYTES = 1024 * 1024
/** A body takes several times its size once it is parsed. */
export const MAX_UPLOAD_BYTES = 96 * 1024 * 1024
export const MAX_INCOMPLETE_BYTES = 64 * 1024 * 1024
/** Node buffers this much of each connection in any case, so a smaller body does not count. */
export const UNCOUNTED_BODY_BYTES = 64 * 1024
/** Well below the time for which other requests wait for theirs. */
const TURN_MS: Millis = 1000

/** All listeners of a process share its memory. The API's connections limit the waiting requests. */
const memory = new ByteSemaphore(MAX_UPLOAD_BYTES, startTimer, { maxQueuedBytes: Infinity })
/** The part of `memory` that incomplete bodies hold, unless they have a turn or wait for one. */
const incomplete = new ByteSemaphore(MAX_INCOMPLETE_BYTES, startTimer)

export type UploadFailure = 'aborted' | 'too-long' | 'no-memory'

/** The memory of one request's body. Its owner must call `release`. */
export class Upload {
  private heldBytes = 0
  private incompleteBytes = 0
  /** Bounded by `MAX_BODY_BYTES` bytes in total. */
  private readonly chunks: Uint8Array[] = []
  private size = 0

  /** Collects the body. After a failure, the stream's remainder is discarded. */
  async receive(stream: Readable): Promise<Uint8Array | UploadFailure> {
    let outcome = await this.read(stream)
    while (outcome === 'paused')
      outcome = (await this.reserve()) ? await this.read(stream) : 'no-memory'
    const chunks = this.chunks.splice(0)
    stream.resume()
    if (outcome !== 'complete') return outcome
    const [first] = chunks
    return first !== undefined && chunks.length === 1 ? first : Buffer.concat(chunks)
  }

  /**
   * Waits for memory for a body of the largest size.
   * @returns false if the wait timed out
   */
  async reserve(): Promise<boolean> {
    // This makes room for bodies whose turn ends. No other can take it, as none overtakes a waiting one.
    this.countIncomplete(0)
    const missingBytes = MAX_BODY_BYTES - this.heldBytes
    if (missingBytes > 0 && !(await memory.acquire(missingBytes))) return false
    this.heldBytes = MAX_BODY_BYTES
    return true
  }

  /** Releases all memory beyond that of a complete body. */
  release(keptBytes = 0): void {
    this.countIncomplete(0)
    this.shrink(keptBytes)
  }

  /** Reads until the body ends, or a chunk finds no room. That chunk stays in the stream. */
  private read(stream: Readable): Promise<UploadFailure | 'complete' | 'paused'> {
    // A closed request emits no further event.
    if (stream.destroyed) return Promise.resolve('aborted')
    return new Promise((resolve) => {
      const finish = (outcome: UploadFailure | 'complete' | 'paused'): void => {
        cancelTurn?.()
        stream.pause().off('data', onData).off('end', onEnd).off('close', onClose)
        resolve(outcome)
      }
      const onEnd = (): void => finish('complete')
      const onClose = (): void => finish('aborted')
      const onData = (chunk: Uint8Array): void => {
        const size = this.size + chunk.length
        if (size > MAX_BODY_BYTES) return finish('too-long')
        if (!this.tryGrow(size)) {
          finish('paused')
          return stream.unshift(chunk)
        }
        this.size = size
        this.chunks.push(chunk)
      }
      const endTurn = (): void => {
        if (this.countIncomplete(this.size)) this.shrink(this.size)
        else finish('no-memory')
      }
      const cancelTurn =
        this.heldBytes === MAX_BODY_BYTES ? startTimer(TURN_MS, endTurn) : undefined
      stream.on('data', onData).on('end', onEnd).on('close', onClose).resume()
    })
  }

  private tryGrow(size: number): boolean {
    if (size <= Math.max(UNCOUNTED_BODY_BYTES, this.heldBytes)) return true
    if (!this.countIncomplete(size) || !memory.tryAcquire(size - this.heldBytes)) return false
    this.heldBytes = size
    return true
  }

  private shrink(size: number): void {
    const excessBytes = Math.max(0, this.heldBytes - (size > UNCOUNTED_BODY_BYTES ? size : 0))
    this.heldBytes -= excessBytes
    memory.release(excessBytes)
  }

  /** @returns false if the incomplete bodies have no room for that many bytes of this one */
  private countIncomplete(bytes: number): boolean {
    const addedBytes = bytes - this.incompleteBytes
    if (addedBytes <= 0) incomplete.release(-addedBytes)
    else if (!incomplete.tryAcquire(addedBytes)) return false
    this.incompleteBytes = bytes
    return true
  }
}
