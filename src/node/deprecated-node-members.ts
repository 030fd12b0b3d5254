/**
 * The members of `Node` under the names of earlier releases. Each calls its successor. Code that
 * can be given a user's subclass calls the released name, so that an override of either is consulted.
 */
import type { Effect, Millis } from '../base/machine.js'
import type { HostId } from '../gossip/identity.js'
import type { PresetMember } from '../gossip/membership/preset-members.js'
import type { ExitMessage, LockVoterStatus } from '../locks/lock-subsystem.js'
import { NodeQueries } from './node-queries.js'
import { findRingMember, isTieBreaker } from '../cluster/record/record.js'

/** The deprecated members of a `Node`. The type parameters are `Node` and its events. */
export abstract class DeprecatedNodeMembers<Self, Event> extends NodeQueries {
  abstract preloadMembers(
    source: readonly PresetMember[] | Self,
    now: Millis,
  ): readonly Effect<Event>[]

  /**
   * Whether this node stores rows but serves none, since too few peers have confirmed its disk.
   * @deprecated Use `replicaState` of `ClusterView`.
   */
  get isAwaitingDiskConfirmation(): boolean {
    const { staleDiskCheck } = this.consensus
    // oxlint-disable-next-line typescript/no-deprecated -- a subclass may override either name
    const store = this.keeps(this.self)
    if (store === '' || staleDiskCheck.isDone) return false
    const member = this.record && findRingMember(this.record.record, this.self)
    if (member !== undefined && isTieBreaker(member)) return false
    return store !== 'kv' || !staleDiskCheck.hasCaughtUpInDatacenter
  }

  /** @deprecated Use `preloadMembers`. */
  settle(source: readonly PresetMember[] | Self, now: Millis): readonly Effect<Event>[] {
    return this.preloadMembers(source, now)
  }

  /** @deprecated Use `hasEphemeralMembers`. */
  isForgetful(): boolean {
    return this.hasEphemeralMembers()
  }

  /** @deprecated Use `hasVoteWriteFailed`. */
  get isVoteRefused(): boolean {
    return this.hasVoteWriteFailed
  }

  /** @deprecated Use `hasUnusableDisk`. */
  isMute(hostId: HostId): boolean {
    return this.hasUnusableDisk(hostId)
  }

  /** @deprecated Use `isUpToDate`. */
  isCurrent(hostId: HostId): boolean {
    return this.isUpToDate(hostId)
  }

  /** @deprecated Use `getStoreKind`. */
  keeps(hostId: HostId): string {
    return this.getStoreKind(hostId)
  }

  /** @deprecated Use `lockVoterStatus`. */
  get lockStanding(): LockVoterStatus | undefined {
    return this.lockVoterStatus
  }

  /** @deprecated Use `isInLockGrace`. */
  hasQuietLocks(now: Millis): boolean {
    return this.isInLockGrace(now)
  }

  /** @deprecated Use `createExitMessages`. */
  lastWords(): readonly ExitMessage[] {
    return this.createExitMessages()
  }

  /** @deprecated Use `getMetadata`. */
  said(key: string): ReadonlyMap<HostId, Uint8Array> {
    return this.getMetadata(key)
  }
}
