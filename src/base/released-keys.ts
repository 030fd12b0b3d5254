/**
 * Translates settings that were renamed after a release. Code declares and reads a setting under its
 * documented name. The library's exports and JSON output still have its released key.
 */
import type { SettingDeclarations } from './settings.js'

/** The released key of each renamed setting of a table, by its documented name. */
type ReleasedKeys = Readonly<Record<string, string>>

/** `Values` with each documented name replaced by its released key. */
export type WithReleasedKeys<Values, Keys extends ReleasedKeys> = {
  readonly [Name in keyof Values as Name extends keyof Keys ? Keys[Name] : Name]: Values[Name]
}

/** Declarations by released key. That of a renamed setting has the documented name as `name`. */
type ReleasedDeclarations<D, Keys extends ReleasedKeys> = {
  readonly [Name in keyof D as Name extends keyof Keys ? Keys[Name] : Name]: Name extends keyof Keys
    ? D[Name] & { readonly name: Name }
    : D[Name]
}

/** Returns the released key for a documented name, and any other name unchanged. */
export function getReleasedKey(name: string, keys: ReleasedKeys): string {
  return (Object.hasOwn(keys, name) ? keys[name] : undefined) ?? name
}

/** Returns the documented name for a released key, and any other name unchanged. */
export function findDocumentedName(key: string, keys: ReleasedKeys): string {
  return Object.keys(keys).find((name) => keys[name] === key) ?? key
}

/** Returns a table that accepts each setting under both names, and yields it by released key. */
export function toReleasedDeclarations<D extends SettingDeclarations, Keys extends ReleasedKeys>(
  table: D,
  keys: Keys,
): ReleasedDeclarations<D, Keys>
export function toReleasedDeclarations(table: SettingDeclarations, keys: ReleasedKeys): object {
  return Object.fromEntries(
    Object.entries(table).map(([name, setting]) => {
      const key = getReleasedKey(name, keys)
      return [key, key === name ? setting : { name, ...setting }]
    }),
  )
}

/** Translates values for output. */
export function toReleasedKeys<Values extends object, Keys extends ReleasedKeys>(
  values: Values,
  keys: Keys,
): WithReleasedKeys<Values, Keys>
export function toReleasedKeys(values: object, keys: ReleasedKeys): object {
  return renameKeys(values, (name) => getReleasedKey(name, keys))
}

/** `Values` with each released key replaced by its documented name. */
type WithDocumentedNames<Values, Keys extends ReleasedKeys> = Omit<Values, Keys[keyof Keys]> & {
  readonly [Name in keyof Keys]: Values[Keys[Name] & keyof Values]
}

/** Translates values on input. */
export function toDocumentedNames<Values extends object, Keys extends ReleasedKeys>(
  values: Values,
  keys: Keys,
): WithDocumentedNames<Values, Keys>
export function toDocumentedNames(values: object, keys: ReleasedKeys): object {
  return renameKeys(values, (key) => findDocumentedName(key, keys))
}

function renameKeys(values: object, rename: (key: string) => string): object {
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [rename(key), value]))
}
