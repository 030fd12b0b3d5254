/**
 * A storage engine that keeps an agent's rows in a SQLite file in its data directory:
 *
 *     murmur agent --kv --storage ./sqlite.mjs
 *
 * The cost is speed: SQLite runs on the agent's thread, and blocks it while a write is synced. In
 * return, standard tools can read the file. Keep it on a local disk, together with its `-wal` file.
 *
 * Before Node 22.13, the engine needs a WebAssembly port: `npm install node-sqlite3-wasm`.
 * WARNING: with that port, never open the file while the agent runs, not even to read it. Other
 * tools do not see the port's lock and delete its log, so a crash then loses acknowledged writes.
 */
/// <reference types="node" />
import { rmSync } from 'node:fs'
import { join } from 'node:path'

/** Approximate size of one scan batch. */
const PAGE_BYTES = 256 * 1024
/** Some versions of `node:sqlite` bind an empty array as NULL. */
const BLOB = "ifnull(?, x'')"

/** @param {string} directory reserved for this agent's rows */
export default async function open(directory) {
  const file = join(directory, 'rows.sqlite')
  // The port leaves its lock behind when the process is killed.
  rmSync(`${file}.lock`, { recursive: true, force: true })
  const db = openBuiltIn(file) ?? (await openPort(file))
  // With a write-ahead log, readers never block a write. The port needs it too, because it never
  // rolls back the default journal after a crash.
  db.exec(`PRAGMA busy_timeout = 5000;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    PRAGMA fullfsync = ON;
    CREATE TABLE IF NOT EXISTS rows (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID`)

  return {
    get: async (key) => db.get('SELECT value FROM rows WHERE key = ?', [key])?.value,

    async write(changes) {
      db.exec('BEGIN')
      try {
        for (const { key, value } of changes)
          if (value === null) db.run('DELETE FROM rows WHERE key = ?', [key])
          else db.run(`REPLACE INTO rows VALUES (?, ${BLOB})`, [key, value])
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
        /** @type {Row[]} */
        const rows = []
        let size = 0
        const { where, bounds } = selectRange(next, to)
        const query = `SELECT key, value FROM rows WHERE ${where} ORDER BY key`
        for (const { key, value } of db.iterate(query, bounds)) {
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
      db.run(`DELETE FROM rows WHERE ${where}`, bounds)
    },

    close: async () => db.close(),
  }
}

/** Returns a range's condition. One with `OR` for both cases would read to the end of the table. */
function selectRange(from, to) {
  return to === null
    ? { where: `key >= ${BLOB}`, bounds: [from] }
    : { where: `key >= ${BLOB} AND key < ${BLOB}`, bounds: [from, to] }
}

/**
 * The parts of `node:sqlite` that the engine uses.
 * @typedef {import('murmuration-cluster/storage').Entry} Row
 * @typedef {{ get(...values): Row | undefined, run(...values): void, iterate(...values): Iterable<Row> }} Statement
 * @typedef {{ exec(sql): void, prepare(sql): Statement, close(): void }} Database
 * @typedef {{ DatabaseSync: new (file) => Database, StatementSync: { prototype: Partial<Statement> } }} Sqlite
 */

/** Opens the file with Node's own SQLite. Returns undefined if that is missing or too old. */
function openBuiltIn(file) {
  /** @type {Sqlite | undefined} */
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- Node 21 to 22.2 lack the function
  const sqlite = process.getBuiltinModule?.('node:sqlite')
  if (sqlite?.StatementSync.prototype.iterate === undefined) return undefined
  const db = new sqlite.DatabaseSync(file)
  /** @type {Record<string, Statement>} */
  const statements = {}
  /** @param {string} sql */
  const prepare = (sql) => (statements[sql] ??= db.prepare(sql))
  return {
    exec: (sql) => db.exec(sql),
    get: (sql, values) => prepare(sql).get(...values),
    run: (sql, values) => prepare(sql).run(...values),
    iterate: (sql, values) => prepare(sql).iterate(...values),
    close: () => db.close(),
  }
}

/** Opens the file with the WebAssembly port, behind the same methods. */
async function openPort(file) {
  const { default: sqlite } = await import('node-sqlite3-wasm')
  const db = new sqlite.Database(file)
  // The port has no shared memory, and SQLite then requires an exclusive lock for its log.
  db.exec('PRAGMA locking_mode = EXCLUSIVE')
  /** @type {Record<string, import('node-sqlite3-wasm').Statement>} */
  const statements = {}
  return {
    exec: (sql) => db.exec(sql),
    get: (sql, values) => db.get(sql, values),
    /** @param {string} sql */
    run: (sql, values) => (statements[sql] ??= db.prepare(sql)).run(values),
    *iterate(sql, values) {
      const statement = db.prepare(sql)
      try {
        yield* statement.iterate(values)
      } finally {
        // An unfinished query would keep the log from being emptied.
        statement.finalize()
      }
    },
    close() {
      for (const statement of Object.values(statements)) statement.finalize()
      db.close()
    },
  }
}
