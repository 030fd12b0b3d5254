/**
 * Assertions, which stay enabled in production. A failed assertion is a bug in this code. Malformed
 * network input and operator mistakes are handled without assertions.
 */

/** A failed assertion. Never caught: the process exits with the message. */
export class Bug extends Error {
  override readonly name = 'Bug'
}

/**
 * @param invariant describes the invariant. Use a constant string on hot paths, because the argument
 *   is evaluated even if the assertion passes.
 * @throws {Bug} if the condition is false
 */
export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new Bug(`assertion failed: ${invariant}`)
}

/**
 * For the default branch of an exhaustive switch, so that the compiler reports a missing case.
 * @throws {Bug} always
 */
export function assertNever(value: never, what = 'kind'): never {
  throw new Bug(`unexpected ${what}: ${JSON.stringify(value)}`)
}

/**
 * Returns the element at an index.
 * @throws {Bug} if there is no such element
 */
export function at<T>(list: ArrayLike<T>, index: number): T {
  const value = list[index]
  if (value === undefined)
    throw new Bug(`index ${index} is out of bounds for length ${list.length}`)
  return value
}

/**
 * Returns the value, narrowed to its non-null type.
 * @throws {Bug} if the value is null or undefined
 */
export function assertDefined<T>(value: T | undefined | null, description: string): T {
  if (value === undefined || value === null) throw new Bug(`missing: ${description}`)
  return value
}
