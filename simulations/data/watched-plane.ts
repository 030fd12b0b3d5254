/** The `DataPlane` of a simulated node, with hooks for the checks. */
import type { Millis } from '../../src/base/machine.js'
import type { ReplyCallback } from '../../src/features/kv/core/requests/key-value.js'
import { DataPlane, type PutRequest } from '../../src/features/kv/core/requests/data-plane.js'
import type { ReplicaReply } from '../../src/features/kv/core/requests/request.js'
import { decodeVersionTimestamp } from '../../src/features/kv/core/row.js'
import type { Entry } from '../../src/base/storage.js'
import type { RowTimestamp } from '../../src/features/kv/core/version.js'

/**
 * A write whose `tried` callback receives the timestamp of each attempt before any replica does.
 */
export interface ObservedPut extends PutRequest {
  readonly tried?: (stamp: RowTimestamp) => void
}

type Tail<All extends readonly unknown[]> = All extends [unknown, ...infer Rest] ? Rest : never

export class ObservedDataPlane extends DataPlane<ReplyCallback> {
  /** Called when a replica rejects a request because it has a newer ring record. */
  onStale: () => void = () => undefined

  override stamped(
    what: ObservedPut,
    ...how: Tail<Parameters<DataPlane<ReplyCallback>['stamped']>>
  ): Entry | undefined {
    const entry = super.stamped(what, ...how)
    const stamp = entry && decodeVersionTimestamp(entry.value)
    if (stamp !== undefined) what.tried?.(stamp)
    return entry
  }

  override replied(
    call: number,
    reply: ReplicaReply,
    now: Millis,
  ): ReturnType<DataPlane<ReplyCallback>['replied']> {
    if (reply.answer.kind === 'stale') this.onStale()
    return super.replied(call, reply, now)
  }
}
