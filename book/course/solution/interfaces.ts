/** Two interfaces of a node: an in-memory write-ahead log, and the admin API. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { StorageError, type Logged, type Position, type Wal } from '../given/log.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'

// ANCHOR: log
export class Log implements Wal {
  first: Position
  private records: readonly Uint8Array[]
  private isClosed = false

  constructor(first: Position = 0, records: readonly Uint8Array[] = []) {
    this.first = first
    this.records = records
  }

  get next(): Position {
    return this.first + this.records.length
  }

  append(records: readonly Uint8Array[]): Promise<Position> {
    return this.runIfOpen(() => {
      const { next } = this
      this.records = [...this.records, ...records]
      return next
    })
  }

  async *read(from: Position): AsyncIterable<Logged> {
    // `append` and `trim` replace the array, so this reference is a snapshot.
    const { first, records } = await this.runIfOpen(() => ({
      first: this.first,
      records: this.records,
    }))
    for (const [i, record] of records.entries())
      if (first + i >= from) yield { position: first + i, record }
  }

  trim(before: Position): Promise<void> {
    return this.runIfOpen(() => {
      const first = Math.min(Math.max(before, this.first), this.next)
      this.records = this.records.slice(first - this.first)
      this.first = first
    })
  }

  close(): Promise<void> {
    this.isClosed = true
    return Promise.resolve()
  }

  /** Runs an operation if the log is open. Errors reject the promise instead of being thrown. */
  private runIfOpen<T>(work: () => T): Promise<T> {
    return new Promise((resolve) => {
      if (this.isClosed) throw new StorageError('closed', 'The log is closed.', 'Open it again.')
      resolve(work())
    })
  }
}
// ANCHOR_END: log

// ANCHOR: operator
const RETRY_MS = 200
const TIMEOUT_MS = 5000

/** The `append` for whose reply this node is waiting. */
interface Call {
  readonly server: Address
  readonly id: string
  readonly record: string
  readonly giveUpAt: Millis
}

export class Operator extends Part {
  private readonly states = new Map<Address, 'up' | 'down'>()
  private readonly random: Random
  private readonly records: string[] = []
  /** The position that each request got, by its client and ID. */
  protected readonly positions = new Map<string, number>()
  protected call: Call | undefined

  constructor({ self, peers, random }: Start) {
    super()
    this.random = random
    for (const address of [self, ...peers]) this.states.set(address, 'up')
  }

  override noticed(told: NodeEvent): void {
    if (told.kind === 'up' || told.kind === 'down') this.states.set(told.peer, told.kind)
  }

  override command([command = '', server, record]: readonly string[], now: Millis): void {
    if (command === 'status') {
      const members = [...this.states].sort(([a], [b]) => (a < b ? -1 : 1))
      this.respond({ members: members.map(([address, state]) => ({ address, state })) })
    } else if (command === 'list') {
      this.respond({ records: this.records })
    } else if (command !== 'append' || server === undefined || record === undefined) {
      this.respond({ error: 'Use status, list, or append NODE RECORD.' })
    } else if (!this.states.has(server)) {
      this.respond({ error: 'That node is not a member.' })
    } else if (this.call !== undefined) {
      this.respond({ error: 'Wait for the response to the previous append.' })
    } else {
      this.call = { server, id: this.createId(), record, giveUpAt: now + TIMEOUT_MS }
      this.wakeAt = now
    }
  }

  override due(now: Millis): void {
    const { call } = this
    if (call === undefined || now >= call.giveUpAt) return this.finish({ outcome: 'unknown' })
    this.send(call.server, 'append', call.id, call.record)
    this.wakeAt = now + RETRY_MS
  }

  override receive(from: Address, [kind, id = '', value = '']: readonly string[]): void {
    if (kind === 'append') {
      const position = this.positions.get(`${from} ${id}`) ?? this.records.push(value) - 1
      this.positions.set(`${from} ${id}`, position)
      this.send(from, 'appended', id, position)
    } else if (id === this.call?.id) {
      this.finish({ position: Number(value) })
    }
  }

  /** Random, because a counter would start again after a restart. */
  protected createId(): string {
    return `${this.random.bits()}-${this.random.bits()}`
  }

  protected finish(response: object): void {
    this.call = undefined
    this.wakeAt = NEVER
    this.respond(response)
  }

  private respond(response: object): void {
    this.tell({ kind: 'answer', text: JSON.stringify(response) })
  }
}
// ANCHOR_END: operator
