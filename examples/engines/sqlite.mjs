/**
 * A storage engine that keeps an agent's rows in a SQLite file in its data directory:
 *
 *     murmur agent --kv --storage ./sqlite.mjs
 *
 * The cost is speed: SQLite runs on the agent's thread, and blocks it while a write is synced. In
 * return, standard tools can read the file. Keep it on a local disk, together with its `-wal` file.
 */
/// <reference types="node" />
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'

/** Approximate size of one scan batch. */
const PAGE_BYTES = 256 * 1024

/** @param {string} directory reserved for this agent's rows */
export default async function open(directory) {
  const db = new DatabaseSync(join(directory, 'rows.sqlite'))
  // With a write-ahead log, readers never block a write.
  db.exec(`PRAGMA busy_timeout = 5000;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    PRAGMA fullfsync = ON;
    CREATE TABLE IF NOT EXISTS rows (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID`)
  /** @type {Record<string, import('node:sqlite').StatementSync>} */
  const statements = {}
  /** @param {string} sql */
  const prepare = (sql) => (statements[sql] ??= db.prepare(sql))

  return {
    get: async (key) => prepare('SELECT value FROM rows WHERE key = ?').get(key)?.value,

    async write(changes) {
      db.exec('BEGIN')
      try {
        for (const { key, value } of changes)
          if (value === null) prepare('DELETE FROM rows WHERE key = ?').run(key)
          else prepare('REPLACE INTO rows VALUES (?, ?)').run(key, value)
        db.exec('COMMIT')
      } catch (error) {
        try {
          db.exec('ROLLBACK')
        } catch {
          // After some errors, such as a full disk, SQLite has already rolled back.
        }
        throw error
      }
    },

    async *scan({ from, to }) {
      for (let next = from; ;) {
        /** @type {import('murmuration-cluster/storage').Entry[]} */
        const rows = []
        let size = 0
        const { where, bounds } = selectRange(next, to)
        const query = `SELECT key, value FROM rows WHERE ${where} ORDER BY key`
        for (const { key, value } of prepare(query).iterate(...bounds)) {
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

    async drop({ from, to }) {
      const { where, bounds } = selectRange(from, to)
      prepare(`DELETE FROM rows WHERE ${where}`).run(...bounds)
    },

    close: async () => db.close(),
  }
}

/** Returns a range's condition. One with `OR` for both cases would read to the end of the table. */
function selectRange(from, to) {
  return to === null
    ? { where: 'key >= ?', bounds: [from] }
    : { where: 'key >= ? AND key < ?', bounds: [from, to] }
}
