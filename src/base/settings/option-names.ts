/**
 * Rejects unknown options where a program calls the library. JavaScript has no type check, and a
 * mistyped option would silently leave the default in force.
 */
import { findClosestName } from '../text/closest-name.ts'

/**
 * Every option of `T`, so that the type check notices one that is missing. An `internal` option is
 * accepted, but never suggested.
 */
export type OptionNames<T> = Readonly<Record<keyof T, true | 'internal'>>

/**
 * Returns the unknown names among the own properties of `options` that are not undefined. What is
 * no object has none: `map` and event emitters pass an index or a name as a further argument.
 */
export function findUnknownOptions(options: unknown, known: readonly string[]): string[] {
  if (typeof options !== 'object' || options === null) return []
  return Object.keys(options).filter(
    (name) => !known.includes(name) && Reflect.get(options, name) !== undefined,
  )
}

/**
 * Call it first in a public function, before any effect.
 * @throws {TypeError} with the code `option.unknown`, the `option`, and the `nearest` one, if any
 */
export function checkOptions<T>(options: T | undefined, known: NoInfer<OptionNames<T>>): void {
  const names = Object.keys(known)
  const [option] = findUnknownOptions(options, names)
  if (option === undefined) return
  const offered = names.filter((name) => Reflect.get(known, name) === true)
  const nearest = findClosestName(option, offered)
  const hint =
    nearest === undefined ? `Known options: ${offered.join(', ')}.` : `Did you mean ${nearest}?`
  const error = new TypeError(`Unknown option ${option}. ${hint}`)
  throw Object.assign(error, { code: 'option.unknown', option, nearest })
}
