/** Repairs missed writes: by hinted handoff where there are hints, and by a Merkle tree otherwise. */
import type { Address, Millis } from '../../../src/base/machine.js'
import { Part, type Start, type NodeEvent } from '../given/node.js'
import { isNewer, packed, rowsIn, unpacked, type Row } from '../given/row.js'
import type { Rows } from './rows.js'

const DIGITS = Array.from({ length: 16 }, (_, i) => i.toString(16))
/** 16 branches, 16 on each of them, and 16 on each of those: 4,096 leaves. */
const DEPTH = 3

function hash(text: string): number {
  let sum = 0
  for (const letter of text) {
    sum = Math.imul(sum ^ letter.charCodeAt(0), 0x9e3779b1)
    sum ^= sum >>> 15
  }
  return sum >>> 0
}

/** The path of a key in the tree, one digit per level. */
function wayTo(key: string): string {
  return hash(key).toString(16).padStart(8, '0')
}

/** Returns a hash for each branch below a path. Replicas with the same rows have the same hashes. */
function hashesOf(rows: readonly Row[], way: string): number[] {
  const sums = DIGITS.map(() => 0)
  for (const { key, value, time } of rows) {
    const branch = DIGITS.indexOf(wayTo(key)[way.length] ?? '')
    sums[branch] = ((sums[branch] ?? 0) + hash(`${key} ${time} ${value}`)) >>> 0
  }
  return sums
}

const TICK = 1000
/** The maximum number of hints per replica. The tree finds what a replica missed beyond them. */
const HINTS = 100

export class Repair extends Part {
  private readonly self: Address
  protected readonly rows: Rows
  /** The keys of the rows that each replica has missed. */
  private readonly hints = new Map<Address, Set<string>>()
  private turn = 0

  constructor({ self, now, random }: Start, rows: Rows) {
    super()
    this.self = self
    this.rows = rows
    this.wakeAt = now + random.between(0, TICK)
  }

  /** `look ID KEY` reads the local replica only. */
  override command([, id = '', key = '']: readonly string[]): void {
    this.tell({ kind: 'read', id, value: this.rows.rows.get(key)?.value ?? '' })
  }

  override noticed(told: NodeEvent): void {
    // A coordinator need not be a replica of the row, and then has nothing to hand off.
    if (told.kind !== 'missed' || !this.rows.rows.has(told.key)) return
    const keys = this.hints.get(told.copy) ?? new Set()
    if (keys.size < HINTS) this.hints.set(told.copy, keys.add(told.key))
  }

  override due(now: Millis): void {
    this.wakeAt = now + TICK
    for (const copy of this.hints.keys()) this.remind(copy)
    const others = this.rows.ring.members.filter(({ name }) => name !== this.self)
    const other = others[this.turn++ % others.length]?.name ?? this.self
    const sums = this.sumsOf(other, '')
    // While rows move, replicas differ anyway.
    if (this.rows.ring.stage === -1 && sums.some((sum) => sum > 0))
      this.send(
        other,
        'same?',
        sums.reduce((a, b) => a ^ b),
      )
  }

  override receive(from: Address, [what, first = '', ...words]: readonly string[]): void {
    if (what === 'row') this.rows.keep(unpacked(first), () => this.send(from, 'kept', first))
    if (what === 'kept') {
      // A replica that responds is back, so it gets the next hint at once.
      if (this.hints.get(from)?.delete(unpacked(first).key) === true) this.remind(from)
    }
    if (what === 'same?') {
      const sums = this.sumsOf(from, '')
      if (Number(first) !== sums.reduce((a, b) => a ^ b)) this.send(from, 'tree', '', ...sums)
    }
    if (what === 'tree') this.compare(from, first, words.map(Number))
    if (what === 'leaf') this.exchange(from, first, rowsIn(words[0] ?? ''))
  }

  /** Sends a replica one row that it has missed. */
  private remind(copy: Address): void {
    const [key = ''] = this.hints.get(copy) ?? []
    const row = this.rows.rows.get(key)
    if (row !== undefined) this.send(copy, 'row', packed(row))
  }

  /** Descends only into the branches that differ. */
  protected compare(from: Address, way: string, theirs: readonly number[]): void {
    const ours = this.sumsOf(from, way)
    for (const [i, digit] of DIGITS.entries()) {
      if (ours[i] === theirs[i]) continue
      const branch = way + digit
      if (branch.length === DEPTH)
        this.send(from, 'leaf', branch, packed(this.behind(from, branch)))
      else this.send(from, 'tree', branch, ...this.sumsOf(from, branch))
    }
  }

  /** Exchanges the newer versions in both directions. */
  private exchange(from: Address, way: string, theirs: readonly Row[]): void {
    for (const row of this.behind(from, way)) {
      const other = theirs.find(({ key }) => key === row.key)
      if (isNewer(row, other)) this.send(from, 'row', packed(row))
    }
    for (const row of theirs) this.rows.keep(row)
  }

  /** Returns a hash for each branch below this path. */
  protected sumsOf(other: Address, way: string): number[] {
    return hashesOf(this.behind(other, way), way)
  }

  /** The rows of a branch that both nodes replicate. */
  protected behind(other: Address, way: string): Row[] {
    return [...this.rows.rows.values()].filter(({ key }) => {
      const keepers = this.rows.keepersOf(key).new
      return wayTo(key).startsWith(way) && keepers.includes(other) && keepers.includes(this.self)
    })
  }
}
