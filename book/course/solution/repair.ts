/** Repair of stale replicas: hinted handoff, and anti-entropy with a Merkle tree. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import { isNewer, packed, rowsIn, unpacked, type Row } from '../given/row.ts'
import type { Rows } from './rows.ts'

// ANCHOR: tree
const HEX_DIGITS = Array.from({ length: 16 }, (_, i) => i.toString(16))
/** Three levels below the root, with 16 children each, give 4,096 leaves. */
const TREE_DEPTH = 3

function hash(text: string): number {
  let state = 0
  for (const character of text) {
    state = Math.imul(state ^ character.charCodeAt(0), 0x9e3779b1)
    state ^= state >>> 15
  }
  return state >>> 0
}

/** Returns the path from the root to a key: one hexadecimal digit for each level. */
function getPath(key: string): string {
  return hash(key).toString(16).padStart(8, '0')
}

/** Returns the hashes of the 16 children of a subtree. A sum does not depend on the row order. */
function hashChildren(rows: readonly Row[], prefix: string): number[] {
  const hashes = HEX_DIGITS.map(() => 0)
  for (const { key, value, time } of rows) {
    const child = HEX_DIGITS.indexOf(getPath(key)[prefix.length] ?? '')
    hashes[child] = ((hashes[child] ?? 0) + hash(`${key} ${time} ${value}`)) >>> 0
  }
  return hashes
}

function hashRoot(children: readonly number[]): number {
  return children.reduce((a, b) => a ^ b)
}
// ANCHOR_END: tree

// ANCHOR: repair
const ROUND_INTERVAL_MS = 1000
/** The limit for each replica. Anti-entropy finds whatever it missed beyond that. */
const MAX_HINTS = 100

export class Repair extends Part {
  private readonly self: Address
  protected readonly rows: Rows
  /** The keys of the writes that each replica has missed. */
  private readonly hints = new Map<Address, Set<string>>()
  private round = 0

  constructor({ self, now, random }: Start, rows: Rows) {
    super()
    this.self = self
    this.rows = rows
    this.wakeAt = now + random.between(0, ROUND_INTERVAL_MS)
  }

  /** `look ID KEY` reads the local replica only. The checks use it. */
  override command([, id = '', key = '']: readonly string[]): void {
    this.tell({ kind: 'read', id, value: this.rows.rows.get(key)?.value ?? '' })
  }

  override noticed(event: NodeEvent): void {
    // A coordinator that is not a replica of the key has no row to hand off.
    if (event.kind !== 'missed' || !this.rows.rows.has(event.key)) return
    const keys = this.hints.get(event.copy) ?? new Set()
    if (keys.size < MAX_HINTS) this.hints.set(event.copy, keys.add(event.key))
  }

  // ANCHOR: round
  override due(now: Millis): void {
    this.wakeAt = now + ROUND_INTERVAL_MS
    for (const replica of this.hints.keys()) this.sendHint(replica)
    const peers = this.rows.ring.members.filter(({ name }) => name !== this.self)
    const peer = peers[this.round++ % peers.length]?.name ?? this.self
    const children = this.getChildHashes(peer, '')
    // Replicas are expected to differ while a range moves.
    if (this.rows.ring.stage === 'settled' && children.some((child) => child > 0))
      this.send(peer, 'same?', hashRoot(children))
  }
  // ANCHOR_END: round

  override receive(from: Address, [kind, first = '', ...rest]: readonly string[]): void {
    if (kind === 'row') this.rows.keep(unpacked(first), () => this.send(from, 'kept', first))
    // The replica is responding again, so it gets the next hint without delay.
    if (kind === 'kept' && this.hints.get(from)?.delete(unpacked(first).key) === true)
      this.sendHint(from)
    if (kind === 'same?') {
      const children = this.getChildHashes(from, '')
      if (Number(first) !== hashRoot(children)) this.send(from, 'tree', '', ...children)
    }
    if (kind === 'tree') this.compareChildren(from, first, rest.map(Number))
    if (kind === 'leaf') this.exchangeRows(from, first, rowsIn(rest[0] ?? ''))
  }

  private sendHint(replica: Address): void {
    const [key = ''] = this.hints.get(replica) ?? []
    const row = this.rows.rows.get(key)
    if (row !== undefined) this.send(replica, 'row', packed(row))
  }

  /** Descends into the children whose hashes differ. */
  protected compareChildren(peer: Address, prefix: string, theirs: readonly number[]): void {
    const ours = this.getChildHashes(peer, prefix)
    for (const [i, digit] of HEX_DIGITS.entries()) {
      if (ours[i] === theirs[i]) continue
      const child = prefix + digit
      if (child.length === TREE_DEPTH)
        this.send(peer, 'leaf', child, packed(this.getSharedRows(peer, child)))
      else this.send(peer, 'tree', child, ...this.getChildHashes(peer, child))
    }
  }

  /** Sends the rows of a leaf that are newer here, and stores those that are newer at the peer. */
  private exchangeRows(peer: Address, prefix: string, theirs: readonly Row[]): void {
    for (const row of this.getSharedRows(peer, prefix)) {
      const theirVersion = theirs.find(({ key }) => key === row.key)
      if (isNewer(row, theirVersion)) this.send(peer, 'row', packed(row))
    }
    for (const row of theirs) this.rows.keep(row)
  }

  protected getChildHashes(peer: Address, prefix: string): number[] {
    return hashChildren(this.getSharedRows(peer, prefix), prefix)
  }

  /** Returns the rows of a subtree for which both this node and the peer are replicas. */
  protected getSharedRows(peer: Address, prefix: string): Row[] {
    return [...this.rows.rows.values()].filter(({ key }) => {
      const replicas = this.rows.keepersOf(key).new
      const isShared = replicas.includes(peer) && replicas.includes(this.self)
      return isShared && getPath(key).startsWith(prefix)
    })
  }
}
// ANCHOR_END: repair
