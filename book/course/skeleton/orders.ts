/** A client API: `Till` is the server and `Buyer` the client. You design the messages. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: orders
export class Till extends Part {
  /** The software version. Only version 2 supports price limits. A packet costs 4. */
  protected readonly program: number
  /** The server's durable state. Add what you need. */
  protected readonly state: { stock: number }

  constructor({ program, disk }: Start) {
    super()
    this.program = program
    this.state = JSON.parse(disk.get('books') ?? '{"stock":0}') as typeof this.state
  }

  /** `deliver COUNT` adds stock. Both it and `stock` respond with the number of packets. */
  override command([kind, count]: readonly string[]): void {
    if (kind === 'deliver') this.state.stock += Number(count)
    const text = String(this.state.stock)
    this.save('books', JSON.stringify(this.state), () => this.tell({ kind: 'answer', text }))
  }

  override receive(_from: Address, _words: readonly string[]): void {
    // Handle an order.
  }
}

export class Buyer extends Part {
  protected readonly till: Address
  protected readonly random: Random

  constructor({ random }: Start, till: Address) {
    super()
    this.random = random
    this.till = till
  }

  /** `order ID COUNT`, and from version 2 also `order ID COUNT LIMIT`. */
  override command(_words: readonly string[], _now: Millis): void {
    // Send the order. Emit { kind: 'order', id, outcome } exactly once for it.
  }

  override due(_now: Millis): void {
    // Retry, or give up.
  }

  override receive(_from: Address, _words: readonly string[]): void {
    // Handle a response.
  }
}
// ANCHOR_END: orders
