/**
 * A storage engine that keeps an agent's rows in a SQLite file in its data directory:
 *
 *     npm install node-sqlite3-wasm
 *     murmur agent --kv --storage ./sqlite.mjs
 *
 * The cost is speed: SQLite runs as WebAssembly on the agent's thread, and blocks it while a write
 * is synced. In return, standard tools can read the file while the agent is stopped.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import sqlite from 'node-sqlite3-wasm'

/** Approximate size of one scan batch. */
const PAGE_BYTES = 256 * 1024
const IN_SPAN = 'key >= ?1 AND (?2 IS NULL OR key < ?2)'

/** @param {string} directory reserved for this agent's rows */
export default function open(directory) {
  const file = join(directory, 'rows.sqlite')
  // This port of SQLite leaves its lock behind when the process is killed.
  rmSync(`${file}.lock`, { recursive: true, force: true })
  const db = new sqlite.Database(file)
  // This port never rolls back the default journal after a crash, so the engine uses a write-ahead
  // log. The port has no shared memory, and SQLite then requires an exclusive lock for that log.
  db.exec(`PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    CREATE TABLE IF NOT EXISTS rows (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID`)
  const put = db.prepare('REPLACE INTO rows VALUES (?, ?)')
  const remove = db.prepare('DELETE FROM rows WHERE key = ?')

  return {
    get: async (key) => db.get('SELECT value FROM rows WHERE key = ?', [key])?.value,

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
        const span = db.prepare(`SELECT key, value FROM rows WHERE ${IN_SPAN} ORDER BY key`)
        for (const { key, value } of span.iterate([next, to])) {
          rows.push({ key, value })
          // Add a fixed overhead, so that batches of tiny rows are bounded too.
          size += Buffer.byteLength(value) + 100
          if (size >= PAGE_BYTES) break
        }
        // An unfinished query would keep the log from being emptied.
        span.finalize()
        if (rows.length === 0) return
        yield rows
        // Continue from the smallest key after the last one.
        next = Buffer.concat([rows[rows.length - 1].key, Buffer.of(0)])
      }
    },

    drop: async ({ from, to }) => void db.run(`DELETE FROM rows WHERE ${IN_SPAN}`, [from, to]),

    async close() {
      put.finalize()
      remove.finalize()
      db.close()
    },
  }
}
