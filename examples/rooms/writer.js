/**
 * The browser's state of a room: the last text confirmed by the owner, plus local changes. A local
 * change is kept until it appears in the owner's log, and is transformed against remote changes
 * meanwhile.
 */
import { applyChange, computeChange, transformAll } from './text.js'

/**
 * @typedef {import('./text.js').Change} Change
 * @typedef {{ version: number, log: { by: string, change: Change }[] }} LogUpdate changes since a
 *   version
 * @typedef {{ version: number, text: string, turn: number }} FullText the full text, sent if the log
 *   is too
 *   short, and this writer's last turn that it includes
 */

export class Writer {
  /** This writer's ID. */
  by
  /** The text that the browser shows. */
  shown = ''
  /** Version of the confirmed text; -1 before the first response. */
  version = -1
  #confirmed = ''
  #turn = 0
  /**
   * The changes in flight in the current turn.
   * @type {readonly Change[]}
   */
  #sent = []
  /**
   * The changes queued for the next turn.
   * @type {readonly Change[]}
   */
  #queued = []

  /** @param {string} by */
  constructor(by) {
    this.by = by
  }

  /** Number of local changes that are not confirmed yet. */
  get unconfirmedCount() {
    return this.#sent.length + this.#queued.length
  }

  /**
   * Records a local edit.
   * @param {string} text the new content of the editor
   */
  type(text) {
    const change = computeChange(this.shown, text)
    if (change.length > 0) this.#queued = [...this.#queued, change]
    this.shown = text
  }

  /**
   * Returns the edit to send, or undefined. It stays the same until it is confirmed; a call after
   * that starts the next turn.
   */
  prepareBatch() {
    if (this.version < 0) return undefined
    if (this.#sent.length === 0 && this.#queued.length > 0) {
      this.#sent = this.#queued
      this.#queued = []
      this.#turn++
    }
    const { by, version } = this
    if (this.#sent.length === 0) return undefined
    return { by, version, turn: this.#turn, changes: this.#sent }
  }

  /**
   * Applies an update from the room's owner.
   * @param {LogUpdate | FullText} update
   * @returns {readonly Change[]} the changes made to the shown text
   */
  applyUpdate(update) {
    this.version = update.version
    if ('log' in update)
      return update.log.flatMap(({ by, change }) =>
        by === this.by ? this.#confirmOldest() : this.#merge(change),
      )
    while (update.turn === this.#turn && this.#sent.length > 0) this.#confirmOldest()
    return this.#merge(computeChange(this.#confirmed, update.text))
  }

  /**
   * Moves the oldest change in flight into the confirmed text.
   * @returns {readonly Change[]}
   */
  #confirmOldest() {
    const [change = [], ...others] = this.#sent
    this.#confirmed = applyChange(this.#confirmed, change)
    this.#sent = others
    return []
  }

  /** @param {Change} change */
  #merge(change) {
    this.#confirmed = applyChange(this.#confirmed, change)
    const [later, sent] = transformAll(change, this.#sent)
    const [last, typed] = transformAll(later, this.#queued)
    this.#sent = sent
    this.#queued = typed
    this.shown = applyChange(this.shown, last)
    return [last]
  }
}
