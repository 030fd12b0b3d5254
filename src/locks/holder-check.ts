/**
 * Decides what a caller that only tries is told of another agent's grant. Releases are not durable, so
 * voters that have restarted can report a grant that has ended. Only its holder's agent knows, so it is
 * asked first. If it has released the grant, it does so again, and the attempt goes on.
 */
import type { Millis } from '../base/machine.ts'

/** Enough for a new connection to another continent. */
const REPLY_TIMEOUT_MS: Millis = 1000
/** Each of at most five voters can have one stale grant. Any further one was made during the attempt. */
const MAX_QUERIES = 5

export interface HolderCheck {
  /** The token of the grant in question. */
  readonly token: number
  /** The latest reply; undefined before the first. */
  isHeld: boolean | undefined
  readonly deadline: Millis
  /** The queries of this attempt, for all grants. */
  readonly queries: number
}

export type HolderVerdict =
  /** `majority`: the holder's agent keeps failing to release the grant. */
  | { readonly kind: 'held' | 'majority' }
  | { readonly kind: 'query' | 'wait'; readonly check: HolderCheck }

export function judgeGrant(token: number, last: HolderCheck | null, now: Millis): HolderVerdict {
  const same = last?.token === token ? last : undefined
  if (same !== undefined) {
    if (same.isHeld !== true && now < same.deadline) return { kind: 'wait', check: same }
    if (same.isHeld !== false) return { kind: 'held' }
  }
  const queries = (last?.queries ?? 0) + 1
  if (queries > MAX_QUERIES) return { kind: same === undefined ? 'held' : 'majority' }
  const deadline = now + REPLY_TIMEOUT_MS
  return { kind: 'query', check: { token, isHeld: same?.isHeld, deadline, queries } }
}
