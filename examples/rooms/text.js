/**
 * Operational transformation for plain text (Ellis and Gibbs, SIGMOD 1989), shared by the browser
 * and the room's owner. A change is a list of steps from the start of the text: a positive number
 * retains that many characters, a negative number deletes, and a string is inserted. The rest of
 * the text is retained. Two concurrent changes are transformed so that both orders give the same
 * text and no insertion is lost.
 *
 * @typedef {number | string} Step
 * @typedef {readonly Step[]} Change
 */

/**
 * Computes the change from `before` to `after`, as one contiguous replacement.
 *
 * @param {string} before
 * @param {string} after
 * @returns {Change}
 */
export function computeChange(before, after) {
  const maxCommon = Math.min(before.length, after.length)
  let start = 0
  while (start < maxCommon && before[start] === after[start]) start++
  if (splitsSurrogatePair(before, start) || splitsSurrogatePair(after, start)) start--
  let end = 0
  while (end < maxCommon - start && before.at(-end - 1) === after.at(-end - 1)) end++
  if (
    splitsSurrogatePair(before, before.length - end) ||
    splitsSurrogatePair(after, after.length - end)
  )
    end--
  const steps = /** @type {Step[]} */ ([])
  appendStep(steps, start)
  appendStep(steps, after.slice(start, after.length - end))
  appendStep(steps, -(before.length - end - start))
  return trimTrailingRetain(steps)
}

/**
 * @param {string} text
 * @param {number} at
 */
function splitsSurrogatePair(text, at) {
  return (
    /^[\uDC00-\uDFFF]/.test(text.slice(at, at + 1)) && /[\uD800-\uDBFF]$/.test(text.slice(0, at))
  )
}

/**
 * Applies a change to a text.
 * @param {string} text
 * @param {Change} change
 * @throws {RangeError} if the change extends past the end of the text
 */
export function applyChange(text, change) {
  let position = 0
  let result = ''
  for (const step of change) {
    if (typeof step === 'string') {
      result += step
      continue
    }
    const end = position + Math.abs(step)
    if (end > text.length) throw new RangeError(`a change of ${end} characters, not ${text.length}`)
    if (step > 0) result += text.slice(position, end)
    position = end
  }
  return result + text.slice(position)
}

/**
 * Transforms two concurrent changes against each other.
 *
 * @param {Change} first its text comes first if both insert at the same position
 * @param {Change} second
 * @returns {[Change, Change]} `first` to apply after `second`, and `second` to apply after `first`
 */
export function transform(first, second) {
  const firstTransformed = /** @type {Step[]} */ ([])
  const secondTransformed = /** @type {Step[]} */ ([])
  const a = new ChangeCursor(first)
  const b = new ChangeCursor(second)
  for (;;) {
    const firstInsert = a.takeText()
    const secondInsert = firstInsert === '' ? b.takeText() : ''
    appendStep(firstTransformed, firstInsert)
    appendStep(secondTransformed, firstInsert.length)
    appendStep(firstTransformed, secondInsert.length)
    appendStep(secondTransformed, secondInsert)
    if (firstInsert !== '' || secondInsert !== '') continue
    const length = Math.min(a.length, b.length)
    if (length === Infinity)
      return [trimTrailingRetain(firstTransformed), trimTrailingRetain(secondTransformed)]
    const firstRetains = a.advance(length)
    const secondRetains = b.advance(length)
    if (secondRetains) appendStep(firstTransformed, firstRetains ? length : -length)
    if (firstRetains) appendStep(secondTransformed, secondRetains ? length : -length)
  }
}

/**
 * Transforms a change against a sequence of concurrent changes.
 *
 * @param {Change} change its text comes first if two insert at the same position
 * @param {readonly Change[]} others
 * @returns {[Change, Change[]]} `change` to apply after `others`, and `others` to apply after
 *   `change`
 */
export function transformAll(change, others) {
  let moved = change
  const rest = others.map((secondTransformed) => {
    const [next, after] = transform(moved, secondTransformed)
    moved = next
    return after
  })
  return [moved, rest]
}

/**
 * Returns the caret's position after a remote change. Text inserted at the caret goes after it, so
 * that two people typing at one position do not interleave their letters.
 *
 * @param {number} position
 * @param {Change} change
 */
export function transformCaret(position, change) {
  let from = 0
  let to = 0
  for (const step of change) {
    if (from >= position) break
    if (typeof step === 'string') to += step.length
    else {
      const reach = Math.min(Math.abs(step), position - from)
      if (step > 0) to += reach
      from += Math.abs(step)
    }
  }
  return from < position ? to + position - from : to
}

/**
 * Validates a change received from the network.
 *
 * @param {unknown} value
 * @returns {value is Change}
 */
export function isChange(value) {
  if (!Array.isArray(value) || value.length > 10_000) return false
  return value.every(
    (step) => typeof step === 'string' || (Number.isSafeInteger(step) && step !== 0),
  )
}

/** Consumes the steps of a change incrementally. */
class ChangeCursor {
  /** @param {Change} change */
  constructor(change) {
    this.steps = [...change]
  }

  /** Consumes and returns the current step if it is an insertion; otherwise returns ''. */
  takeText() {
    const [step] = this.steps
    if (typeof step !== 'string') return ''
    this.steps.shift()
    return step
  }

  /** Characters left in the current retain or delete step; infinite after the last step. */
  get length() {
    const [step] = this.steps
    return typeof step === 'number' ? Math.abs(step) : Infinity
  }

  /**
   * Consumes part of the current step.
   * @param {number} length
   * @returns whether the characters are retained
   */
  advance(length) {
    const [step] = this.steps
    if (typeof step !== 'number') return true
    const left = Math.abs(step) - length
    if (left === 0) this.steps.shift()
    else this.steps[0] = step > 0 ? left : -left
    return step > 0
  }
}

/**
 * Appends a step, merging it with the last one if they are of the same kind.
 * @param {Step[]} steps
 * @param {Step} step
 */
function appendStep(steps, step) {
  const last = steps.at(-1)
  if (step === 0 || step === '') return
  if (typeof last === 'string' && typeof step === 'string') steps[steps.length - 1] = last + step
  else if (typeof last === 'number' && typeof step === 'number' && last > 0 === step > 0)
    steps[steps.length - 1] = last + step
  else steps.push(step)
}

/**
 * Drops a final retain step, which is implied.
 * @param {Step[]} steps
 * @returns {Change}
 */
function trimTrailingRetain(steps) {
  const last = steps.at(-1)
  return typeof last === 'number' && last > 0 ? steps.slice(0, -1) : steps
}
