/**
 * A stream that survives broken connections by reopening after the last chunk that the consumer
 * received.
 */
import type { Millis } from './machine.js'
import { RpcError, type Piece } from './rpc.js'
import type { WorkerClock } from './timers.js'

/** Bounds of the exponential backoff between attempts. */
const FIRST_WAIT: Millis = 20
const LONGEST_WAIT: Millis = 1000

/**
 * @param open opens the stream after the given position
 * @param timeout connection errors are rethrown once no chunk has arrived for this long
 */
export async function* resumed(
  open: (from: Uint8Array) => AsyncIterable<Piece>,
  timeout: Millis,
  time: WorkerClock,
): AsyncGenerator<Piece, void, undefined> {
  let from: Uint8Array = new Uint8Array()
  let heardAt = time.now()
  for (let wait = FIRST_WAIT; ; wait = Math.min(wait * 2, LONGEST_WAIT)) {
    try {
      for await (const piece of open(from)) {
        yield piece
        from = piece.position
        heardAt = time.now()
        wait = FIRST_WAIT
      }
      return
    } catch (error) {
      if (!mayResume(error) || time.now() - heardAt >= timeout) throw error
    }
    await time.sleep(wait)
  }
}

function mayResume(error: unknown): boolean {
  return (
    error instanceof RpcError && (error.trouble === 'broken' || error.trouble === 'unreachable')
  )
}
