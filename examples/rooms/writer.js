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
  /** Of this turn, on their way. @type {readonly Change[]} */
  #sent = []
  /** For the next one. @type {readonly Change[]} */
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
   * The edit to send, or undefined. Stays the same until it is confirmed; reading it then starts
   * the next turn.
   */
  get turn() {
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

  /** @param {News | Whole} update @returns {readonly Change[]} what became of the text that is shown */
  hear(update) {
    this.version = update.version
    if ('log' in update)
      return update.log.flatMap(({ by, change }) =>
        by === this.by ? this.#back() : this.#merge(change),
      )
    while (update.turn === this.#turn && this.#sent.length > 0) this.#back()
    return this.#merge(changeOf(this.#told, update.text))
  }

  /** The first of our own is in the text of all. @returns {readonly Change[]} */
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
