/** Two interfaces of a node: an in-memory write-ahead log, and the admin API. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Logged, Position, Wal } from '../given/log.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'

// ANCHOR: log
export class Log implements Wal {
  /** The position of the oldest retained record. */
  first: Position
  /** The position that the next record will get. */
  next = 0

  /** Starts empty, or with recovered records, of which the oldest is at position `first`. */
  constructor(first: Position = 0, _records: readonly Uint8Array[] = []) {
    // 1. Start with these records.
    this.first = first
  }

  append(_records: readonly Uint8Array[]): Promise<Position> {
    // 1. Store all of the records, and resolve with the position of the first.
    return Promise.resolve(0)
  }

  async *read(_from: Position): AsyncIterable<Logged> {
    // 2. Yield { position, record } from `from` up to the end that the log had at the start.
  }

  trim(_before: Position): Promise<void> {
    // 3. Delete the records before this position. The others keep their positions.
    return Promise.resolve()
  }

  close(): Promise<void> {
    // 4. From now on, append, read and trim reject with new StorageError('closed', message, advice).
    return Promise.resolve()
  }
}
// ANCHOR_END: log

// ANCHOR: operator
export class Operator extends Part {
  constructor({ peers }: Start) {
    super()
    // 5. Record `self` and each of `peers` as up.
    peers.at(0)
  }

  /** Handles an event that another module of this node has emitted. */
  override noticed(_event: NodeEvent): void {
    // 5. Track the events `up` and `down`.
  }

  override command([_command]: readonly string[], _now: Millis): void {
    // 6. Respond in JSON: this.tell({ kind: 'answer', text: JSON.stringify(...) }).
    // 7. Add the commands `list` and `append`.
  }

  override receive(_from: Address, _words: readonly string[]): void {
    // 8. Handle the messages that you have designed.
  }
}
// ANCHOR_END: operator
