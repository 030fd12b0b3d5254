/** The public interface of `Membership.ring`. `live-ring.ts` implements it. */
import type { EventEmitter } from 'node:events'
import type { ClusterMember } from '../member-list.ts'

/**
 * The options of `Membership.ring`. Members agree on the owners if they have the same functions, and
 * these depend on nothing but their argument. If one throws or returns something invalid, that
 * member owns no keys, and the membership emits a warning.
 */
export interface MemberRingOptions {
  /** Whether the member owns keys. By default all do, including agents. */
  readonly filter?: ((member: ClusterMember) => boolean) | undefined
  /**
   * The name from which the member's tokens are hashed. Defaults to its address. Of members with the
   * same name, only the one with the lowest host ID owns keys.
   */
  readonly id?: ((member: ClusterMember) => string | undefined) | undefined
  /**
   * The member's share of the keys, as a positive number. Defaults to 1, which is 128 tokens. More
   * than 100 counts as 100.
   */
  readonly weight?: ((member: ClusterMember) => number) | undefined
}

/** The lookups of a ring. Strings are hashed as UTF-8. */
export interface MemberRingView {
  /**
   * A 64-bit hash of the members that own keys, with their host IDs, tokens and racks, but without
   * their metadata. Rings with the same hash return the same members for every key.
   */
  readonly hash: string
  /** Returns the member that owns a key, or undefined if the ring is empty. */
  owner(key: string | Uint8Array): ClusterMember | undefined
  /**
   * Returns `count` different members, or all if there are fewer. The first is `owner(key)`. They are
   * in as many racks as possible, and each datacenter has its own racks.
   *
   * @throws {RangeError} unless `count` is a positive integer or Infinity
   */
  owners(key: string | Uint8Array, count: number): ClusterMember[]
}

/** The events of a `MemberRing`, with their arguments. */
export interface MemberRingEvents {
  /**
   * `hash` has changed. The changes of one turn of the event loop cause one event. `previous` is the
   * ring before them, and never changes.
   */
  change: [change: { readonly previous: MemberRingView }]
}

/**
 * A consistent-hash ring of the present `members()`. Once the member has stopped, the ring is empty,
 * which causes no event.
 */
export interface MemberRing extends MemberRingView, EventEmitter<MemberRingEvents> {}
