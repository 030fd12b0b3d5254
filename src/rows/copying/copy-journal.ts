/**
 * A journal of this node's streaming progress, so that a range movement resumes after a crash. A
 * position is recorded only after the rows before it are stored. Some rows may therefore be
 * streamed twice, which is harmless.
 */
import { beginning, encoded, rest, text, union, type Infer } from '../../base/codec.js'
import { KEY_BYTES } from '../storage.js'
import type { Wal } from '../wal.js'

/** Identifies the transfer of one span from one source. */
export interface Leg {
  readonly move: string
  /** Identifies the span by keyspace, range, and index among the range's spans. */
  readonly part: string
  /** The host id of the source. */
  readonly source: string
}

/** How far a span has been transferred: up to a key, or completely. */
export type Reached = { readonly kind: 'key'; readonly key: Uint8Array } | { readonly kind: 'end' }

/** A longer log is compacted to the last record of each transfer. */
const NOTES = 10_000
const NAME_BYTES = 256

const name = text(NAME_BYTES)
const leg = { move: name, part: name, source: name }
const Note = union({ over: { move: name }, end: leg, key: { ...leg, key: rest } })
type Note = Infer<typeof Note>
type Reaching = Exclude<Note, { kind: 'over' }>

export class CopyJournal {
  private readonly wal: Wal
  /**
   * The last record of each transfer; bounded by the ranges of the movements in the ring record.
   */
  private readonly legs = new Map<string, Reaching>()

  private constructor(wal: Wal) {
    this.wal = wal
  }

  static async open(wal: Wal): Promise<CopyJournal> {
    const journal = new CopyJournal(wal)
    for await (const { record } of wal.read(wal.first)) {
      const note = readNote(record)
      if (note !== undefined) journal.apply(note)
    }
    return journal
  }

  /** Returns undefined if the transfer has no recorded progress. */
  reached(of: Leg): Reached | undefined {
    return this.legs.get(nameOf(of))
  }

  /** Resolves when the progress is durable. */
  async note(of: Leg, reached: Reached): Promise<void> {
    await this.write({ ...of, ...reached })
  }

  /** Forgets finished movements, and trims or compacts the log. */
  async settle(isUnderWay: (move: string) => boolean): Promise<void> {
    for (const move of new Set([...this.legs.values()].map((each) => each.move)))
      if (!isUnderWay(move)) await this.write({ kind: 'over', move })
    if (this.legs.size === 0) await this.wal.trim(this.wal.next)
    else if (this.wal.next - this.wal.first > NOTES) await this.rewrite()
  }

  private async rewrite(): Promise<void> {
    const first = await this.wal.append([...this.legs.values()].map(noteBytes))
    await this.wal.trim(first)
  }

  private async write(note: Note): Promise<void> {
    await this.wal.append([noteBytes(note)])
    this.apply(note)
  }

  private apply(note: Note): void {
    if (note.kind !== 'over') this.legs.set(nameOf(note), note)
    else for (const [of, { move }] of this.legs) if (move === note.move) this.legs.delete(of)
  }
}

function nameOf({ move, part, source }: Leg): string {
  return `${move} ${part} ${source}`
}

export function noteBytes(note: Note): Uint8Array {
  return encoded(Note, note, 4 * NAME_BYTES + KEY_BYTES)
}

/** Returns undefined for a record in an unknown format, written by a later version. */
export function readNote(bytes: Uint8Array): Note | undefined {
  return beginning(Note, bytes)
}
