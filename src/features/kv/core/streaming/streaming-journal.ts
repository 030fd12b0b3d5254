/**
 * A journal of this node's streaming progress, so that a range movement resumes after a crash. A
 * position is recorded only after the rows before it are stored. Some rows may therefore be
 * streamed twice, which is harmless.
 */
import {
  decodePrefix,
  encodeToBytes,
  remainingBytes,
  text,
  union,
  type Infer,
} from '../../../../base/codec.js'
import { MAX_STORAGE_KEY_BYTES } from '../../../../base/storage.js'
import type { Wal } from '../wal.js'

/** Identifies the transfer of one span from one source. */
export interface SpanTransfer {
  readonly move: string
  /** Identifies the span by keyspace, range, and index among the range's spans. */
  readonly part: string
  /** The host id of the source. */
  readonly source: string
}

/** How far a span has been transferred: up to a key, or completely. */
export type TransferProgress =
  | { readonly kind: 'key'; readonly key: Uint8Array }
  | { readonly kind: 'end' }

/** A longer log is compacted to the last record of each transfer. */
const MAX_JOURNAL_RECORDS = 10_000
const MAX_NAME_BYTES = 256

const name = text(MAX_NAME_BYTES)
const transferFields = { move: name, part: name, source: name }
const JournalRecord = union({
  over: { move: name },
  end: transferFields,
  key: { ...transferFields, key: remainingBytes },
})
type JournalRecord = Infer<typeof JournalRecord>
type ProgressRecord = Exclude<JournalRecord, { kind: 'over' }>

export class StreamingJournal {
  private readonly wal: Wal
  /**
   * The last record of each transfer; bounded by the ranges of the movements in the ring record.
   */
  private readonly transfers = new Map<string, ProgressRecord>()

  private constructor(wal: Wal) {
    this.wal = wal
  }

  static async open(wal: Wal): Promise<StreamingJournal> {
    const journal = new StreamingJournal(wal)
    for await (const { record } of wal.read(wal.first)) {
      const entry = decodeJournalRecord(record)
      if (entry !== undefined) journal.apply(entry)
    }
    return journal
  }

  /** Returns undefined if the transfer has no recorded progress. */
  getProgress(of: SpanTransfer): TransferProgress | undefined {
    return this.transfers.get(toTransferKey(of))
  }

  /** Resolves when the progress is durable. */
  async recordProgress(of: SpanTransfer, progress: TransferProgress): Promise<void> {
    await this.write({ ...of, ...progress })
  }

  /** Forgets finished movements, and trims or compacts the log. */
  async forgetFinishedMoves(isInProgress: (move: string) => boolean): Promise<void> {
    for (const move of new Set([...this.transfers.values()].map((each) => each.move)))
      if (!isInProgress(move)) await this.write({ kind: 'over', move })
    if (this.transfers.size === 0) await this.wal.trim(this.wal.next)
    else if (this.wal.next - this.wal.first > MAX_JOURNAL_RECORDS) await this.compact()
  }

  private async compact(): Promise<void> {
    const first = await this.wal.append([...this.transfers.values()].map(encodeJournalRecord))
    await this.wal.trim(first)
  }

  private async write(entry: JournalRecord): Promise<void> {
    await this.wal.append([encodeJournalRecord(entry)])
    this.apply(entry)
  }

  private apply(entry: JournalRecord): void {
    if (entry.kind !== 'over') this.transfers.set(toTransferKey(entry), entry)
    else
      for (const [of, { move }] of this.transfers)
        if (move === entry.move) this.transfers.delete(of)
  }
}

function toTransferKey({ move, part, source }: SpanTransfer): string {
  return `${move} ${part} ${source}`
}

export function encodeJournalRecord(entry: JournalRecord): Uint8Array {
  return encodeToBytes(JournalRecord, entry, 4 * MAX_NAME_BYTES + MAX_STORAGE_KEY_BYTES)
}

/** Returns undefined for a record in an unknown format, written by a later version. */
export function decodeJournalRecord(bytes: Uint8Array): JournalRecord | undefined {
  return decodePrefix(JournalRecord, bytes)
}
