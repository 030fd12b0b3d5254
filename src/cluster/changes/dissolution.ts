/**
 * Ends a split into two rings of ephemeral nodes, which have no rows to lose. Each node of the
 * younger ring exchanges `rivalRing` messages with a node of the older one:
 *
 *   younger -> older   reports how high its fencing tokens may be
 *   older              requests `endHolds`, unless its record has a cutoff above those tokens
 *   older -> younger   reports its cutoff, if it has a live majority
 *   younger            dissolves once the cutoff covers its tokens
 *
 * To dissolve is to restart under a new host ID, and to join the older ring. So the younger ring goes
 * on until the older one has proved, by a record, that it works, and that it grants no lower token.
 */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import { NEVER, type Address, type Millis } from '../../base/machine.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { SeedList } from '../../gossip/membership/seeds.ts'
import { WIRE_NUMBER_LIMIT } from '../../gossip/wire/member-update.ts'
import { DEFAULT_LOCK_TTL_MS } from '../lock-durations.ts'
import { NO_DIGEST, type RecordDigest } from '../record/digest.ts'
import { getRingVoters, majority, type RingRecord } from '../record/record.ts'
import type { ChangeRequests } from './requests/requests.ts'
import type { RecordLog } from './state/log.ts'
import type { RingDeps } from './state/ring-deps.ts'
import type { RingMessageHeader, RingMessageOf } from './wire/message.ts'
import type { Learner } from './paxos/learner.ts'

const MAX_CONTACTS = 16
/** Gossip reports an agent of another ring again after 30 s. */
const CONTACT_TTL_MS: Millis = 35_000
const RETRY_MS: Millis = 500
/** An older ring that has not replied for this long is no longer asked. */
const OLDER_RING_TTL_MS: Millis = 10_000
/** Keeps the cutoff above the tokens that the younger ring grants until it has dissolved. */
const CUTOFF_MARGIN_MS: Millis = 1000

/**
 * How strongly a node's own state suggests that another ring belongs to its cluster. The ratings of
 * both sides must add up to `certain`, because a staging copy with the same name and key may have
 * taken over the address of a dead member.
 */
const EVIDENCE = { none: 0, reusedSeed: 1, certain: 2 } as const

/** The older ring, and one of its nodes. */
export interface OlderRing {
  readonly clusterId: RecordDigest
  readonly address: Address
}

/** What ring consensus needs from gossip and the locks to dissolve a ring. */
export interface DissolutionSources {
  readonly seeds: Pick<SeedList, 'getHistory'>
  /** The wall time, in epoch milliseconds by the clocks of most members. */
  readonly clock: { time(now: Millis): number }
  readonly locks: { readonly latestTokenTime: number }
}

interface DissolutionDeps extends RingDeps, DissolutionSources {
  readonly log: RecordLog
  readonly learner: Learner
  readonly requests: ChangeRequests
}

export class RingDissolution {
  private readonly self: HostId
  private readonly deps: DissolutionDeps
  /** The addresses of agents of other rings, and when each is dropped. The next to ask is first. */
  private readonly contacts = new BoundedMap<Address, Millis>(MAX_CONTACTS)
  private awaited: (OlderRing & { readonly until: Millis }) | undefined
  /** Whether a dissolving member has named the older ring, as it does to all the others. */
  private wasNotified = false
  wakeAt: Millis = NEVER
  /** Set once this node must leave its ring for that one. */
  successor: OlderRing | undefined

  constructor(self: HostId, deps: DissolutionDeps) {
    this.self = self
    this.deps = deps
  }

  /** Called when gossip meets an agent of another ring with the same cluster name. */
  handleContact(address: Address, now: Millis): void {
    if (!this.deps.peers.isEphemeral(this.self)) return
    this.contacts.set(address, now + CONTACT_TTL_MS)
    this.wakeAt = Math.min(this.wakeAt, now + RETRY_MS)
    this.send(address, NO_DIGEST, false, now)
  }

  /** Handles the notice of a member of this ring that has dissolved. */
  handleNotice({ clusterId, address }: OlderRing, now: Millis): void {
    this.wasNotified = true
    this.awaitCutoff({ clusterId, address }, now)
    this.send(address, clusterId, false, now)
  }

  /** Handles a message from a node of another ring. */
  handleRival(
    { sender, clusterId }: RingMessageHeader,
    rival: RingMessageOf<'rivalRing'>,
    from: Address,
    now: Millis,
  ): void {
    const { log, peers } = this.deps
    const record = this.findDissolvableRecord()
    const isRelated =
      rival.relatedRing === log.clusterId ||
      peers.identity(sender) !== undefined ||
      rival.evidence + this.rateAddress(from, now) >= EVIDENCE.certain
    if (record === undefined || !isRelated) return
    const { bootstrappedAt = 0 } = record
    const isOlder =
      bootstrappedAt === rival.bootstrappedAt
        ? log.clusterId < clusterId
        : bootstrappedAt < rival.bootstrappedAt
    if (isOlder) {
      if (!this.hasLiveMajority(record)) return
      this.endHolds(record, rival, now)
    } else if (rival.hasLiveMajority) {
      const older = { clusterId, address: from }
      if (this.getLatestTokenTime(record, now) <= rival.cutoff) return this.dissolve(older)
      this.awaitCutoff(older, now)
    }
    if (!rival.isReply) this.send(from, clusterId, true, now)
  }

  /** Asks the older ring again, and the next contact. */
  tick(now: Millis): void {
    if (now < this.wakeAt) return
    const { contacts } = this
    if (now >= (this.awaited?.until ?? NEVER)) this.awaited = undefined
    if (this.awaited) this.send(this.awaited.address, this.awaited.clusterId, false, now)
    for (const [address, until] of contacts) {
      contacts.delete(address)
      if (until <= now) continue
      contacts.set(address, until)
      this.send(address, NO_DIGEST, false, now)
      break
    }
    this.wakeAt = this.awaited || contacts.size > 0 ? now + RETRY_MS : NEVER
  }

  private awaitCutoff(older: OlderRing, now: Millis): void {
    this.awaited = { ...older, until: now + OLDER_RING_TTL_MS }
    this.wakeAt = Math.min(this.wakeAt, now + RETRY_MS)
  }

  private endHolds(record: RingRecord, rival: RingMessageOf<'rivalRing'>, now: Millis): void {
    const { log, requests, clock } = this.deps
    const above = rival.latestTokenTime
    const isRequested = requests
      .refreshPending(record, now)
      .some(({ change }) => change.kind === 'endHolds' && change.cutoff >= above)
    if (log.current === undefined || isRequested || above <= (record.locks?.cutoff ?? 0)) return
    const time = Math.floor(clock.time(now))
    const latest = Math.max(time, rival.time, above)
    const cutoff = Math.min(latest + CUTOFF_MARGIN_MS, WIRE_NUMBER_LIMIT - 1)
    requests.submit({ kind: 'endHolds', above, cutoff }, log.current, time, now)
  }

  private dissolve(older: OlderRing): void {
    const { outbox, peers, log } = this.deps
    this.successor = older
    outbox.emit({ kind: 'ring.dissolved', clusterId: log.clusterId, into: older.clusterId })
    if (this.wasNotified) return
    const notice = { kind: 'dissolved', ...older } as const
    for (const { hostId } of peers.listRecordHolders())
      if (hostId !== this.self && peers.isPresent(hostId)) outbox.send(hostId, notice)
  }

  private send(to: Address, relatedRing: RecordDigest, isReply: boolean, now: Millis): void {
    const record = this.findDissolvableRecord()
    if (record === undefined) return
    this.deps.outbox.sendToAddress(to, {
      kind: 'rivalRing',
      bootstrappedAt: record.bootstrappedAt ?? 0,
      hasLiveMajority: this.hasLiveMajority(record),
      latestTokenTime: this.getLatestTokenTime(record, now),
      cutoff: record.locks?.cutoff ?? 0,
      time: Math.max(0, Math.floor(this.deps.clock.time(now))),
      evidence: this.rateAddress(to, now),
      relatedRing,
      isReply,
    })
  }

  /**
   * Returns the current record if every member, and every node that may be about to join, is known to
   * be ephemeral.
   */
  private findDissolvableRecord(): RingRecord | undefined {
    const { log, learner, peers } = this.deps
    const record = log.current?.record
    if (record === undefined || learner.isBehind) return undefined
    const nodes = [{ hostId: this.self }, ...record.members, ...peers.listRecordHolders()]
    return nodes.every(({ hostId }) => peers.isEphemeral(hostId)) ? record : undefined
  }

  private hasLiveMajority(record: RingRecord): boolean {
    const voters = getRingVoters(record)
    const present = voters.filter(({ hostId }) => this.deps.peers.isPresent(hostId))
    return present.length >= majority(voters.length)
  }

  /**
   * Returns a time whose clock ballot exceeds the tokens of this ring, as far as this node knows.
   * 0 for a ring that is still waiting for the leases of earlier ones, and so has granted nothing.
   */
  private getLatestTokenTime({ bootstrappedAt = 1, locks }: RingRecord, now: Millis): number {
    const isNew = this.deps.clock.time(now) < bootstrappedAt + DEFAULT_LOCK_TTL_MS
    return Math.max(isNew ? 0 : bootstrappedAt, locks?.floor ?? 0, this.deps.locks.latestTokenTime)
  }

  private rateAddress(address: Address, now: Millis): number {
    const history = this.deps.seeds.getHistory(address, now)
    if (history === undefined) return EVIDENCE.none
    return history === 'never joined' ? EVIDENCE.certain : EVIDENCE.reusedSeed
  }
}
