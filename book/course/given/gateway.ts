/** The server side of the routing client of chapter 32.2: it passes reads to the module `rows`. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { ringAt, ringIn, wordOf, type Ring } from './agreed.ts'
import { Part, type Start, type NodeEvent } from './node.ts'

export class Gateway extends Part {
  private ring: Ring
  /** The client and its request ID for each read in flight, by the ID given to `rows`. */
  private readonly reads = new Map<string, { client: Address; id: string }>()
  private readCount = 0

  constructor(start: Start) {
    super()
    this.ring = ringAt(start)
  }

  /** `ring?`, or `read EPOCH ID KEY`. */
  override receive(client: Address, words: readonly string[], now: Millis): void {
    const [kind, epoch, id = '', key = ''] = words
    if (kind === 'ring?' || Number(epoch) !== this.ring.epoch)
      return this.send(client, 'ring', wordOf(this.ring))
    const localId = `gateway-${this.readCount++}`
    this.reads.set(localId, { client, id })
    this.pass('rows', ['read', localId, key], now)
  }

  override noticed(event: NodeEvent): void {
    this.ring = ringIn(event) ?? this.ring
    if (event.kind !== 'read' && event.kind !== 'failed') return
    const read = this.reads.get(event.id)
    this.reads.delete(event.id)
    if (read !== undefined && event.kind === 'read')
      this.send(read.client, 'value', read.id, event.value)
  }
}
