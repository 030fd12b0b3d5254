/** An immutable ring of selected members. Each is derived from the one before it. */
import { assertDefined } from '../../base/assert.ts'
import { describeValue } from '../../base/text/describe-value.ts'
import { hashTokens } from '../../ring/hash-ring.ts'
import type { TokenAssignment } from '../../ring/member.ts'
import { getAdHocPlacement, type Placement } from '../../ring/placement.ts'
import { networkTopologyStrategy } from '../../ring/replication.ts'
import { Ring } from '../../ring/ring.ts'
import { tokenOf } from '../../ring/token.ts'
import type { ClusterMember } from '../member-list.ts'
import type { MemberRingView } from './member-ring.ts'
import type { RingEntry, Selection } from './selection.ts'

/** Placement sees a single datacenter, in which each pair of datacenter and rack is a rack. */
const DATACENTER = 'all'

/** A table takes two bytes for each token and owner. Lookups of more owners walk the ring instead. */
const MAX_TABLE_WIDTH = 5

export class RingSnapshot implements MemberRingView {
  private readonly selection: Selection
  private readonly ring: Ring
  /** In the order of `ring.members`. */
  private readonly members: readonly ClusterMember[]
  /** The placement tables in use, by their width. */
  private readonly tables: (Uint16Array | undefined)[] = []
  private cachedHash: string | undefined

  constructor(selection: Selection = new Map(), ring = Ring.of([])) {
    this.selection = selection
    this.ring = ring
    this.members = ring.members.map(({ id }) => this.getEntry(id).member)
  }

  /** Returns the snapshot of another selection. It hashes only the tokens of changed members. */
  update(selection: Selection): RingSnapshot {
    const removedIds = new Set<string>()
    const added: TokenAssignment[] = []
    for (const entry of this.selection.values())
      if (!isPlacedAlike(entry, selection.get(entry.id))) removedIds.add(entry.id)
    for (const entry of selection.values())
      if (!isPlacedAlike(entry, this.selection.get(entry.id))) added.push(toAssignment(entry))
    const isSame = removedIds.size === 0 && added.length === 0
    return new RingSnapshot(selection, isSame ? this.ring : this.ring.update(removedIds, added))
  }

  get hash(): string {
    return (this.cachedHash ??= this.computeHash())
  }

  owner(key: string | Uint8Array): ClusterMember | undefined {
    const { ring } = this
    return this.members[ring.tokens.owners[ring.findKey(key)] ?? 0]
  }

  owners(key: string | Uint8Array, count: number): ClusterMember[] {
    if (!(Number.isInteger(count) && count > 0) && count !== Infinity) throw createCountError(count)
    const width = Math.min(count, this.members.length)
    const position = this.ring.findKey(key)
    if (width > MAX_TABLE_WIDTH) return this.walk(position, width)
    const table = this.tables[width] ?? this.buildTable(width)
    return this.toMembers(table, position * width, width)
  }

  private buildTable(width: number): Uint16Array {
    return (this.tables[width] = this.getPlacement(width).table())
  }

  private walk(position: number, width: number): ClusterMember[] {
    const indexes = new Uint16Array(width)
    this.getPlacement(width).replicasInto(indexes, position)
    return this.toMembers(indexes, 0, width)
  }

  private toMembers(indexes: Uint16Array, offset: number, width: number): ClusterMember[] {
    const owners = new Array<ClusterMember>(width)
    for (let i = 0; i < width; i++)
      owners[i] = assertDefined(this.members[indexes[offset + i] ?? -1], 'an owner')
    return owners
  }

  private getPlacement(width: number): Placement {
    return getAdHocPlacement(this.ring, networkTopologyStrategy({ [DATACENTER]: width }))
  }

  private getEntry(id: string): RingEntry {
    return assertDefined(this.selection.get(id), 'the entry of a member of the ring')
  }

  private computeHash(): string {
    const entries = this.ring.members.map(({ id }) => {
      const { member, tokenCount } = this.getEntry(id)
      return [id, tokenCount, member.id, member.dc, member.rack]
    })
    const { hi, lo } = tokenOf(JSON.stringify(entries))
    return [hi >>> 0, lo].map((half) => half.toString(16).padStart(8, '0')).join('')
  }
}

/** Whether two entries with the same ID have the same tokens and rack. */
function isPlacedAlike(a: RingEntry, b: RingEntry | undefined): boolean {
  return (
    a.tokenCount === b?.tokenCount && a.member.dc === b.member.dc && a.member.rack === b.member.rack
  )
}

function toAssignment({ id, member, tokenCount }: RingEntry): TokenAssignment {
  const rack = JSON.stringify([member.dc, member.rack])
  return { id, dc: DATACENTER, rack, tokens: hashTokens(id, tokenCount) }
}

function createCountError(count: unknown): RangeError {
  return new RangeError(
    `The number of owners must be a positive integer, not ${describeValue(count)}.`,
  )
}
