/**
 * The server side of a room. One process at a time owns a room and orders the changes of all
 * writers. A change is acknowledged and shown to others only after it is stored in the cluster, so the next owner has it if this process dies. `by` is a
 * writer's ID, and `turn` the sequence number of its edit.
 */
import { applyChange, isChange, transformAll } from './text.js'

/**
 * @typedef {import('./text.js').Change} Change
 * @typedef {{ by: string, turn: number, change: Change }} Entry
 * @typedef {{ text: string, version: number, log: Entry[], turns: Record<string, number> }} Stored
 * @typedef {{ by: string, turn: number, version: number, changes: Change[] }} Edit
 * @typedef {object} Rows both methods retry until they succeed or the room changes owner
 * @property {() => Promise<string | null>} read
 * @property {(value: string) => Promise<void>} write
 */

/** In characters. */
const MAX_TEXT_LENGTH = 50_000
/**
 * Size of the change log, in characters of JSON. A reader that is further behind gets the full
 * text.
 */
const MAX_LOG_LENGTH = 20_000
/** Number of writers whose last sequence number (`turn`) is kept for deduplication. */
const MAX_WRITERS = 200

export class Room {
  /** @type {Stored} */
  #latest = { text: '', version: 0, log: [], turns: {} }
  /** The state that is durably stored in the cluster. */
  #durable = this.#latest
  /** @type {Rows} */
  #rows
  /** @type {AbortSignal} */
  #signal
  #isWriting = false
  /**
   * Called when a write finishes or the room changes owner.
   * @type {(() => void)[]}
   */
  #waiters = []

  /**
   * @param {Rows} rows
   * @param {AbortSignal} signal aborted when this process loses the room
   */
  static async open(rows, signal) {
    const room = new Room(rows, signal)
    const stored = await rows.read()
    if (stored !== null) room.#durable = room.#latest = /** @type {Stored} */ (JSON.parse(stored))
    return room
  }

  /** @param {Rows} rows @param {AbortSignal} signal */
  constructor(rows, signal) {
    this.#rows = rows
    this.#signal = signal
    signal.addEventListener('abort', () => this.#wakeWaiters())
  }

  /**
   * Long-polls for the changes since `version`. Returns the full text instead if the log no longer
   * reaches back that far, or if the reader is new and sends -1.
   *
   * @param {{ by: string, version: number, wait: number }} reader
   */
  async read({ by, version, wait }) {
    if (version === this.#durable.version && !this.#signal.aborted) await this.#waitForUpdate(wait)
    const { text, version: last, log, turns } = this.#durable
    const missedCount = last - version
    if (missedCount >= 0 && missedCount <= log.length)
      return { version: last, log: log.slice(log.length - missedCount) }
    return { version: last, text, turn: turns[by] ?? 0 }
  }

  /**
   * Applies a writer's changes and resolves once they are stored. Retries are safe, because each
   * `turn` is applied only once.
   *
   * @param {Edit} edit
   */
  async edit({ by, turn, version, changes }) {
    const { text, version: last, log, turns } = this.#latest
    if (turn > (turns[by] ?? 0)) {
      const missed = last - version
      if (missed < 0 || missed > log.length) return { stale: true }
      const concurrent = log.slice(log.length - missed)
      const merged = concurrent.reduce((own, { change }) => transformAll(change, own)[1], changes)
      const newText = merged.reduce(applyChange, text)
      if (newText.length > MAX_TEXT_LENGTH)
        throw new Error(`a room holds at most ${MAX_TEXT_LENGTH} characters`)
      const entries = merged.map((change) => ({ by, turn, change }))
      this.#latest = {
        text: newText,
        version: last + merged.length,
        log: trimLog([...log, ...entries]),
        turns: Object.fromEntries(
          [...Object.entries(turns).filter(([other]) => other !== by), [by, turn]].slice(
            -MAX_WRITERS,
          ),
        ),
      }
    }
    const { version: own } = this.#latest
    void this.#flush()
    while (this.#durable.version < own) {
      if (this.#signal.aborted) throw new Error('the room has moved')
      await this.#waitForUpdate(1000)
    }
    return { stale: false }
  }

  /** Keeps one write in flight. Changes that arrive meanwhile go into the next write. */
  async #flush() {
    if (this.#isWriting) return
    this.#isWriting = true
    while (this.#durable !== this.#latest && !this.#signal.aborted) {
      const next = this.#latest
      await this.#rows.write(JSON.stringify(next)).then(
        () => (this.#durable = next),
        // The room has changed owner. These changes were never acknowledged, so they can be
        // dropped.
        () => undefined,
      )
      this.#wakeWaiters()
    }
    this.#isWriting = false
  }

  /** @param {number} wait */
  async #waitForUpdate(wait) {
    const timer = setTimeout(() => this.#wakeWaiters(), wait)
    await new Promise((resolve) => this.#waiters.push(() => resolve(undefined)))
    clearTimeout(timer)
  }

  #wakeWaiters() {
    for (const wake of this.#waiters.splice(0)) wake()
  }
}

/**
 * Keeps the newest entries that fit into the size limit of the log.
 * @param {readonly Entry[]} log
 */
function trimLog(log) {
  let remaining = MAX_LOG_LENGTH
  const from = log.findLastIndex(({ change }) => (remaining -= JSON.stringify(change).length) < 0)
  return log.slice(from + 1)
}

/**
 * Parses a browser's request. Returns undefined if it is invalid.
 *
 * @param {string} body
 * @returns {{ kind: 'read', by: string, version: number, wait: number } | { kind: 'edit' } & Edit |
 *   undefined}
 */
export function parseRequest(body) {
  const { kind, by, version, wait, turn, changes } = JSON.parse(body)
  if (typeof by !== 'string' || by.length > 40 || !Number.isSafeInteger(version)) return undefined
  if (kind === 'read' && wait >= 0 && wait <= 10_000) return { kind, by, version, wait }
  const isEdit = kind === 'edit' && Number.isSafeInteger(turn) && Array.isArray(changes)
  return isEdit && changes.every(isChange) ? { kind, by, version, turn, changes } : undefined
}
