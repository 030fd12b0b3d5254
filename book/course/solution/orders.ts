/** A client API with idempotency keys, backoff and two protocol versions. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Part, type Outcome, type Start } from '../given/node.ts'

// ANCHOR: words
/** The request, in JSON. A server rejects an order with a field that it does not know. */
interface Order {
  /** The idempotency key: the same in every retry, and unique for each client. */
  readonly id: string
  readonly count: number
  /** Added in version 2. It is sent only if the order has a limit. */
  readonly limit?: number
}

/** The response. */
interface Reply {
  readonly id: string
  readonly outcome: Outcome
}
// ANCHOR_END: words

// ANCHOR: till
const PRICE = 4

/** Saved as one value, so that a sale and its outcome become durable atomically. */
interface TillState {
  stock: number
  readonly outcomes: Record<string, Outcome>
}

export class Till extends Part {
  private readonly fields: readonly string[]
  protected readonly state: TillState

  constructor({ program, disk }: Start) {
    super()
    this.fields = program === 1 ? ['id', 'count'] : ['id', 'count', 'limit']
    this.state = JSON.parse(disk.get('books') ?? '{"stock":0,"outcomes":{}}') as TillState
  }

  override command([kind, count]: readonly string[]): void {
    if (kind === 'deliver') this.state.stock += Number(count)
    const text = String(this.state.stock)
    this.save('books', JSON.stringify(this.state), () => this.tell({ kind: 'answer', text }))
  }

  // ANCHOR: handle
  override receive(from: Address, words: readonly string[]): void {
    const order = JSON.parse(words.join(' ')) as Order
    const key = this.getIdempotencyKey(from, order.id)
    const outcome = this.state.outcomes[key] ?? this.sell(order)
    this.recordOutcome(key, outcome)
    const reply: Reply = { id: order.id, outcome }
    this.save('books', JSON.stringify(this.state), () => this.send(from, JSON.stringify(reply)))
  }
  // ANCHOR_END: handle

  protected getIdempotencyKey(buyer: Address, id: string): string {
    return `${buyer} ${id}`
  }

  /** Rejections are recorded too: a duplicate may arrive after new stock. */
  protected recordOutcome(key: string, outcome: Outcome): void {
    this.state.outcomes[key] = outcome
  }

  protected hasOnlyKnownFields(order: Order): boolean {
    return Object.keys(order).every((field) => this.fields.includes(field))
  }

  private sell(order: Order): Outcome {
    if (!this.hasOnlyKnownFields(order)) return 'unsupported'
    if (this.fields.includes('limit') && PRICE > (order.limit ?? PRICE)) return 'too dear'
    if (order.count > this.state.stock) return 'sold out'
    this.state.stock -= order.count
    return 'sold'
  }
}
// ANCHOR_END: till

// ANCHOR: buyer
const MAX_ATTEMPTS = 6

interface PendingOrder {
  readonly order: Order
  attempts: number
  dueAt: Millis
}

export class Buyer extends Part {
  private readonly till: Address
  private readonly random: Random
  private readonly pending = new Map<string, PendingOrder>()

  constructor({ random }: Start, till: Address) {
    super()
    this.random = random
    this.till = till
  }

  override command([, id = '', count, limit]: readonly string[], now: Millis): void {
    const order = { id, count: Number(count), ...(limit !== undefined && { limit: Number(limit) }) }
    this.pending.set(id, { order, attempts: 0, dueAt: now })
    this.wakeAt = now
  }

  override due(now: Millis): void {
    this.wakeAt = NEVER
    for (const [id, entry] of this.pending) {
      if (now >= entry.dueAt && entry.attempts === MAX_ATTEMPTS) {
        this.complete({ id, outcome: 'unknown' })
        continue
      }
      if (now >= entry.dueAt) {
        this.send(this.till, JSON.stringify(entry.order))
        entry.dueAt = now + this.getBackoff(entry.attempts++)
      }
      this.wakeAt = Math.min(this.wakeAt, entry.dueAt)
    }
  }

  override receive(_from: Address, words: readonly string[]): void {
    this.complete(JSON.parse(words.join(' ')) as Reply)
  }

  /** Exponential backoff. The jitter keeps clients that failed together from retrying together. */
  protected getBackoff(attempts: number): Millis {
    return 2 ** attempts * this.random.between(100, 150)
  }

  protected complete({ id, outcome }: Reply): void {
    if (this.pending.delete(id)) this.tell({ kind: 'order', id, outcome })
  }
}
// ANCHOR_END: buyer
