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
} from '../../../../base/wire/codec.ts'
import { MAX_STORAGE_KEY_BYTES } from '../../../../base/storage.ts'
import type { Wal } from '../wal.ts'

/** Identifies the transfer of one span from one source. */
export interface SpanTransfer {
  readonly move: string
  /** Identifies the span by keyspace, range, and index among the range's spans. */
  readonly spanId: string
  /** The host id of the source. */
  readonly source: string
}

/** How far a span has been transferred: up to a key, or completely. */
export type TransferProgress =
  | { readonly kind: 'checkpoint'; readonly key: Uint8Array }
  | { readonly kind: 'complete' }

/** A longer log is compacted to the last record of each transfer. */
const MAX_JOURNAL_RECORDS = 10_000
const MAX_NAME_BYTES = 256

const name = text(MAX_NAME_BYTES)
const transferFields = { move: name, spanId: name, source: name }
const JournalRecord = union({
  moveEnded: { move: name },
  complete: transferFields,
  checkpoint: { ...transferFields, key: remainingBytes },
})
type JournalRecord = Infer<typeof JournalRecord>
type ProgressRecord = Exclude<JournalRecord, { kind: 'moveEnded' }>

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
  getProgress(transfer: SpanTransfer): TransferProgress | undefined {
    return this.transfers.get(toTransferKey(transfer))
  }

  /** Resolves when the progress is durable. */
  async recordProgress(transfer: SpanTransfer, progress: TransferProgress): Promise<void> {
    await this.write({ ...transfer, ...progress })
  }

  /** Forgets finished movements, and trims or compacts the log. */
  async forgetFinishedMoves(isInProgress: (move: string) => boolean): Promise<void> {
    for (const move of new Set([...this.transfers.values()].map((each) => each.move)))
      if (!isInProgress(move)) await this.write({ kind: 'moveEnded', move })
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
    if (entry.kind !== 'moveEnded') this.transfers.set(toTransferKey(entry), entry)
    else
      for (const [transferKey, { move }] of this.transfers)
        if (move === entry.move) this.transfers.delete(transferKey)
  }
}

function toTransferKey({ move, spanId, source }: SpanTransfer): string {
  return `${move} ${spanId} ${source}`
}

export function encodeJournalRecord(entry: JournalRecord): Uint8Array {
  return encodeToBytes(JournalRecord, entry, 4 * MAX_NAME_BYTES + MAX_STORAGE_KEY_BYTES)
}

/** Returns undefined for a record in an unknown format, written by a later version. */
export function decodeJournalRecord(bytes: Uint8Array): JournalRecord | undefined {
  return decodePrefix(JournalRecord, bytes)
}
