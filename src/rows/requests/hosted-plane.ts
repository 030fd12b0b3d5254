/**
 * The data plane as exported by the library. Its host needs to implement only writes, reads and
 * token presentations. Timestamp queries are answered here with "unknown", which makes coordinators
 * read the row itself.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { compareMoments, LAST_MOMENT, NO_MOMENT, type Moment } from '../hybrid-clock.js'
import { stampIn } from '../row.js'
import { bidOf } from '../store/guard.js'
import type { Stamp } from '../version.js'
import type { Entry } from '../storage.js'
import type { Outcome } from './coordinator.js'
import {
  Plane,
  toldOf,
  type PlaneEffect,
  type Put,
  type StartedRequest,
  type TooFarAhead,
} from './data-plane.js'

/** The result of a read or write. */
export type HostedOutcome = Exclude<Outcome, { readonly kind: 'moment' | 'open' }>

type Write = Extract<PlaneEffect<never>, { readonly kind: 'write' }>
type Done = Extract<PlaneEffect<never>, { readonly kind: 'done' }>

/** An action that the data plane's host must perform. */
export type HostedEffect<Caller> =
  | Exclude<PlaneEffect<Caller>, { readonly kind: 'write' | 'done' | 'moment' }>
  /**
   * Merge the entry into the store like `VersionedStore.put`, with origin `copy` if `repairs` is
   * set and `client` otherwise. Then call `stored`.
   */
  | (Write & { readonly repairs?: true })
  | (Done & { readonly outcome: HostedOutcome })

/** The result of starting a write. */
export type HostedBegun<Caller> =
  /**
   * `stamp` is the write's timestamp. If replicas already have a later one, the write is
   * timestamped again, and the outcome contains the final version.
   */
  | (StartedRequest<HostedEffect<Caller>> & { readonly kind: 'begun'; readonly stamp: Stamp })
  | TooFarAhead

/** An encoded write with its timestamp. */
export interface StampedEntry {
  readonly entry: Entry
  readonly stamp: Stamp
}

/** Coordinates reads and writes of rows, and serves other coordinators as a replica. */
export class HostedPlane<Caller> extends Plane<Caller, HostedEffect<Caller>> {
  /**
   * The entry whose timestamp was returned to the caller when each write started; at most one per
   * in-flight write.
   */
  private readonly first = new WeakMap<Put, Entry>()

  /**
   * Starts a write.
   * @param given the already timestamped write, if replicas may have stored it: the entry itself,
   *   or the result of `stamped`
   */
  override put(
    what: Put,
    until: Millis,
    now: Millis,
    given?: Entry | StampedEntry,
  ): HostedBegun<Caller> {
    const put = { ...what }
    if (!this.saw(what.seen, now)) return { kind: 'too far ahead' }
    const tried = given && 'entry' in given ? given.entry : given
    const entry = tried ?? super.stamped(put, this.keyOf(put), now)
    const stamp = what.again ?? (entry && stampIn(entry.value))
    if (entry === undefined || stamp === undefined) return { kind: 'too far ahead' }
    this.first.set(put, entry)
    const begun = super.put(put, until, now, tried)
    return 'kind' in begun ? begun : { ...begun, kind: 'begun', stamp }
  }

  /**
   * Timestamps and encodes a write. Returns undefined if the client's timestamp is too far ahead.
   */
  override stamped(what: Put, now: Millis): StampedEntry | undefined
  override stamped(what: Put, key: Uint8Array, now: Millis, after?: Moment): Entry | undefined
  override stamped(
    what: Put,
    key: Uint8Array | Millis,
    now: Millis = 0,
    after = NO_MOMENT,
  ): Entry | StampedEntry | undefined {
    if (typeof key === 'number') {
      const made = this.saw(what.seen, key) ? super.stamped(what, this.keyOf(what), key) : undefined
      const stamp = made && stampIn(made.value)
      return made && stamp && { entry: made, stamp }
    }
    const entry = this.first.get(what)
    const stamp = entry && stampIn(entry.value)
    const isLater = stamp !== undefined && compareMoments(stamp, after) > 0
    return isLater ? entry : super.stamped(what, key, now, after)
  }

  /** Starts reading a row that is corrupt in the local store from the other replicas. */
  mend(key: Uint8Array, until: Millis, now: Millis): StartedRequest<HostedEffect<Caller>> {
    return this.ask({ level: 'QUORUM', ask: { kind: 'read', key }, mends: true }, until, now)
  }

  /**
   * Starts delivering the newest version on any live replica to a replica that missed a write of
   * the row.
   */
  fill(
    hostId: HostId,
    key: Uint8Array,
    until: Millis,
    now: Millis,
  ): StartedRequest<HostedEffect<Caller>> {
    return this.ask({ level: 'QUORUM', ask: { kind: 'read', key }, fills: hostId }, until, now)
  }

  /** Passes on the effects that the host supports, and handles the others here. */
  protected given(effects: readonly PlaneEffect<Caller>[]): readonly HostedEffect<Caller>[] {
    return effects.flatMap((effect): readonly HostedEffect<Caller>[] => {
      if (effect.kind === 'moment') return this.timed(effect.ticket, LAST_MOMENT, this.now)
      if (effect.kind === 'write') return [ofHost(effect)]
      if (effect.kind !== 'done') return [effect]
      const outcome = toldOf(effect)
      const isInner = outcome.kind === 'moment' || outcome.kind === 'open'
      return isInner ? [] : [{ ...effect, outcome }]
    })
  }
}

/**
 * For a lock holder's first write, the host only records the token, whether or not the lock already
 * guards the row. The coordinator then resends the write.
 */
function ofHost<Caller>(effect: Write): HostedEffect<Caller> {
  const { ticket, entry, origin } = effect
  const bid = origin === 'holder' ? bidOf(entry.value) : undefined
  if (bid !== undefined) return { kind: 'bid', ticket, key: entry.key, bid }
  return origin === 'copy' ? { ...effect, repairs: true } : effect
}
