/**
 * Node metadata: versioned key-value pairs that each node publishes about itself (application state
 * in Cassandra). This file publishes the local entries, applies those of other members in version
 * order, and queues fetches to fill gaps.
 *
 * An update that decides something becomes a rumor. One that only informs is left to anti-entropy,
 * and may first wait for its budget (`informing-budget.ts`).
 *
 * A deleted key keeps its entry, so that the deletion spreads. Such entries have a quota of their own,
 * beyond which the node discards them by renewing its generation (`membership/local-member.ts`).
 */
import { isInformingKey, RESERVED_METADATA_KEYS } from '../../base/metadata-keys.ts'
import type { Millis } from '../../base/machine.ts'
import { utf8Length } from '../../base/utf8.ts'
import {
  MAX_METADATA_VALUE_BYTES,
  type MetadataUpdate,
  type MetadataVersionNotice,
} from '../wire/member-update.ts'
import type { Counters } from '../counters.ts'
import {
  findMetadataEntry,
  metadataSize,
  metadataSizeWith,
  withMetadataEntry,
  type MetadataEntry,
  type MetadataSet,
} from '../wire/metadata-set.ts'
import { MAX_NAME_BYTES } from '../identity.ts'
import { NO_MEMBER, SELF, type MemberTable, type MemberIndex } from '../table/members.ts'
import type { Outbox } from '../outbox.ts'
import { isGone } from '../precedence.ts'
import { protocolSettings } from '../protocol-settings.ts'
import type { InformingBudget } from './informing-budget.ts'
import type { MetadataFetches } from './metadata-fetches.ts'
import { RUMOR_CONTENT, type RumorQueue } from './rumors.ts'

/**
 * Reserved entries, which the agent publishes itself, may use this multiple of the quota (or of the
 * default quota, if that is larger).
 */
const RESERVED_QUOTA_FACTOR = 2

/**
 * A peer's metadata is limited to this multiple of the largest configurable quota, because each
 * node sets its own. The margin allows for deleted keys, and for a partly applied delta, in which old
 * values coexist with new ones.
 */
const PEER_QUOTA_FACTOR = 2 + RESERVED_QUOTA_FACTOR

/**
 * Deleted keys may exceed their quota by this much while the renewal waits for the disk. New keys are
 * then rejected, because every member stores them all.
 */
export const MAX_DELETED_EXCESS_BYTES = 65536

/** Gossip does not interpret values, so the layer above says what decisions read in them. */
export interface DecidingPartReader {
  /** Returns what decisions read in the value of an informing key, in any order. */
  read(key: string, value: Uint8Array): readonly string[]
}

type KeyValue = Pick<MetadataEntry, 'key' | 'value'>

export class NodeMetadata {
  private readonly quota: number
  private readonly largestQuota: number
  private readonly members: MemberTable
  private readonly rumors: RumorQueue
  private readonly outbox: Outbox
  private readonly counters: Counters
  private readonly fetches: MetadataFetches
  private readonly budget: InformingBudget
  private readonly decidingParts: DecidingPartReader | undefined

  /**
   * @param quota this node's quota in bytes
   * @param largestQuota the largest quota that any node can configure
   */
  constructor(
    quota: number,
    largestQuota: number,
    deps: {
      readonly members: MemberTable
      readonly rumors: RumorQueue
      readonly fetches: MetadataFetches
      readonly outbox: Outbox
      readonly counters: Counters
      readonly informingBudget: InformingBudget
    },
    decidingParts?: DecidingPartReader,
  ) {
    this.quota = quota
    this.largestQuota = largestQuota
    this.members = deps.members
    this.rumors = deps.rumors
    this.fetches = deps.fetches
    this.outbox = deps.outbox
    this.counters = deps.counters
    this.budget = deps.informingBudget
    this.decidingParts = decidingParts
  }

  /**
   * Sets or deletes a metadata entry of this node. An invalid entry or an exceeded quota emits
   * `command.refused` instead.
   */
  publish(key: string, value: Uint8Array | null, now: Millis): void {
    const current = this.localEntries
    const version = this.members.metadataVersion(SELF) + 1
    // Copy the value, because the caller may reuse its buffer.
    const entry = { key, version, value: value && new Uint8Array(value) }
    const problem = this.validateEntry(key, value)
    if (problem === undefined && isSameValue(findMetadataEntry(current, key)?.value ?? null, value))
      return
    const existing = withMetadataEntry(current, entry).filter((each) => each.value !== null)
    const reason = problem ?? this.checkQuota(existing, key) ?? this.checkDeletedKeys(key)
    if (reason !== undefined) {
      return this.outbox.event({ kind: 'command.refused', command: 'publish', reason })
    }
    if (this.isDeciding(SELF, entry) || !this.budget.holdIfExhausted(key, entry.value, now))
      this.applyLocalUpdate(entry, now)
    this.emitChange(SELF, key)
  }

  /**
   * Whether to discard the deleted keys after an attempt to publish this key. A reserved key never
   * prompts that, because the agent reports a failed write with one, which would cause the next.
   */
  shouldDiscardAfter(key: string): boolean {
    return !RESERVED_METADATA_KEYS.has(key) && this.deletedBytes > this.quota
  }

  /** The size of the application's deleted keys. The reserved keys are few. */
  private get deletedBytes(): number {
    const entries = this.members.metadata(SELF)
    return metadataSize(
      entries.filter(({ key, value }) => value === null && !RESERVED_METADATA_KEYS.has(key)),
    )
  }

  /** This node's latest entries, including those that wait for the budget. */
  get localEntries(): MetadataSet {
    let entries = this.members.metadata(SELF)
    let version = this.members.metadataVersion(SELF)
    for (const [key, value] of this.budget.held)
      entries = withMetadataEntry(entries, { key, version: ++version, value })
    return entries
  }

  /** Publishes the updates that have waited for the budget, if they are due. */
  wake(now: Millis): void {
    for (const [key, value] of this.budget.takeDue(now)) this.applyLocalUpdate({ key, value }, now)
  }

  private applyLocalUpdate({ key, value }: KeyValue, now: Millis): void {
    this.budget.held.delete(key)
    const published = findMetadataEntry(this.members.metadata(SELF), key)
    if (isSameValue(published?.value ?? null, value)) return
    this.apply(SELF, { key, version: this.members.metadataVersion(SELF) + 1, value }, true, now)
  }

  /**
   * Stores an entry. A deciding update becomes a rumor, which also carries the informing entries
   * before it, because a member can apply it only after those. An informing update spends budget,
   * unless it is the key's first value: a new node receives those of all members at once.
   */
  private apply(index: MemberIndex, entry: MetadataEntry, maySpread: boolean, now: Millis): void {
    const before = this.members.metadata(index)
    const isDeciding = this.isDeciding(index, entry)
    this.members.setMetadata(index, withMetadataEntry(before, entry), entry.version)
    if (isDeciding && maySpread) {
      const afterVersion = before.findLast(({ key }) => !isInformingKey(key))?.version ?? 0
      this.rumors.spread(index, RUMOR_CONTENT.metadata, afterVersion)
    }
    if (!isDeciding && findMetadataEntry(before, entry.key) !== undefined) this.budget.spend(now)
  }

  /** Whether an update changes anything that a decision reads in a member's stored metadata. */
  private isDeciding(index: MemberIndex, { key, value }: KeyValue): boolean {
    if (!isInformingKey(key)) return true
    const readPart = (bytes: Uint8Array | null | undefined): string =>
      ((bytes && this.decidingParts?.read(key, bytes)) ?? []).toSorted().join()
    return readPart(value) !== readPart(findMetadataEntry(this.members.metadata(index), key)?.value)
  }

  /**
   * Applies a gossiped metadata entry.
   * @param from the sender, from which any missing earlier entries are fetched
   * @param isSelfIntroduction whether the entry came with a self-introduction. Every member gets
   *   that directly, so the entry is not gossiped further.
   */
  handleEntry(
    update: MetadataUpdate,
    from: MemberIndex,
    isSelfIntroduction: boolean,
    now: Millis,
  ): void {
    const index = this.members.indexOfInstance(update.about)
    if (index === NO_MEMBER || index === SELF || isGone(this.members.state(index))) return
    const knownVersion = this.members.metadataVersion(index)
    if (update.version <= knownVersion) return
    if (update.previousVersion > knownVersion) return this.fetches.add(update, from, now)
    const { key, version, value } = update
    const entry = { key, version, value }
    if (
      metadataSizeWith(this.members.metadata(index), entry) >
      this.largestQuota * PEER_QUOTA_FACTOR
    )
      return this.counters.add('facts.overquota')
    this.apply(index, entry, !isSelfIntroduction, now)
    this.counters.add('facts.heard')
    this.emitChange(index, key)
  }

  /**
   * Handles a notice of a member's latest metadata version, and queues a fetch if this node is
   * behind.
   */
  handleVersionNotice(update: MetadataVersionNotice, from: MemberIndex, now: Millis): void {
    const index = this.members.indexOfInstance(update.about)
    if (index === NO_MEMBER || index === SELF || from === NO_MEMBER) return
    if (update.version > this.members.metadataVersion(index)) this.fetches.add(update, from, now)
  }

  private validateEntry(key: string, value: Uint8Array | null): string | undefined {
    const size = utf8Length(key)
    if (size < 1 || size > MAX_NAME_BYTES)
      return `a metadata key must have 1 to ${MAX_NAME_BYTES} bytes, not ${size}`
    if ((value?.length ?? 0) <= MAX_METADATA_VALUE_BYTES) return undefined
    return `a metadata value must have at most ${MAX_METADATA_VALUE_BYTES} bytes, not ${value?.length ?? 0}`
  }

  /**
   * Returns an error message if the quota is exceeded. Application entries and reserved entries
   * have separate quotas, so neither can crowd out the other.
   */
  private checkQuota(entries: MetadataSet, key: string): string | undefined {
    const isReserved = RESERVED_METADATA_KEYS.has(key)
    const reservedQuota =
      Math.max(this.quota, protocolSettings.maxMetadataBytes.default) * RESERVED_QUOTA_FACTOR
    const quota = isReserved ? reservedQuota : this.quota
    const size = metadataSize(
      entries.filter((entry) => RESERVED_METADATA_KEYS.has(entry.key) === isReserved),
    )
    if (size <= quota) return undefined
    return `the metadata of this node would take ${size} bytes; its quota is ${quota}`
  }

  /** Returns an error message if the key is new, and too many deleted ones await the renewal. */
  private checkDeletedKeys(key: string): string | undefined {
    if (RESERVED_METADATA_KEYS.has(key) || findMetadataEntry(this.members.metadata(SELF), key))
      return undefined
    const size = this.deletedBytes
    if (size <= this.quota + MAX_DELETED_EXCESS_BYTES) return undefined
    return `the deleted metadata keys of this node take ${size} bytes, and it can discard them only after a write to its disk`
  }

  private emitChange(index: MemberIndex, key: string): void {
    const member = this.members.identity(index)
    this.outbox.event({ kind: 'member.facts', member, keys: [key] })
  }
}

/** Null stands for both a deleted entry and one that never existed. */
function isSameValue(a: Uint8Array | null, b: Uint8Array | null): boolean {
  if (a === null || b === null) return a === b
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}
