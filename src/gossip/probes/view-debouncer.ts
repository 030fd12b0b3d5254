/**
 * Debounces membership changes into two events: a view change for applications, and a cut that
 * groups the members that failed together (multi-node cut detection; Rapid, ATC 2018). Instead of
 * Rapid's watermarks, a cut ends after two or three seconds without a new failure, which works as
 * well at this probe rate and needs no packets. For example, five members marked down within two
 * seconds produce one `cut.detected` event.
 */
import { NEVER, type Address, type Millis } from '../../base/machine.ts'
import { scramble } from '../../base/random.ts'
import type { HostId, Identity } from '../identity.ts'
import { NO_MEMBER, type MemberTable } from '../table/members.ts'
import type { Outbox } from '../outbox.ts'
import type { MemberState } from '../precedence.ts'

interface DebounceSettings {
  /**
   * How long the live members must be unchanged before a view is published.
   */
  readonly viewDebounce: Millis
  /**
   * How long the down members must be unchanged before a cut is
   * published.
   */
  readonly failureDebounce: Millis
}

/** A view or cut is published at most this many debounce periods after its first change. */
const MAX_WINDOWS = 20
/** As in Rapid, a cut waits for open suspicions, but for at most this many debounce periods. */
const MAX_SUSPICION_WINDOWS = 4

/**
 * How a member changed since the last view. `renewed` means a new generation of a member that was
 * in that view.
 */
type ChangeKind = 'joined' | 'renewed' | 'gone'

interface PendingChange {
  readonly change: ChangeKind
  /** The latest known generation. */
  readonly generation: number
  /**
   * Whether the generation differs from that in the last view. If so, going down and coming back
   * still counts as a change.
   */
  readonly isNewGeneration: boolean
}

/** Bounded by the members. */
interface NamesAndAddresses {
  readonly names: Set<string>
  readonly addresses: Set<Address>
}

export class ViewDebouncer {
  private readonly settings: DebounceSettings
  private readonly members: MemberTable
  private readonly outbox: Outbox
  /** Changes since the last view; bounded by the members. */
  private readonly changes = new Map<HostId, PendingChange>()
  /** Members marked down since the last cut; bounded by the members. */
  private readonly pendingDown = new Map<HostId, Identity>()
  /** Conflicts already reported, removed once resolved; bounded by the members. */
  private reportedConflicts: NamesAndAddresses = { names: new Set(), addresses: new Set() }
  /** When the next view is due, which each change postpones, and the limit on that postponement. */
  private viewAt: Millis = NEVER
  private maxViewAt: Millis = NEVER
  /** When the next cut is due, and when its first member was marked down. */
  private cutAt: Millis = NEVER
  private cutStartedAt: Millis = NEVER

  constructor(settings: DebounceSettings, members: MemberTable, outbox: Outbox) {
    this.settings = settings
    this.members = members
    this.outbox = outbox
  }

  onJoined(member: Identity, now: Millis): void {
    this.recordChange(member, 'joined', now)
    if (this.pendingDown.delete(member.hostId)) this.cutAt = this.nextCutDeadline(now)
  }

  onNewGeneration(member: Identity, now: Millis): void {
    this.recordChange(member, 'renewed', now)
  }

  onGone(member: Identity, state: MemberState, now: Millis): void {
    this.recordChange(member, 'gone', now)
    if (this.pendingDown.size === 0) this.cutStartedAt = now
    if (state === 'down') this.pendingDown.set(member.hostId, member)
    else if (!this.pendingDown.delete(member.hostId)) return
    this.cutAt = this.nextCutDeadline(now)
  }

  wake(now: Millis): void {
    if (this.viewAt <= now) this.publishView()
    if (this.cutAt > now) return
    const waitUntil = this.cutStartedAt + this.settings.failureDebounce * MAX_SUSPICION_WINDOWS
    if (now < waitUntil && this.members.count('suspect') > 0) this.cutAt = this.nextCutDeadline(now)
    else this.publishCut()
  }

  compensateForPause(duration: Millis): void {
    this.viewAt += duration
    this.cutAt += duration
    this.cutStartedAt += duration
  }

  get wakeAt(): Millis {
    return Math.min(this.viewAt, this.cutAt)
  }

  private recordChange({ hostId, generation }: Identity, change: ChangeKind, now: Millis): void {
    const merged = mergeChange(this.changes.get(hostId), change, generation)
    if (merged === undefined) this.changes.delete(hostId)
    else this.changes.set(hostId, merged)
    if (this.viewAt === NEVER) this.maxViewAt = now + this.settings.viewDebounce * MAX_WINDOWS
    this.viewAt = Math.min(now + this.settings.viewDebounce, this.maxViewAt)
  }

  private nextCutDeadline(now: Millis): Millis {
    if (this.pendingDown.size === 0) return NEVER
    const { failureDebounce } = this.settings
    return Math.min(now + failureDebounce, this.cutStartedAt + failureDebounce * MAX_WINDOWS)
  }

  private publishView(): void {
    this.viewAt = NEVER
    const listHosts = (gone: boolean): HostId[] =>
      [...this.changes]
        .flatMap(([hostId, { change }]) => ((change === 'gone') === gone ? [hostId] : []))
        .sort()
    const joined = listHosts(false)
    const gone = listHosts(true)
    const candidates = this.collectConflictCandidates(joined)
    this.changes.clear()
    if (joined.length + gone.length === 0) return
    this.outbox.event({ kind: 'view.changed', size: this.members.present, joined, gone })
    this.reportConflicts(candidates)
  }

  private publishCut(): void {
    this.cutAt = NEVER
    const members = [...this.pendingDown.values()].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
    this.pendingDown.clear()
    this.outbox.event({ kind: 'cut.detected', id: computeCutId(members), members })
  }

  /** Returns the names and addresses of newly joined members, plus those already in conflict. */
  private collectConflictCandidates(joined: readonly HostId[]): NamesAndAddresses {
    const candidates = {
      names: new Set(this.reportedConflicts.names),
      addresses: new Set(this.reportedConflicts.addresses),
    }
    for (const hostId of joined) {
      const index = this.members.indexOfHost(hostId)
      if (index === NO_MEMBER) continue
      const { name, address } = this.members.identity(index)
      candidates.names.add(name)
      candidates.addresses.add(address)
    }
    return candidates
  }

  /**
   * Reports, once, each name or address that several members use. The members stay in the cluster.
   */
  private reportConflicts(candidates: NamesAndAddresses): void {
    if (candidates.names.size + candidates.addresses.size === 0) return
    const byName = new Map<string, HostId[]>()
    const byAddress = new Map<Address, HostId[]>()
    const matches = this.members.findByNameOrAddress(candidates.names, candidates.addresses)
    for (const { name, address, hostId } of matches) {
      if (candidates.names.has(name)) addHost(byName, name, hostId)
      if (candidates.addresses.has(address)) addHost(byAddress, address, hostId)
    }
    for (const [name, hostIds] of findDuplicates(byName)) {
      if (this.reportedConflicts.names.has(name)) continue
      this.outbox.event({ kind: 'name.conflict', name, hostIds })
    }
    for (const [address, hostIds] of findDuplicates(byAddress)) {
      if (this.reportedConflicts.addresses.has(address)) continue
      this.outbox.event({ kind: 'address.conflict', address, hostIds })
    }
    const duplicatedKeys = (hostsByKey: Map<string, HostId[]>) =>
      new Set(findDuplicates(hostsByKey).map(([key]) => key))
    this.reportedConflicts = { names: duplicatedKeys(byName), addresses: duplicatedKeys(byAddress) }
  }
}

/**
 * Combines a new change with the pending one.
 * @returns undefined if they cancel out
 */
function mergeChange(
  before: PendingChange | undefined,
  change: ChangeKind,
  generation: number,
): PendingChange | undefined {
  if (before?.change === 'joined') return change === 'gone' ? undefined : before
  const isNewGeneration = change === 'renewed' || before?.isNewGeneration === true
  if (before?.change !== 'gone' || change !== 'joined')
    return { change, generation, isNewGeneration }
  if (!isNewGeneration && before.generation === generation) return undefined
  return { change: 'renewed', generation, isNewGeneration: true }
}

function addHost(hostsByKey: Map<string, HostId[]>, key: string, hostId: HostId): void {
  const hostIds = hostsByKey.get(key)
  if (hostIds === undefined) hostsByKey.set(key, [hostId])
  else hostIds.push(hostId)
}

/** Returns the keys used by more than one host, each with its sorted host IDs. */
function findDuplicates(hostsByKey: ReadonlyMap<string, readonly HostId[]>): [string, HostId[]][] {
  return [...hostsByKey].flatMap(([key, hostIds]) =>
    hostIds.length < 2 ? [] : [[key, [...hostIds].sort()] satisfies [string, HostId[]]],
  )
}

/** Hashes the failed instances, so that all nodes that saw the same cut compute the same ID. */
export function computeCutId(members: readonly Identity[]): string {
  let low = members.length
  let high = ~members.length
  for (const { tag } of members) {
    low = scramble(low, tag % 4294967296)
    high = scramble(high, Math.floor(tag / 4294967296) ^ low)
  }
  return [high, low].map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('')
}
