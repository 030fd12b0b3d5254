/** After a ring change, each node fetches the rows that it now replicates. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.js'
import { Part, type Start, type NodeEvent } from '../given/node.js'
import { packed, rowsIn, type Row } from '../given/row.js'
import type { Rows } from './rows.js'
import { stages } from '../solution/stages.js'

const TICK = 300
/** Rows in one message. */
const PAGE = 50

export class Streaming extends Part {
  protected readonly rows: Rows
  /** The epoch for which this node streams, and its progress with each member of the old ring. */
  private epoch = -1
  private readonly after = new Map<Address, string>()

  constructor({ now }: Start, rows: Rows) {
    super()
    this.rows = rows
    this.wakeAt = now + TICK
  }

  override noticed(told: NodeEvent): void {
    if (told.kind === 'ring') this.wakeAt = 0
  }

  override due(now: Millis): void {
    const { epoch, ring } = this.rows
    if (epoch !== this.epoch) {
      this.epoch = epoch
      this.after.clear()
      // A later stage of the same move has nothing new to stream.
      if (ring.stage === -1 || stages[ring.stage]?.copies === true)
        for (const { name } of ring.old) this.after.set(name, '')
      if (this.after.size === 0) this.finish(now)
    }
    for (const [source, last] of this.after)
      this.send(source, 'copy?', epoch, encodeURIComponent(last))
    this.wakeAt = this.after.size > 0 ? now + TICK : NEVER
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [what, epoch = '', after = '', page = ''] = words
    if (Number(epoch) !== this.rows.epoch) return
    if (what === 'copy?')
      this.send(from, 'copy', epoch, after, packed(this.pageFor(from, decodeURIComponent(after))))
    if (what !== 'copy' || this.after.get(from) !== decodeURIComponent(after)) return
    const rows = rowsIn(page)
    for (const row of rows) this.rows.keep(row)
    const last = rows.at(-1)?.key ?? ''
    if (!this.isLast(rows)) {
      this.after.set(from, last)
      return this.send(from, 'copy?', epoch, encodeURIComponent(last))
    }
    this.after.delete(from)
    if (!this.isEnough()) return
    this.after.clear()
    // Writes become durable in order, so once this one is, the rows are too.
    this.save('copied', epoch, () => this.pass('ballot', ['copied', epoch], now))
  }

  /** Returns the next rows that a member gains in this move. */
  private pageFor(member: Address, after: string): Row[] {
    const its = [...this.rows.rows.values()].filter(
      ({ key }) => key > after && this.isNewTo(member, key),
    )
    return its.sort((a, b) => (a.key < b.key ? -1 : 1)).slice(0, PAGE)
  }

  protected isNewTo(member: Address, key: string): boolean {
    const keepers = this.rows.keepersOf(key)
    return keepers.new.includes(member) && !keepers.old.includes(member)
  }

  protected isLast(page: readonly Row[]): boolean {
    return page.length < PAGE
  }

  /** Two of a row's three replicas have been read, even if one member is dead. */
  protected isEnough(): boolean {
    return this.after.size <= 1
  }

  /** The ring of chapter 27 waits for this. */
  protected finish(now: Millis): void {
    this.pass('ballot', ['copied', String(this.epoch)], now)
  }
}
