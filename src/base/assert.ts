/**
 * Assertions, which are also checked in production. One that fails is a bug of this program. Bad input from the network and
 * mistakes of operators are handled without assertions.
 */

/** A failed assertion. Nothing catches it: the process ends with its message. */
export class Bug extends Error {
  override readonly name = 'Bug'
}

/**
 * @param belief what should be true; a constant text where speed matters, since it is also made if `holds` is true
 * @throws {Bug} when `holds` is false
 */
export function assert(holds: boolean, belief: string): asserts holds {
  if (!holds) throw new Bug(`assertion failed: ${belief}`)
}

/** For the default of a switch over all kinds: the compiler reports a kind without a case. @throws {Bug} always */
export function assertNever(value: never, what = 'kind'): never {
  throw new Bug(`unexpected ${what}: ${JSON.stringify(value)}`)
}

/** The element at an index. @throws {Bug} when the list has none there */
export function at<T>(list: ArrayLike<T>, index: number): T {
  const value = list[index]
  if (value === undefined)
    throw new Bug(`index ${index} is out of bounds for length ${list.length}`)
  return value
}

/** A value that cannot be missing. @throws {Bug} when it is */
export function known<T>(value: T | undefined | null, what: string): T {
  if (value === undefined || value === null) throw new Bug(`missing: ${what}`)
  return value
}
