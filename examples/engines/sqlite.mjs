/**
 * A storage engine that keeps an agent's rows in a SQLite file in its data directory:
 *
 *     npm install node-sqlite3-wasm
 *     murmur agent --kv --storage ./sqlite.mjs
 *
 * The cost is speed: SQLite runs as WebAssembly on the agent's thread, and blocks it while a write
 * is synced. In return, standard tools can read the file, even while the agent is stopped.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import sqlite from 'node-sqlite3-wasm'

/** Approximate size of one scan batch. */
const PAGE_BYTES = 256 * 1024

/** @param {string} directory reserved for this agent's rows */
export default function open(directory) {
  const file = join(directory, 'rows.sqlite')
  // This port of SQLite leaves its lock behind when the process is killed.
  rmSync(`${file}.lock`, { recursive: true, force: true })
  const db = new sqlite.Database(file)
  // With FULL, a power failure could restore the last write's journal and so roll that write back.
  db.exec(`PRAGMA synchronous = EXTRA;
    CREATE TABLE IF NOT EXISTS rows (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID`)
  const get = db.prepare('SELECT value FROM rows WHERE key = ?')
  const put = db.prepare('REPLACE INTO rows VALUES (?, ?)')
  const remove = db.prepare('DELETE FROM rows WHERE key = ?')
  const span = db.prepare(`SELECT key, value FROM rows
    WHERE key >= ?1 AND (?2 IS NULL OR key < ?2) ORDER BY key`)
  const drop = db.prepare('DELETE FROM rows WHERE key >= ?1 AND (?2 IS NULL OR key < ?2)')

  return {
    get: async (key) => get.get([key])?.value,

    async write(changes) {
      db.exec('BEGIN')
      try {
        for (const { key, value } of changes)
          if (value === null) remove.run([key])
          else put.run([key, value])
        db.exec('COMMIT')
      } catch (error) {
        if (db.inTransaction) db.exec('ROLLBACK')
        throw error
      }
    },

    async *scan({ from, to }) {
      for (let next = from; ;) {
        /** @type {import('murmuration-cluster/storage').Entry[]} */
        const rows = []
        let size = 0
        for (const { key, value } of span.iterate([next, to])) {
          rows.push({ key, value })
          // Add a fixed overhead, so that batches of tiny rows are bounded too.
          size += Buffer.byteLength(value) + 100
          if (size >= PAGE_BYTES) break
        }
        if (rows.length === 0) return
        yield rows
        // Continue from the smallest key after the last one.
        next = Buffer.concat([rows[rows.length - 1].key, Buffer.of(0)])
      }
    },

    drop: async ({ from, to }) => void drop.run([from, to]),
    close: async () => db.close(),
  }
}
