/**
 * Debounces membership changes into two events: a view change for applications, and a cut that
 * groups the members that failed together (multi-node cut detection; Rapid, ATC 2018). Instead of
 * Rapid's watermarks, a cut ends after two or three seconds without a new failure, which works as
 * well at this probe rate and needs no packets. For example, five members marked down within two
 * seconds produce one `cut.detected` event.
 */
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import { scramble } from '../../base/random.js'
import type { HostId, Identity } from '../identity.js'
import { NO_ROW, type Members, type RowNumber } from '../table/members.js'
import type { Outbox } from '../outbox.js'
import type { MemberState } from '../precedence.js'

interface WatchSettings {
  readonly viewQuiet: Millis
  readonly cutQuiet: Millis
}

/** A view is published at most this many debounce periods after its first change. */
const WINDOWS_MAX = 20
/** As in Rapid, a cut waits for open suspicions, but for at most this many debounce periods. */
const CUT_WINDOWS_MAX = 4

/**
 * How a member changed since the last view. `renewed` means a new generation of a member that was
 * in that view.
 */
type Change = 'joined' | 'renewed' | 'gone'

interface Changed {
  readonly what: Change
  /** The latest known generation. */
  readonly generation: number
  /**
   * Whether the generation differs from that in the last view. If so, going down and coming back
   * still counts as a change.
   */
  readonly isNew: boolean
}

/** Bounded by the members. */
interface Claims {
  readonly names: Set<string>
  readonly addresses: Set<Address>
}

export class Watch {
  private readonly settings: WatchSettings
  private readonly members: Members
  private readonly outbox: Outbox
  /** Changes since the last view; bounded by the members. */
  private readonly changes = new Map<HostId, Changed>()
  /** Members marked down since the last cut; bounded by the members. */
  private readonly fallen = new Map<HostId, Identity>()
  /** Conflicts already reported, removed once resolved; bounded by the members. */
  private told: Claims = { names: new Set(), addresses: new Set() }
  /** When the next view is due, which each change postpones, and the limit on that postponement. */
  private viewAt: Millis = NEVER
  private viewLatest: Millis = NEVER
  /** When the next cut is due, and the limit on its postponement. */
  private cutAt: Millis = NEVER
  private cutLatest: Millis = NEVER

  constructor(settings: WatchSettings, members: Members, outbox: Outbox) {
    this.settings = settings
    this.members = members
    this.outbox = outbox
  }

  joined(member: Identity, now: Millis): void {
    this.change(member, 'joined', now)
    if (this.fallen.delete(member.hostId)) this.cutAt = this.quietCut(now)
  }

  renewed(member: Identity, now: Millis): void {
    this.change(member, 'renewed', now)
  }

  gone(member: Identity, state: MemberState, now: Millis): void {
    this.change(member, 'gone', now)
    if (this.fallen.size === 0) this.cutLatest = now + this.settings.cutQuiet * CUT_WINDOWS_MAX
    if (state === 'down') this.fallen.set(member.hostId, member)
    else if (!this.fallen.delete(member.hostId)) return
    this.cutAt = this.quietCut(now)
  }

  wake(now: Millis): void {
    if (this.viewAt <= now) this.publishView()
    if (this.cutAt > now) return
    if (now < this.cutLatest && this.members.count('suspect') > 0) this.cutAt = this.quietCut(now)
    else this.publishCut()
  }

  shift(by: Millis): void {
    this.viewAt += by
    this.cutAt += by
    this.cutLatest += by
  }

  get wakeAt(): Millis {
    return Math.min(this.viewAt, this.cutAt)
  }

  private change({ hostId, generation }: Identity, what: Change, now: Millis): void {
    const sum = sumOf(this.changes.get(hostId), what, generation)
    if (sum === undefined) this.changes.delete(hostId)
    else this.changes.set(hostId, sum)
    if (this.viewAt === NEVER) this.viewLatest = now + this.settings.viewQuiet * WINDOWS_MAX
    this.viewAt = Math.min(now + this.settings.viewQuiet, this.viewLatest)
  }

  private quietCut(now: Millis): Millis {
    return this.fallen.size === 0 ? NEVER : now + this.settings.cutQuiet
  }

  private publishView(): void {
    this.viewAt = NEVER
    const pick = (gone: boolean): HostId[] =>
      [...this.changes]
        .flatMap(([hostId, { what }]) => ((what === 'gone') === gone ? [hostId] : []))
        .sort()
    const [joined, gone] = [pick(false), pick(true)]
    const claims = this.claimsOf(joined)
    this.changes.clear()
    if (joined.length + gone.length === 0) return
    this.outbox.event({ kind: 'view.changed', size: this.members.present, joined, gone })
    this.findConflicts(claims)
  }

  private publishCut(): void {
    this.cutAt = NEVER
    const members = [...this.fallen.values()].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
    this.fallen.clear()
    this.outbox.event({ kind: 'cut.detected', id: cutId(members), members })
  }

  /** Returns the names and addresses of newly joined members, plus those already in conflict. */
  private claimsOf(joined: readonly HostId[]): Claims {
    const claims = { names: new Set(this.told.names), addresses: new Set(this.told.addresses) }
    for (const hostId of joined) {
      const row = this.members.rowOfHost(hostId)
      if (row === NO_ROW) continue
      const { name, address } = this.members.identity(row)
      claims.names.add(name)
      claims.addresses.add(address)
    }
    return claims
  }

  /**
   * Reports, once, each name or address that several members use. The members stay in the cluster.
   */
  private findConflicts(claims: Claims): void {
    if (claims.names.size + claims.addresses.size === 0) return
    const byName = new Map<string, HostId[]>()
    const byAddress = new Map<Address, HostId[]>()
    for (let row: RowNumber = 0; row < this.members.end; row++) {
      if (!this.members.isPresent(row)) continue
      const { name, address, hostId } = this.members.identity(row)
      if (claims.names.has(name)) list(byName, name, hostId)
      if (claims.addresses.has(address)) list(byAddress, address, hostId)
    }
    for (const [name, hostIds] of several(byName)) {
      if (this.told.names.has(name)) continue
      this.outbox.event({ kind: 'name.conflict', name, hostIds })
    }
    for (const [address, hostIds] of several(byAddress)) {
      if (this.told.addresses.has(address)) continue
      this.outbox.event({ kind: 'address.conflict', address, hostIds })
    }
    const claimed = (by: Map<string, HostId[]>) => new Set(several(by).map(([what]) => what))
    this.told = { names: claimed(byName), addresses: claimed(byAddress) }
  }
}

/**
 * Combines a new change with the pending one.
 * @returns undefined if they cancel out
 */
function sumOf(before: Changed | undefined, what: Change, generation: number): Changed | undefined {
  if (before?.what === 'joined') return what === 'gone' ? undefined : before
  const isNew = what === 'renewed' || before?.isNew === true
  if (before?.what !== 'gone' || what !== 'joined') return { what, generation, isNew }
  if (!isNew && before.generation === generation) return undefined
  return { what: 'renewed', generation, isNew: true }
}

function list(by: Map<string, HostId[]>, claim: string, hostId: HostId): void {
  const known = by.get(claim)
  if (known === undefined) by.set(claim, [hostId])
  else known.push(hostId)
}

/** Returns the keys used by more than one host, each with its sorted host IDs. */
function several(by: ReadonlyMap<string, readonly HostId[]>): [string, HostId[]][] {
  return [...by].flatMap(([claim, hostIds]) =>
    hostIds.length < 2 ? [] : [[claim, [...hostIds].sort()] satisfies [string, HostId[]]],
  )
}

/** Hashes the failed instances, so that all nodes that saw the same cut compute the same ID. */
export function cutId(members: readonly Identity[]): string {
  let low = members.length
  let high = ~members.length
  for (const { tag } of members) {
    low = scramble(low, tag % 4294967296)
    high = scramble(high, Math.floor(tag / 4294967296) ^ low)
  }
  return [high, low].map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('')
}
