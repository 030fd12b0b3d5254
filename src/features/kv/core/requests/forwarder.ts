/**
 * Passes another coordinator's request on to replicas, and returns their replies unchanged. The
 * forwarder decides nothing and stores no hints: each replica checks the coordinator's epoch
 * itself, and the coordinator handles each reply, or its absence, as if it had called directly.
 */
import type { MemberLifetime } from '../../../../base/member-lifetime.ts'
import { ByteSemaphore } from '../../../../base/collections/byte-semaphore.ts'
import type { Millis } from '../../../../base/machine.ts'
import { withTimeout, type ScheduleTimer } from '../../../../base/timers.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import {
  decodeForwardRequest,
  encodeForwardReply,
  FORWARD_METHOD,
  SPLIT_BATCH_METHOD,
  unpackRequests,
} from './forwarding-codec.ts'
import { BATCH_WRITE_METHOD } from './request-codec.ts'

/** Further requests to the replica are not forwarded, so their coordinators send them directly. */
export const MAX_FORWARDED_BYTES_PER_REPLICA = 16 * 1024 * 1024
/** Approximate memory per forwarded request, in addition to its body. */
const REQUEST_OVERHEAD_BYTES = 1024
/** As long as the longest client operation. */
const FORWARDED_TIMEOUT_MS: Millis = 30_000

export interface ForwarderDeps {
  readonly isPresent: (hostId: HostId) => boolean
  /** Calls a node directly, which may be this one. Resolves to undefined if no reply arrives. */
  readonly call: (
    to: HostId,
    method: string,
    body: Uint8Array,
    timeout: Millis,
  ) => Promise<Uint8Array | undefined>
  readonly after: ScheduleTimer
  readonly untilLeavesRing: MemberLifetime<HostId>
}

export class Forwarder {
  private readonly deps: ForwarderDeps
  /** Limits the bytes in flight per replica. */
  private readonly semaphores: Map<HostId, ByteSemaphore>

  constructor(deps: ForwarderDeps) {
    this.deps = deps
    this.semaphores = deps.untilLeavesRing.createMap()
  }

  /** Responds once all targets have, or `graceMs` after the first, so that none stalls the rest. */
  async handleRequest(bytes: Uint8Array): Promise<Uint8Array> {
    const request = decodeForwardRequest(bytes)
    if (request === undefined) throw new Error(`malformed ${FORWARD_METHOD} request`)
    const { graceMs, targets } = request
    const method = request.method === SPLIT_BATCH_METHOD ? BATCH_WRITE_METHOD : request.method
    const getBody = unpackRequests(request)
    const replies = targets.map((): Uint8Array | null => null)
    const calls = targets.map(async (to, index) => {
      replies[index] = (await this.forward(to, method, getBody(index))) ?? null
      return replies[index] ?? undefined
    })
    await findFirstDefined(calls)
    await withTimeout(Promise.all(calls), graceMs, this.deps.after)
    return encodeForwardReply(replies)
  }

  private async forward(
    to: HostId,
    method: string,
    body: Uint8Array | undefined,
  ): Promise<Uint8Array | undefined> {
    const { isPresent, call, after } = this.deps
    if (body === undefined || !isPresent(to)) return undefined
    const semaphore =
      this.semaphores.get(to) ?? new ByteSemaphore(MAX_FORWARDED_BYTES_PER_REPLICA, after)
    this.semaphores.set(to, semaphore)
    const bytes = body.length + REQUEST_OVERHEAD_BYTES
    if (!semaphore.tryAcquire(bytes)) return undefined
    try {
      return await call(to, method, body, FORWARDED_TIMEOUT_MS)
    } finally {
      semaphore.release(bytes)
    }
  }
}

/** Resolves to the first value that is not undefined, or to undefined if no promise yields one. */
export function findFirstDefined<T>(
  promises: readonly Promise<T | undefined>[],
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const watched = promises.map(async (promise) => {
      const value = await promise
      if (value !== undefined) resolve(value)
    })
    Promise.all(watched).then(() => resolve(undefined), reject)
  })
}
