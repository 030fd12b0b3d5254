/**
 * A stream that survives broken connections by reopening after the last chunk that the consumer
 * received.
 */
import type { Millis } from '../../../../base/machine.ts'
import { RpcError, type StreamChunk } from '../../../../base/rpc.ts'
import type { WorkerClock } from '../../../../base/timers.ts'

/** Bounds of the exponential backoff between attempts. */
const INITIAL_BACKOFF_MS: Millis = 20
const MAX_BACKOFF_MS: Millis = 1000

/**
 * @param open opens the stream after the given position
 * @param timeout connection errors are rethrown once no chunk has arrived for this long
 */
export async function* openResumableStream(
  open: (position: Uint8Array) => AsyncIterable<StreamChunk>,
  timeout: Millis,
  clock: WorkerClock,
): AsyncGenerator<StreamChunk, void, undefined> {
  let position: Uint8Array = new Uint8Array()
  let lastProgressAt = clock.now()
  for (let backoff = INITIAL_BACKOFF_MS; ; backoff = Math.min(backoff * 2, MAX_BACKOFF_MS)) {
    try {
      for await (const chunk of open(position)) {
        yield chunk
        position = chunk.position
        lastProgressAt = clock.now()
        backoff = INITIAL_BACKOFF_MS
      }
      return
    } catch (error) {
      if (!isResumable(error) || clock.now() - lastProgressAt >= timeout) throw error
    }
    await clock.sleep(backoff)
  }
}

function isResumable(error: unknown): boolean {
  return error instanceof RpcError && (error.kind === 'broken' || error.kind === 'unreachable')
}
