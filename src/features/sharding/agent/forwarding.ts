/**
 * Sends a request to the node that is assigned its shard. Until it times out, the request follows
 * redirects and is retried if it was certainly not executed. A request that may have been executed
 * is retried only if the application marks it as repeatable.
 */
import type { Millis } from '../../../base/machine.ts'
import { RpcError } from '../../../base/rpc.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { warnOnce } from '../../../base/warn-once.ts'
import type { FailedReply, ShareReply } from './share-messages.ts'
import { ShareError } from './share-error.ts'

/** Timeout and retry options for a request to a shard owner. */
export interface AskOptions {
  /**
   * Total timeout in milliseconds. The default of 15,000 is longer than a failover from a dead
   * owner takes.
   */
  readonly wait?: Millis | undefined
  /**
   * Whether the request is safe to execute twice. If so, it is retried when its outcome is unknown,
   * for example after a broken connection. Otherwise a `ShareError` with code `share.unsure` is
   * thrown.
   */
  readonly repeatable?: boolean | undefined
  /**
   * Rejects the call with the signal's reason, and ends its retries. A request that was sent may
   * still be executed, and its `answer` is not interrupted.
   */
  readonly signal?: AbortSignal | undefined
}

const DEFAULT_REQUEST_TIMEOUT_MS: Millis = 15_000
/**
 * Maximum time that a node holds a request for a shard that it does not own yet. By then the shard
 * may be assigned elsewhere.
 */
const MAX_OWNERSHIP_WAIT_MS: Millis = 2000
/** Range of the exponential backoff between failed attempts. */
const MIN_BACKOFF_MS: Millis = 20
const MAX_BACKOFF_MS: Millis = 500

/** How to reach the owner of one shard. */
interface ShardRoute {
  now(): Millis
  /** Returns the node that is assigned the shard according to the local view. */
  findOwner(): HostId | undefined
  /** @throws {RpcError} if no complete response was received */
  send(to: HostId, maxWaitMs: Millis, timeout: Millis): Promise<ShareReply>
  /** Waits for the given time, or until the assignment may have changed. */
  backOff(maxMs: Millis): Promise<void>
}

/** Sends a request to the owner of a shard, following redirects and retrying until the timeout. */
export async function forwardToOwner(
  route: ShardRoute,
  { wait = DEFAULT_REQUEST_TIMEOUT_MS, repeatable = false, signal }: AskOptions,
): Promise<Uint8Array> {
  const deadline = route.now() + wait
  if (Number.isNaN(deadline)) {
    warnOnce(
      'wait',
      `wait must be a number of milliseconds, not ${wait}. Using ${DEFAULT_REQUEST_TIMEOUT_MS} ms.`,
    )
    return forwardToOwner(route, { repeatable, signal })
  }
  /**
   * The owner that the last node redirected to. Only one redirect is followed, because two nodes
   * may redirect to each other.
   */
  let redirectedTo: HostId | undefined
  let previousOwner = route.findOwner()
  for (let backoffMs = MIN_BACKOFF_MS; ; backoffMs = Math.min(backoffMs * 2, MAX_BACKOFF_MS)) {
    signal?.throwIfAborted()
    const remainingMs = deadline - route.now()
    if (remainingMs <= 0)
      throw new ShareError('share.late', `No shard owner responded within ${wait} ms.`)
    const owner = route.findOwner()
    // A new owner may not know of its assignment yet, but soon will, so restart the backoff.
    if (owner !== previousOwner) backoffMs = MIN_BACKOFF_MS
    previousOwner = owner
    const host = redirectedTo ?? owner
    const maxWaitMs = Math.floor(Math.min(MAX_OWNERSHIP_WAIT_MS, remainingMs / 2))
    const reply =
      host === undefined
        ? undefined
        : await awaitReply(route.send(host, maxWaitMs, remainingMs), repeatable)
    if (reply?.kind === 'answered') return reply.bytes
    if (reply?.kind === 'unsure') {
      if (!repeatable) throw createUnknownOutcomeError('the owner lost the shard')
      continue
    }
    if (reply?.kind === 'failed') throw createHandlerError(reply)
    const namesOtherOwner = reply !== undefined && reply.owner !== host && reply.owner !== ''
    redirectedTo = redirectedTo === undefined && namesOtherOwner ? reply.owner : undefined
    if (redirectedTo === undefined) await route.backOff(Math.min(backoffMs, remainingMs))
  }
}

/**
 * @returns the reply, or undefined if the request can be retried because it was not executed or is
 *   repeatable
 */
async function awaitReply(
  reply: Promise<ShareReply>,
  repeatable: boolean,
): Promise<ShareReply | undefined> {
  try {
    return await reply
  } catch (error) {
    if (!(error instanceof RpcError)) throw error
    if (error.kind === 'closed') throw new ShareError('share.closed', 'The agent has stopped.')
    const isOutcomeUnknown = error.kind === 'broken' || error.kind === 'timeout'
    if (!isOutcomeUnknown || repeatable) return undefined
    throw createUnknownOutcomeError(error.message, error)
  }
}

function createHandlerError({ why, code }: FailedReply): ShareError {
  const cause = Object.assign(new Error(why), code === undefined ? {} : { code })
  const message = `The shard owner could not handle the request: ${why}`
  return new ShareError('share.failed', message, cause)
}

function createUnknownOutcomeError(why: string, cause?: unknown): ShareError {
  const message = `The outcome of the request is unknown (${why}). The shard owner may have executed it.`
  return new ShareError('share.unsure', message, cause)
}
