/**
 * The interface of the protocol state machines. A machine receives each input together with the
 * current time and returns effects, such as messages to send. It has no sockets, timers, clock or
 * log, so the agent and the simulator run the same code.
 */

/** Milliseconds on a monotonic clock, with microsecond resolution and an arbitrary origin. */
export type Millis = number

/**
 * A point in time on this process's monotonic clock, for times that reach a report. It cannot be
 * assigned to or from `WallMillis`, and `test/repository/clock-types.slow.test.ts` rejects
 * arithmetic on the two. The published declarations omit the tag, so users see a plain number.
 */
export type MonotonicMillis = Millis & {
  /** @internal */
  readonly clock?: 'monotonic'
}

/** A point in time in epoch milliseconds. See `MonotonicMillis`. */
export type WallMillis = number & {
  /** @internal */
  readonly clock?: 'wall'
}

/** A deadline that never expires. */
export const NEVER: Millis = Number.POSITIVE_INFINITY

/**
 * HOST:PORT with a numeric host, such as `127.0.0.1:7946` or `[::1]:7946`. State machines never see
 * DNS names. Any string is an `Address`, except the address at which a ring member once joined. The
 * published declarations omit the tag, because released programs use that address as an `Address`.
 */
export type Address = string & {
  /** @internal */
  readonly addressKind?: 'current'
}

/** Identifies a `persist` effect. The host passes it back to `stored` when the write completes. */
export type Ticket = number

/** The transport that delivered a message: a UDP datagram or a TCP stream. */
export type Channel = 'datagram' | 'stream'

/**
 * Why a stream closed.
 * - `refused`: no process listens at the address, which also proves that the network works.
 * - `ended`: the peer closed a held stream, as happens when its process exits.
 * - `lost`: any other reason.
 */
export type StreamCloseReason = 'refused' | 'lost' | 'ended'

/**
 * Keeps a stream open so that its closing reveals the exit of the peer process.
 * - `own`: open a dedicated stream for this purpose.
 * - `kept`: the message is a reply, and the peer may keep the stream that it opened.
 */
export type StreamHoldMode = 'own' | 'kept'

/**
 * An ordinary stream is closed after being idle for this long: longer than a push-pull exchange
 * takes, but short enough that idle connections do not pile up.
 */
export const STREAM_IDLE_TIMEOUT_MS: Millis = 5000

/** A held stream may be closed after being idle for this long. */
export const HELD_STREAM_IDLE_TIMEOUT_MS: Millis = 300_000

/** An action that a state machine requests from its host. */
export type Effect<Event> =
  /** Sends a datagram, which may be lost, duplicated or reordered. */
  | { readonly kind: 'send'; readonly to: Address; readonly bytes: Uint8Array }
  /**
   * Sends a frame on the stream to this address, opening it if necessary. On failure the host calls
   * `closed`.
   */
  | {
      readonly kind: 'stream'
      readonly to: Address
      readonly bytes: Uint8Array
      readonly hold?: StreamHoldMode
    }
  /**
   * Writes a key to disk, or deletes it if `bytes` is null. Writes are applied in ticket order.
   * Other effects do not wait for them.
   */
  | {
      readonly kind: 'persist'
      readonly ticket: Ticket
      readonly key: string
      readonly bytes: Uint8Array | null
    }
  /** Emits an event to applications, metrics, logs and traces. */
  | { readonly kind: 'event'; readonly event: Event }

// ANCHOR: machine
/**
 * A deterministic state machine: the same seed and the same inputs at the same times produce the
 * same effects. `now` must never decrease. The host performs effects in order, and some may fail
 * silently.
 */
export interface Machine<Command, Event> {
  receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): readonly Effect<Event>[]
  command(command: Command, now: Millis): readonly Effect<Event>[]
  /**
   * Reports the result of a `persist` effect. Messages that depend on the persisted state must not
   * be sent before this call.
   */
  stored(ticket: Ticket, ok: boolean, now: Millis): readonly Effect<Event>[]
  /** Reports that a stream closed. Frames that were still queued on it are lost. */
  closed(peer: Address, why: StreamCloseReason, now: Millis): readonly Effect<Event>[]
  wake(now: Millis): readonly Effect<Event>[]
  /**
   * The machine's earliest deadline, at which the host calls `wake`. Calling earlier or later is
   * safe.
   */
  readonly wakeAt: Millis
}
// ANCHOR_END: machine
