/** What a node has saved, kept in the reader's log: `npm run mine -- up` begins each process with it. */
import { encodeUtf8, readUtf8 } from '../../../src/base/utf8.js'
import type { Wal } from '../../../src/features/kv/core/wal.js'

/** Records that the log may hold besides one for each key. */
const SPARE = 1000

// ANCHOR: journal
export class Journal {
  private readonly log: Wal
  /** Of each key the last text. */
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

  /** Resolves once it is on the disk. */
  async save(key: string, text: string): Promise<void> {
    this.texts.set(key, text)
    await this.log.append([recordOf([key, text])])
    if (this.log.next - this.log.first < this.texts.size + SPARE) return
    // All that holds now, once more at the end: what stands before it may go.
    const from = await this.log.append([...this.texts].map(recordOf))
    await this.log.trim(from)
  }
}
// ANCHOR_END: journal

function recordOf(entry: readonly [key: string, text: string]): Uint8Array {
  return encodeUtf8(JSON.stringify(entry))
}
