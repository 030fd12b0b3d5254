/**
 * Declarative settings. Each is declared once with its unit, default, bounds and description. The
 * type, validation, flag, `--help` text, environment variable and reference page all derive from
 * that declaration.
 */
import { described } from './described.js'
import { nearest } from './nearest.js'

interface Described {
  /**
   * The documented name, if it differs from the key. The key then remains as a deprecated alias,
   * and as the name under which code, recordings and JSON output hold the value.
   */
  readonly name?: string
  /** What the setting is for, and what a higher or lower value costs; shown by `--help` and in the reference. */
  readonly why: string
  /** If set, the setting is listed in the reference but not in `--help`. */
  readonly rare?: boolean
  /**
   * Overrides the environment variable name, for cases in which other software already uses the
   * default name.
   */
  readonly variable?: string
  /**
   * If set, the value is specific to one agent and cannot be shared by several agents on a host.
   */
  readonly single?: boolean
}

export interface NumberSetting extends Described {
  readonly kind: 'number'
  readonly unit: string
  readonly default: number
  readonly min: number
  readonly max: number
  /** If set, non-integer values are allowed. */
  readonly fraction?: boolean
}

export interface TextSetting extends Described {
  readonly kind: 'text'
  readonly default: string
  /** The placeholder shown by `--help`, such as HOST:PORT, FILE or NAME. */
  readonly shape: string
  /** If set, the value is a file system path, in which `~` means the home directory. */
  readonly path?: boolean
  /**
   * Validates a value. Returns a description of the problem, or undefined if the value is valid.
   */
  readonly problem?: (value: string) => string | undefined
}

export interface ChoiceSetting<C extends string = string> extends Described {
  readonly kind: 'choice'
  readonly default: C
  readonly choices: readonly C[]
}

export interface FlagSetting extends Described {
  readonly kind: 'flag'
  readonly default: boolean
}

/** A list of strings, comma-separated on the command line and in the environment. */
export interface ListSetting extends Described {
  readonly kind: 'list'
  readonly default: readonly string[]
  readonly shape: string
  /**
   * The separator to use instead of a comma, for values that may contain commas. A line break
   * always separates values.
   */
  readonly between?: RegExp
  readonly problem?: (value: string) => string | undefined
}

/** The declaration of one setting: its kind, default, bounds and description. */
export type Setting = NumberSetting | TextSetting | ChoiceSetting | FlagSetting | ListSetting
/** A table of setting declarations, by key. */
export type Declarations = Readonly<Record<string, Setting>>

type ValueOf<S extends Setting> = S extends NumberSetting
  ? number
  : S extends FlagSetting
    ? boolean
    : S extends ListSetting
      ? readonly string[]
      : S extends ChoiceSetting<infer C>
        ? C
        : string

/** The value types for a table of setting declarations. */
export type Values<D extends Declarations> = { readonly [K in keyof D]: ValueOf<D[K]> }

/** The documented name of the setting with key `K`. */
export type DocumentedName<K, S> = S extends { readonly name: infer N extends string } ? N : K

/** A subset of a table's values, each under its key or its documented name. */
export type GivenValues<D extends Declarations> = Partial<Values<D>> & {
  readonly [K in keyof D & string as DocumentedName<K, D[K]>]?: ValueOf<D[K]>
}

type Given = Readonly<Record<string, unknown>>

/** A validation error for one setting. */
export interface Problem {
  /** The name under which the value was given. */
  readonly setting: string
  /** The error message: one sentence that includes the valid range or the closest known name. */
  readonly says: string
}

export interface SettledValues<D extends Declarations> {
  readonly values: Values<D>
  readonly problems: readonly Problem[]
}

/**
 * Validates the given values and adds the defaults of the others. A value may be given under its
 * key or its documented name. Returns all problems at once; use `values` only if there are none.
 */
export function settle<D extends Declarations>(
  declarations: D,
  given: Readonly<Record<string, unknown>>,
): SettledValues<D>
export function settle(
  declarations: Declarations,
  given: Readonly<Record<string, unknown>>,
): { readonly values: unknown; readonly problems: readonly Problem[] } {
  const problems = Object.keys(given)
    .filter((name) => findKey(declarations, name) === undefined)
    .map((name) => unknownSetting(declarations, name))
  const values: Record<string, unknown> = {}
  for (const [key, setting] of Object.entries(declarations)) {
    values[key] = setting.default
    let validName: string | undefined
    for (const name of acceptedNames(key, setting)) {
      if (given[name] === undefined) continue
      const read = readValue(setting, given[name])
      const conflicts =
        validName !== undefined && JSON.stringify(read.value) !== JSON.stringify(values[key])
      const problem = read.problem ?? (conflicts ? conflictWith(validName ?? key) : undefined)
      if (problem === undefined) [values[key], validName] = [read.value, name]
      else problems.push({ setting: name, says: `${name}: ${problem}` })
    }
  }
  return { values, problems }
}

function conflictWith(documented: string): string {
  return `is a deprecated alias of ${documented}, which is set to a different value; remove one`
}

/** The name that help, messages and the manual use for a setting. */
export function documentedName(key: string, { name }: Setting): string {
  return name ?? key
}

/** The documented name of a setting, followed by its deprecated alias if it has one. */
export function acceptedNames(key: string, { name }: Setting): readonly string[] {
  return name === undefined ? [key] : [name, key]
}

/** The documented names of all settings in a table. */
export function documentedNames(declarations: Declarations): string[] {
  return Object.entries(declarations).map(([key, setting]) => documentedName(key, setting))
}

/** The key of the setting that has `name` as its key or documented name. */
export function findKey(declarations: Declarations, name: string): string | undefined {
  if (Object.hasOwn(declarations, name)) return name
  return Object.keys(declarations).find((key) => declarations[key]?.name === name)
}

/**
 * Replaces documented names by keys and drops undefined values, so that sources of settings can be
 * merged. Validate each source with `settle` first: this function does not detect conflicts.
 */
export function indexByKey(declarations: Declarations, given: Given): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(given)
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => [findKey(declarations, name) ?? name, value]),
  )
}

/** Like `settle`, but returns only the values that were given, without defaults. */
export function settleGiven(
  declarations: Declarations,
  given: Given,
): { readonly values: Given; readonly problems: readonly Problem[] } {
  const { values, problems } = settle(declarations, given)
  const keyed = indexByKey(declarations, given)
  const chosen = Object.entries(values).filter(([key]) => Object.hasOwn(keyed, key))
  return { values: Object.fromEntries(chosen), problems }
}

/**
 * Returns the defaults with the given overrides applied.
 * @throws {RangeError} listing every invalid override
 */
export function withDefaults<D extends Declarations>(
  declarations: D,
  given?: GivenValues<D> | Partial<Values<D>>,
): Values<D> {
  const { values, problems } = settle(declarations, given ?? {})
  if (problems.length > 0) throw new RangeError(problems.map((p) => p.says).join('; '))
  return values
}

/** Converts a key to its flag: `probePeriod` becomes `--probe-period`. */
export function flagName(key: string): string {
  return `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
}

/** Converts a key to its environment variable: `probePeriod` becomes `MURMUR_PROBE_PERIOD`. */
export function environmentName(key: string): string {
  return `MURMUR_${key.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`
}

/** The environment variable of a setting. @param name one of its `acceptedNames` */
export function variableOf(name: string, { variable }: Pick<Setting, 'variable'>): string {
  return variable ?? environmentName(name)
}

/** Describes the valid values, such as `100 to 60000 ms` or `one of lan, calm, wan`. */
export function validRange(setting: Setting): string {
  switch (setting.kind) {
    case 'number':
      return `${setting.min} to ${setting.max}${setting.unit === '' ? '' : ` ${setting.unit}`}`
    case 'text':
      return setting.shape
    case 'choice':
      return `one of ${setting.choices.join(', ')}`
    case 'flag':
      return 'true or false'
    case 'list':
      return `${setting.shape},...`
  }
}

interface Read {
  readonly value: unknown
  readonly problem?: string
}

function readValue(setting: Setting, given: unknown): Read {
  switch (setting.kind) {
    case 'number':
      return readNumber(setting, given)
    case 'text':
      return readText(setting, given)
    case 'choice': {
      const value = setting.choices.find((choice) => choice === given)
      return value === undefined ? refuse(setting, given) : { value }
    }
    case 'flag': {
      if (given === true || given === 'true' || given === '1') return { value: true }
      return given === false || given === 'false' || given === '0'
        ? { value: false }
        : refuse(setting, given)
    }
    case 'list':
      return readList(setting, given)
  }
}

function readNumber(setting: NumberSetting, given: unknown): Read {
  const value = typeof given === 'string' && given.trim() !== '' ? Number(given) : given
  if (typeof value !== 'number' || !Number.isFinite(value)) return refuse(setting, given)
  if (setting.fraction !== true && !Number.isInteger(value))
    return refuse(setting, given, ', as an integer')
  return value < setting.min || value > setting.max ? refuse(setting, given) : { value }
}

function readText(setting: TextSetting, given: unknown): Read {
  const value = typeof given === 'number' ? String(given) : given
  if (typeof value !== 'string') return refuse(setting, given)
  const problem = setting.problem?.(value)
  return problem === undefined ? { value } : { value: setting.default, problem }
}

function readList(setting: ListSetting, given: unknown): Read {
  const parts = typeof given === 'string' ? textsIn(given, setting.between) : given
  if (!isTextList(parts)) return refuse(setting, given)
  for (const part of parts) {
    const problem = setting.problem?.(part)
    if (problem !== undefined) return { value: setting.default, problem }
  }
  return { value: parts }
}

/** Splits a list such as `a, b` into trimmed, non-empty items. */
function textsIn(list: string, between: RegExp | string = ','): string[] {
  const parts = list.split(between).map((part) => part.trim())
  return parts.filter((part) => part !== '')
}

function refuse(setting: Setting, given: unknown, more = ''): Read {
  const what = given === null ? 'has no value' : `${quoted(given)} is not valid`
  const problem = `${what}; expected ${validRange(setting)}${more}`
  return { value: setting.default, problem }
}

/**
 * Formats an arbitrary value for an error message. JSON alone cannot represent NaN, bigints or
 * cyclic objects.
 */
function quoted(given: unknown): string {
  if (typeof given === 'number') return String(given)
  if (typeof given === 'function' || typeof given === 'symbol') return described(given)
  try {
    return JSON.stringify(given)
  } catch {
    return described(given)
  }
}

function unknownSetting(declarations: Declarations, key: string): Problem {
  const near = suggestName(declarations, key)
  const hint = near === undefined ? '' : `, did you mean ${near}?`
  return { setting: key, says: `${key}: unknown setting${hint}` }
}

/** The documented name of the setting that a mistyped name or alias probably means. */
export function suggestName(declarations: Declarations, mistyped: string): string | undefined {
  const near = nearest(mistyped, [...documentedNames(declarations), ...Object.keys(declarations)])
  return near === undefined ? undefined : (declarations[near]?.name ?? near)
}

function isTextList(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((part) => typeof part === 'string')
}
