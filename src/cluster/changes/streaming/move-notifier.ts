/**
 * Notifications for an external data plane: which ranges to stream, and which to delete. A listener
 * that reconnects receives the current state, not the history.
 */
import type { Millis } from '../../../base/machine.ts'
import { toMoveId } from '../../record/batch.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import type { CleanupPermission, PendingStream } from '../../ring-event.ts'

/**
 * Delay before a data plane that has not finished its cleanup is reminded, so that failed deletions
 * are retried. Doubles from `MIN_CLEANUP_REMINDER_MS` up to `MAX_CLEANUP_REMINDER_MS`.
 */
const MIN_CLEANUP_REMINDER_MS: Millis = 30_000
const MAX_CLEANUP_REMINDER_MS: Millis = 600_000

/** What the data plane still has to stream, and what it may delete. */
interface PendingDataWork {
  readonly copies: readonly PendingStream[]
  readonly drop: CleanupPermission | null
  /** The node's ring records, oldest first. */
  readonly history: readonly EncodedRecord[]
}

/**
 * Why a stream is no longer needed: this node has acknowledged it, or its movement has completed
 * ('done') or was cancelled.
 */
type StreamEndReason = 'acknowledged' | 'done' | 'cancelled'

/**
 * An event for an external data plane: stream these ranges ('copy'), a stream is no longer needed
 * ('over'), or delete these ranges ('drop'). The API sends these names, so they are frozen.
 */
export type MoveNotification =
  /** Sent again, with fewer ranges, if a keyspace is dropped or a node leaves a batch. */
  | { readonly kind: 'copy'; readonly copy: PendingStream }
  | { readonly kind: 'over'; readonly move: string; readonly why: StreamEndReason }
  | { readonly kind: 'drop'; readonly drop: CleanupPermission }

/** Tracks what one listener has been sent, and computes the notifications that it still needs. */
export class MoveNotifier {
  /** The number of stream tasks last sent, by movement ID. Bounded by the record's movements. */
  private notifiedTaskCounts: ReadonlyMap<string, number> = new Map<string, number>()
  /** The epoch of the last cleanup notification. */
  private notifiedCleanupEpoch = 0
  /** When the cleanup notification is repeated, unless the listener has finished by then. */
  private remindAt: Millis = 0
  private reminderDelayMs: Millis = MIN_CLEANUP_REMINDER_MS

  /**
   * Returns the changes since the previous call.
   *
   * @param cleanedEpoch the latest epoch for which the data plane has finished its cleanup
   */
  takeNotifications(
    { copies, drop, history }: PendingDataWork,
    cleanedEpoch: number,
    now: Millis,
  ): readonly MoveNotification[] {
    const before = this.notifiedTaskCounts
    this.notifiedTaskCounts = new Map(copies.map(({ move, tasks }) => [move, tasks.length]))
    const notifications: MoveNotification[] = copies
      .filter(({ move, tasks }) => before.get(move) !== tasks.length)
      .map((copy) => ({ kind: 'copy', copy }))
    for (const move of before.keys())
      if (!this.notifiedTaskCounts.has(move))
        notifications.push({
          kind: 'over',
          move,
          why: findStreamEndReason(toMoveId(move), history),
        })
    if (drop !== null && this.tryScheduleReminder(drop, cleanedEpoch, now))
      notifications.push({ kind: 'drop', drop })
    return notifications
  }

  /**
   * Returns true, and schedules the next reminder, if the cleanup is new or is unfinished and due
   * for a reminder.
   */
  private tryScheduleReminder(
    { epoch }: CleanupPermission,
    cleanedEpoch: number,
    now: Millis,
  ): boolean {
    const isNew = epoch !== this.notifiedCleanupEpoch
    if (!isNew && (cleanedEpoch >= epoch || now < this.remindAt)) return false
    this.notifiedCleanupEpoch = epoch
    this.reminderDelayMs = isNew
      ? MIN_CLEANUP_REMINDER_MS
      : Math.min(2 * this.reminderDelayMs, MAX_CLEANUP_REMINDER_MS)
    this.remindAt = now + this.reminderDelayMs
    return true
  }
}

/**
 * Infers why a stream ended from the last recorded stage of its movement. Only a movement that
 * reached `read-new` has completed.
 */
function findStreamEndReason(move: string, history: readonly EncodedRecord[]): StreamEndReason {
  const lastWithMove = history.findLast(({ record }) => record.moves.some(({ id }) => id === move))
  if (lastWithMove !== undefined && lastWithMove === history.at(-1)) return 'acknowledged'
  const stage = lastWithMove?.record.moves.find(({ id }) => id === move)?.stage
  return stage === 'read-new' ? 'done' : 'cancelled'
}
