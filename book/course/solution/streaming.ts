/** Streaming: after a ring change, each node fetches the rows for which it is a new replica. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { stageOf } from '../given/agreed.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import { packed, rowsIn, type Row } from '../given/row.ts'
import type { Rows } from './rows.ts'
import { stages } from './stages.ts'

// ANCHOR: streaming
const RETRY_INTERVAL_MS = 300
const PAGE_ROWS = 50

export class Streaming extends Part {
  protected readonly rows: Rows
  /** The epoch for which this node is streaming. */
  private epoch: number | undefined
  /** The last key received from each source that has not finished. */
  private readonly cursors = new Map<Address, string>()

  constructor({ now }: Start, rows: Rows) {
    super()
    this.rows = rows
    this.wakeAt = now + RETRY_INTERVAL_MS
  }

  override noticed(event: NodeEvent): void {
    if (event.kind === 'ring') this.wakeAt = 0
  }

  override due(now: Millis): void {
    const { ring } = this.rows
    const { epoch } = ring
    if (epoch !== this.epoch) {
      this.epoch = epoch
      this.cursors.clear()
      // The later stages of a move have nothing to stream (chapter 27).
      if (ring.stage === 'settled' || stageOf(ring, stages).copies)
        for (const { name } of ring.old) this.cursors.set(name, '')
      if (this.cursors.size === 0) this.reportCompletion(String(epoch), now)
    }
    for (const [source, cursor] of this.cursors)
      this.send(source, 'copy?', epoch, encodeURIComponent(cursor))
    this.wakeAt = this.cursors.size > 0 ? now + RETRY_INTERVAL_MS : NEVER
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [kind, epoch = '', encodedCursor = '', page = ''] = words
    if (Number(epoch) !== this.rows.ring.epoch) return
    const cursor = decodeURIComponent(encodedCursor)
    if (kind === 'copy?')
      this.send(from, 'copy', epoch, encodedCursor, packed(this.pageFor(from, cursor)))
    if (kind !== 'copy' || this.cursors.get(from) !== cursor) return
    const rows = rowsIn(page)
    for (const row of rows) this.rows.keep(row)
    if (!this.isLastPage(rows)) {
      const lastKey = rows.at(-1)?.key ?? ''
      this.cursors.set(from, lastKey)
      return this.send(from, 'copy?', epoch, encodeURIComponent(lastKey))
    }
    this.cursors.delete(from)
    if (!this.hasEnoughSources()) return
    this.cursors.clear()
    // Writes become durable in order, so once this one is, the rows are too.
    this.save('copied', epoch, () => this.reportCompletion(epoch, now))
  }

  // ANCHOR: page
  /** Returns the next page of the rows for which `member` is a new replica. */
  private pageFor(member: Address, cursor: string): Row[] {
    const remaining = [...this.rows.rows.values()].filter(
      ({ key }) => key > cursor && this.isNewReplica(member, key),
    )
    return remaining.sort((a, b) => (a.key < b.key ? -1 : 1)).slice(0, PAGE_ROWS)
  }

  protected isNewReplica(member: Address, key: string): boolean {
    const replicas = this.rows.keepersOf(key)
    return replicas.new.includes(member) && !replicas.old.includes(member)
  }
  // ANCHOR_END: page

  protected isLastPage(page: readonly Row[]): boolean {
    return page.length < PAGE_ROWS
  }

  /** With at most one source left, two of the three old replicas of every row have been read. */
  protected hasEnoughSources(): boolean {
    return this.cursors.size <= 1
  }

  /** The module of chapter 27 waits for this before it proposes the next stage. */
  private reportCompletion(epoch: string, now: Millis): void {
    this.pass('moving', ['copied', epoch], now)
  }
}
// ANCHOR_END: streaming
