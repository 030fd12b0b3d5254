/** The `DataPlane` of a simulated node, with hooks for the checks. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { ReplyCallback } from '../../../../src/features/kv/core/requests/key-value.ts'
import { DataPlane } from '../../../../src/features/kv/core/requests/data-plane.ts'
import type { PutRequest } from '../../../../src/features/kv/core/requests/client-request.ts'
import type { ReplicaReply } from '../../../../src/features/kv/core/requests/request.ts'
import { decodeVersionTimestamp } from '../../../../src/features/kv/core/row.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import type { RowTimestamp } from '../../../../src/features/kv/core/version.ts'

/**
 * A write whose `onAttempt` callback receives the timestamp of each attempt before any replica
 * does.
 */
export interface ObservedPut extends PutRequest {
  readonly onAttempt?: (stamp: RowTimestamp) => void
}

type Effects = ReturnType<DataPlane<ReplyCallback>['close']>
type Tail<All extends readonly unknown[]> = All extends [unknown, ...infer Rest] ? Rest : never

export class ObservedDataPlane extends DataPlane<ReplyCallback> {
  /** Called when a replica rejects a request because it has a newer ring record. */
  onStale: () => void = () => undefined
  /** Called when a request or response reveals that another node has a newer ring record. */
  onBehind: () => void = () => undefined

  override timestampWrite(
    request: ObservedPut,
    ...rest: Tail<Parameters<DataPlane<ReplyCallback>['timestampWrite']>>
  ): Entry | undefined {
    const entry = super.timestampWrite(request, ...rest)
    const stamp = entry && decodeVersionTimestamp(entry.value)
    if (stamp !== undefined) request.onAttempt?.(stamp)
    return entry
  }

  override handleReply(
    call: number,
    reply: ReplicaReply,
    now: Millis,
  ): ReturnType<DataPlane<ReplyCallback>['handleReply']> {
    if (reply.answer.kind === 'stale') this.onStale()
    return super.handleReply(call, reply, now)
  }

  protected override translateEffects(effects: Effects): Effects {
    for (const { kind } of effects) if (kind === 'behind') this.onBehind()
    return super.translateEffects(effects)
  }
}
