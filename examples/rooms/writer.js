/**
 * The browser's state of a room: the last text confirmed by the owner, plus local changes. A local
 * change is kept until it appears in the owner's log, and is transformed against remote changes
 * meanwhile.
 */
import { applied, changeOf, pastAll } from './text.js'

/**
 * @typedef {import('./text.js').Change} Change
 * @typedef {{ version: number, log: { by: string, change: Change }[] }} News changes since a
 *   version
 * @typedef {{ version: number, text: string, turn: number }} Whole the full text, sent if the log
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
  #told = ''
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
  #typed = []

  /** @param {string} by */
  constructor(by) {
    this.by = by
  }

  /** Number of local changes that are not confirmed yet. */
  get waiting() {
    return this.#sent.length + this.#typed.length
  }

  /**
   * Records a local edit.
   * @param {string} text the new content of the editor
   */
  type(text) {
    const change = changeOf(this.shown, text)
    if (change.length > 0) this.#typed = [...this.#typed, change]
    this.shown = text
  }

  /**
   * Returns the edit to send, or undefined. It stays the same until it is confirmed; a call after
   * that starts the next turn.
   */
  prepareBatch() {
    if (this.version < 0) return undefined
    if (this.#sent.length === 0 && this.#typed.length > 0) {
      this.#sent = this.#typed
      this.#typed = []
      this.#turn++
    }
    const { by, version } = this
    if (this.#sent.length === 0) return undefined
    return { by, version, turn: this.#turn, changes: this.#sent }
  }

  /**
   * Applies an update from the room's owner.
   * @param {News | Whole} update
   * @returns {readonly Change[]} the changes made to the shown text
   */
  hear(update) {
    this.version = update.version
    if ('log' in update)
      return update.log.flatMap(({ by, change }) =>
        by === this.by ? this.#back() : this.#merge(change),
      )
    while (update.turn === this.#turn && this.#sent.length > 0) this.#back()
    return this.#merge(changeOf(this.#told, update.text))
  }

  /**
   * Moves the oldest change in flight into the confirmed text.
   * @returns {readonly Change[]}
   */
  #back() {
    const [change = [], ...others] = this.#sent
    this.#told = applied(this.#told, change)
    this.#sent = others
    return []
  }

  /** @param {Change} change */
  #merge(change) {
    this.#told = applied(this.#told, change)
    const [later, sent] = pastAll(change, this.#sent)
    const [last, typed] = pastAll(later, this.#typed)
    this.#sent = sent
    this.#typed = typed
    this.shown = applied(this.shown, last)
    return [last]
  }
}
