/** A node's saved state in the reader's WAL. `npm run mine -- up` restores it at startup. */
import { encodeUtf8, readUtf8 } from '../../../src/base/utf8.ts'
import type { Wal } from '../../../src/features/kv/core/wal.ts'

/** The log is compacted when it holds this many superseded records. */
const MAX_OBSOLETE_RECORDS = 1000

// ANCHOR: journal
export class Journal {
  private readonly log: Wal
  /** The latest value of each key. */
  readonly texts = new Map<string, string>()

  constructor(log: Wal) {
    this.log = log
  }

  async read(): Promise<this> {
    for await (const { record } of this.log.read(this.log.first)) {
      const [key, text] = JSON.parse(readUtf8(record) ?? '') as [string, string]
      this.texts.set(key, text)
    }
    return this
  }

  /** Resolves once the value is durable. */
  async save(key: string, text: string): Promise<void> {
    this.texts.set(key, text)
    await this.log.append([encodeRecord([key, text])])
    if (this.log.next - this.log.first < this.texts.size + MAX_OBSOLETE_RECORDS) return
    // Append a snapshot of the current state. All earlier records can then be trimmed.
    const from = await this.log.append([...this.texts].map(encodeRecord))
    await this.log.trim(from)
  }
}
// ANCHOR_END: journal

function encodeRecord(entry: readonly [key: string, text: string]): Uint8Array {
  return encodeUtf8(JSON.stringify(entry))
}
