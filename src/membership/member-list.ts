/**
 * The live members as the application sees them. Events are derived by comparing this list with
 * gossip's member table, so each member's events always have the order join, any number of updates,
 * then leave or failure. A member that recovers from a failure joins again.
 *
 * A new member with the name or address of a listed one is probably its successor, and waits until
 * that one has failed or left. An application can therefore keep its peers by name or by address. If
 * both members respond to a ping, they really share the name, and both are listed.
 */
import { NEVER, type Millis } from '../base/machine.ts'
import type { HostId, Identity } from '../gossip/identity.ts'
import type { Gossip } from '../gossip/gossip.ts'
import { isPresent } from '../gossip/precedence.ts'
import { decodeTags } from '../gossip/tags.ts'
import { isExpectedBack } from '../gossip/role.ts'
import type { MemberMetadata } from './metadata.ts'

/** An immutable snapshot of one member, which may be a full agent. */
export interface ClusterMember {
  /** The host ID. Each call of `createMembership` generates a new one. */
  readonly id: string
  /** A display name, which need not be unique. */
  readonly name: string
  /** The HOST:PORT at which the member gossips. */
  readonly address: string
  readonly dc: string
  readonly rack: string
  /** For an agent, these are its tags. */
  readonly metadata: MemberMetadata
}

export type MemberListChange =
  | { readonly kind: 'join' | 'leave' | 'failure'; readonly member: ClusterMember }
  | { readonly kind: 'update'; readonly member: ClusterMember; readonly previous: ClusterMember }

type MemberSource = Pick<Gossip, 'member' | 'getMetadata' | 'lastSeenRunningAt'>

interface ListedMember {
  readonly member: ClusterMember
  readonly metadataVersion: number
}

interface WaitingMember {
  /** The listed members that it may succeed: one by name and one by address at most. */
  readonly predecessors: readonly HostId[]
  readonly since: Millis
  nextPingAt: Millis
}

/** The interval doubles, because pings to a dead member could keep a slow cluster overloaded. */
const PING_INTERVAL_MS = 500
const MAX_PING_INTERVAL_MS = 30_000

export class MemberList {
  /** Rises whenever `toArray` changes, which includes the local member's entry. */
  version = 0
  private readonly gossip: MemberSource
  private readonly self: HostId
  /** Bounded by gossip's member table, like the other collections. */
  private readonly listed = new Map<HostId, ListedMember>()
  private readonly waiting = new Map<HostId, WaitingMember>()
  /** The listed members other than the local one, by the keys of `listKeys`. */
  private readonly byKey = new Map<string, HostId[]>()
  private changes: MemberListChange[] = []
  private isClosed = false

  constructor(gossip: MemberSource, self: HostId, now: Millis) {
    this.gossip = gossip
    this.self = self
    this.refresh(self, now)
  }

  get(hostId: HostId): ClusterMember | undefined {
    return this.listed.get(hostId)?.member
  }

  /** Returns the members in the order in which they joined this list. */
  toArray(): ClusterMember[] {
    return this.isClosed ? [] : [...this.listed.values()].map(({ member }) => member)
  }

  /** Empties `toArray`, because a member that has stopped knows nothing about the cluster. */
  close(): void {
    this.isClosed = true
    this.version++
  }

  /** Reads one member from gossip again. */
  refresh(hostId: HostId, now: Millis): void {
    const known = this.gossip.member(hostId)
    if (known === undefined || !isPresent(known.state))
      this.remove(hostId, known?.state === 'down' ? 'failure' : 'leave')
    else if (this.listed.has(hostId) || !this.waitForPredecessors(known.identity, now))
      this.store(known.identity)
  }

  /** Lists the members that need not wait any longer, and returns the changes of other members. */
  takeChanges(now: Millis): MemberListChange[] {
    // Of several successors, the latest is the most likely to be running.
    for (const hostId of [...this.waiting.keys()].reverse()) this.refresh(hostId, now)
    const { changes } = this
    this.changes = []
    return changes
  }

  /** Returns the waiting members and their predecessors, if a ping is due. */
  takeDuePings(now: Millis): Set<HostId> {
    const due = new Set<HostId>()
    for (const [hostId, waiting] of this.waiting) {
      if (waiting.nextPingAt > now) continue
      const interval = Math.min(PING_INTERVAL_MS + now - waiting.since, MAX_PING_INTERVAL_MS)
      waiting.nextPingAt = now + interval
      for (const each of [hostId, ...waiting.predecessors]) due.add(each)
    }
    return due
  }

  /** Whether a member that was known at `knownAt` is waiting for the result of its first pings. */
  isSettling(knownAt: Millis, now: Millis): boolean {
    return [...this.waiting.values()].some(
      ({ since }) => since <= knownAt && now < since + PING_INTERVAL_MS,
    )
  }

  get wakeAt(): Millis {
    let earliest = NEVER
    for (const { nextPingAt } of this.waiting.values()) earliest = Math.min(earliest, nextPingAt)
    return earliest
  }

  /** @returns whether the member has to wait */
  private waitForPredecessors(identity: Identity, now: Millis): boolean {
    const { hostId } = identity
    // A name that several listed members share identifies none of them.
    const predecessors = listKeys(identity).flatMap((key) => {
      const holders = this.byKey.get(key)
      return holders?.length === 1 ? holders : []
    })
    if (predecessors.length === 0) return false
    const waiting = this.waiting.get(hostId)
    if (waiting?.predecessors.join() === predecessors.join())
      return [hostId, ...predecessors].some(
        (id) => this.gossip.lastSeenRunningAt(id) < waiting.since,
      )
    this.waiting.set(hostId, { predecessors, since: now, nextPingAt: now })
    return true
  }

  private store(identity: Identity): void {
    const { hostId, name, address, dc, rack } = identity
    const before = this.listed.get(hostId)
    const entries = this.gossip.getMetadata(hostId)
    const metadataVersion = entries.at(-1)?.version ?? 0
    // After compacting its metadata, a member sends all of it again. Keep the old until then.
    const isCatchingUp =
      !isExpectedBack(identity) && metadataVersion < (before?.metadataVersion ?? 0)
    if (isCatchingUp && hostId !== this.self) return
    const metadata = Object.freeze(decodeTags(entries))
    const current = Object.freeze({ id: hostId, name, address, dc, rack, metadata })
    const previous = before?.member
    const isSame = previous !== undefined && JSON.stringify(current) === JSON.stringify(previous)
    const member = isSame ? previous : current
    this.waiting.delete(hostId)
    this.listed.set(hostId, { member, metadataVersion })
    if (isSame) return
    this.version++
    if (hostId === this.self) return
    if (previous !== undefined) this.removeKeys(previous)
    for (const key of listKeys(member))
      this.byKey.set(key, [...(this.byKey.get(key) ?? []), hostId])
    this.changes.push(previous ? { kind: 'update', member, previous } : { kind: 'join', member })
  }

  private remove(hostId: HostId, kind: 'leave' | 'failure'): void {
    this.waiting.delete(hostId)
    const member = this.get(hostId)
    if (member === undefined || hostId === this.self) return
    this.listed.delete(hostId)
    this.version++
    this.removeKeys(member)
    this.changes.push({ kind, member })
  }

  private removeKeys(member: ClusterMember): void {
    for (const key of listKeys(member)) {
      const others = this.byKey.get(key)?.filter((id) => id !== member.id) ?? []
      if (others.length > 0) this.byKey.set(key, others)
      else this.byKey.delete(key)
    }
  }
}

function listKeys({ name, address }: Pick<ClusterMember, 'name' | 'address'>): string[] {
  return [`name ${name}`, `address ${address}`]
}
