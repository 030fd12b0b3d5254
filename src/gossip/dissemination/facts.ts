/**
 * Node metadata: versioned key-value pairs that each node publishes about itself (application state
 * in Cassandra). This file publishes the local entries, applies those of other members in version
 * order, and queues fetches to fill gaps.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import { utf8Length } from '../../base/utf8.js'
import { VALUE_MAX, type FactClaim, type VersionClaim } from '../wire/claim.js'
import type { Counters } from '../counters.js'
import { factOf, weigh, withFact, type Facts } from '../wire/fact-set.js'
import { NAME_MAX, type Tag } from '../identity.js'
import { NO_ROW, SELF, type Members, type RowNumber } from '../table/members.js'
import type { Want } from '../wire/message.js'
import type { Outbox } from '../outbox.js'
import { isGone } from '../precedence.js'
import { gossipSettings } from '../settings.js'
import { OWN_FACTS } from './own-facts.js'
import { NEWS, type Rumors } from './rumors.js'

/**
 * Fetches are batched for this long, so that the metadata of many nodes arrives over one stream.
 */
const GATHER: Millis = 50

/** Further fetches are dropped; the next anti-entropy run finds the gaps again. */
const WANTS_MAX = 1024

/**
 * Reserved entries, which the agent publishes itself, may use this multiple of the quota (or of the
 * default quota, if that is larger).
 */
const OWN_QUOTAS = 2

/**
 * A peer's metadata is limited to this multiple of the largest configurable quota, because each
 * node sets its own. The margin allows for a partly applied delta, in which old values coexist with
 * new ones.
 */
const QUOTAS_HELD = 2 + OWN_QUOTAS

export class FactKeeper {
  private readonly quota: number
  private readonly largestQuota: number
  private readonly members: Members
  private readonly rumors: Rumors
  private readonly outbox: Outbox
  private readonly counters: Counters
  /** What to fetch and from which member, by instance ID; bounded by `WANTS_MAX`. */
  private readonly wants = new Map<Tag, { readonly from: RowNumber; readonly want: Want }>()
  private pullAt: Millis = NEVER

  /**
   * @param quota this node's quota in bytes
   * @param largestQuota the largest quota that any node can configure
   */
  constructor(
    quota: number,
    largestQuota: number,
    parts: {
      readonly members: Members
      readonly rumors: Rumors
      readonly outbox: Outbox
      readonly counters: Counters
    },
  ) {
    this.quota = quota
    this.largestQuota = largestQuota
    this.members = parts.members
    this.rumors = parts.rumors
    this.outbox = parts.outbox
    this.counters = parts.counters
  }

  /**
   * Sets or deletes a metadata entry of this node. An invalid entry or an exceeded quota emits
   * `command.refused` instead.
   */
  publish(key: string, value: Uint8Array | null): void {
    const held = this.members.facts(SELF)
    const version = this.members.version(SELF) + 1
    // Copy the value, because the caller may reuse its buffer.
    const fact = { key, version, value: value && new Uint8Array(value) }
    const problem = this.problemOf(key, value)
    if (problem === undefined && isSame(factOf(held, key)?.value ?? null, value)) return
    const reason = problem ?? this.overQuota(withFact(held, fact), key)
    if (reason !== undefined) {
      return this.outbox.event({ kind: 'command.refused', command: 'publish', reason })
    }
    this.members.setFacts(SELF, withFact(held, fact), version)
    this.rumors.spread(SELF, NEWS.facts, version - 1)
    this.say(SELF, key)
  }

  /**
   * Applies a gossiped metadata entry.
   * @param from the sender, from which any missing earlier entries are fetched
   * @param greeting whether the entry came with a self-introduction. Every member gets that
   *   directly, so the entry is not gossiped further.
   */
  hear(claim: FactClaim, from: RowNumber, greeting: boolean, now: Millis): void {
    const row = this.members.rowOfTag(claim.about)
    if (row === NO_ROW || row === SELF || isGone(this.members.state(row))) return
    const known = this.members.version(row)
    if (claim.version <= known) return
    if (claim.after > known) return this.want(claim.about, known, from, now)
    const { key, version, value } = claim
    const facts = withFact(this.members.facts(row), { key, version, value })
    if (weigh(facts) > this.largestQuota * QUOTAS_HELD) return this.counters.add('facts.overquota')
    this.members.setFacts(row, facts, version)
    if (!greeting) this.rumors.spread(row, NEWS.facts, known)
    this.counters.add('facts.heard')
    this.say(row, key)
  }

  /**
   * Handles a notice of a member's latest metadata version, and queues a fetch if this node is
   * behind.
   */
  announced(claim: VersionClaim, from: RowNumber, now: Millis): void {
    const row = this.members.rowOfTag(claim.about)
    if (row === NO_ROW || row === SELF || from === NO_ROW) return
    if (claim.version > this.members.version(row))
      this.want(claim.about, this.members.version(row), from, now)
  }

  /** Returns the fetches that are due, grouped by the member to fetch from. */
  take(now: Millis): Map<RowNumber, Want[]> {
    const batches = new Map<RowNumber, Want[]>()
    if (this.pullAt > now) return batches
    this.pullAt = NEVER
    for (const { from, want } of this.wants.values()) {
      batches.set(from, [...(batches.get(from) ?? []), want])
    }
    this.wants.clear()
    return batches
  }

  get wakeAt(): Millis {
    return this.pullAt
  }

  private want(about: Tag, after: number, from: RowNumber, now: Millis): void {
    if (from === NO_ROW || this.wants.size >= WANTS_MAX) return
    this.wants.set(about, { from, want: { about, after } })
    this.pullAt = Math.min(this.pullAt, now + GATHER)
  }

  private problemOf(key: string, value: Uint8Array | null): string | undefined {
    const size = utf8Length(key)
    if (size < 1 || size > NAME_MAX)
      return `a metadata key must have 1 to ${NAME_MAX} bytes, not ${size}`
    if ((value?.length ?? 0) <= VALUE_MAX) return undefined
    return `a metadata value must have at most ${VALUE_MAX} bytes, not ${value?.length ?? 0}`
  }

  /**
   * Returns an error message if the quota is exceeded. Application entries and reserved entries
   * have separate quotas, so neither can crowd out the other.
   */
  private overQuota(facts: Facts, key: string): string | undefined {
    const isOwn = OWN_FACTS.has(key)
    const ownQuota = Math.max(this.quota, gossipSettings.factQuota.default) * OWN_QUOTAS
    const quota = isOwn ? ownQuota : this.quota
    const size = weigh(facts.filter((fact) => OWN_FACTS.has(fact.key) === isOwn))
    if (size <= quota) return undefined
    return `the metadata of this node would take ${size} bytes; its quota is ${quota}`
  }

  private say(row: RowNumber, key: string): void {
    const member = this.members.identity(row)
    this.outbox.event({ kind: 'member.facts', member, keys: [key] })
  }
}

/** Null stands for both a deleted entry and one that never existed. */
function isSame(a: Uint8Array | null, b: Uint8Array | null): boolean {
  if (a === null || b === null) return a === b
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}
