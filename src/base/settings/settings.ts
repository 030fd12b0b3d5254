/**
 * Declarative settings. Each is declared once with its unit, default, bounds and description. The
 * type, validation, flag, `--help` text, environment variable and reference page all derive from
 * that declaration.
 *
 * The declaration types are public, so their field names are frozen.
 */
import { describeValue } from '../text/describe-value.ts'
import { findClosestName } from '../text/closest-name.ts'
import { describeRenaming, FORMER_SETTINGS } from './former-settings.ts'
import { command } from '../text/message.ts'
import { convertDuration, hintAtTimeUnits } from '../text/quantity.ts'

interface SettingBase {
  /**
   * What the setting is for, and what a higher or lower value costs; shown by `--help` and in the
   * reference.
   */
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
  /** If set, all agents of a cluster should have the same value. The doctor compares them. */
  readonly uniform?: boolean
}

export interface NumberSetting extends SettingBase {
  readonly kind: 'number'
  readonly unit: string
  readonly default: number
  readonly min: number
  readonly max: number
  /** If set, non-integer values are allowed. */
  readonly fraction?: boolean
  /** Validates a value that is within the bounds. */
  readonly problem?: (value: number) => string | undefined
}

export interface TextSetting extends SettingBase {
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

export interface ChoiceSetting<C extends string = string> extends SettingBase {
  readonly kind: 'choice'
  readonly default: C
  readonly choices: readonly C[]
}

export interface FlagSetting extends SettingBase {
  readonly kind: 'flag'
  readonly default: boolean
}

/** A list of strings, comma-separated on the command line and in the environment. */
export interface ListSetting extends SettingBase {
  readonly kind: 'list'
  readonly default: readonly string[]
  readonly shape: string
  /**
   * Splits a list whose values may contain commas, or refuses it as ambiguous. It must always split
   * at a line break.
   */
  readonly between?: (list: string) => readonly string[] | { readonly problem: string }
  /**
   * Converts a value that is given as a mapping, as in a configuration file, to its string form.
   */
  readonly fromMapping?: (mapping: RawSettings) => string | { readonly problem: string }
  readonly problem?: (value: string) => string | undefined
}

/** The declaration of one setting: its kind, default, bounds and description. */
export type Setting = NumberSetting | TextSetting | ChoiceSetting | FlagSetting | ListSetting
/** A table of setting declarations, by key. */
export type SettingDeclarations = Readonly<Record<string, Setting>>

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
export type SettingValues<D extends SettingDeclarations> = {
  readonly [K in keyof D]: ValueOf<D[K]>
}

type RawSettings = Readonly<Record<string, unknown>>

/** A validation error for one setting. */
export interface SettingProblem {
  /** The name under which the value was given. */
  readonly setting: string
  /** The error message: one sentence that includes the valid range or the closest known name. */
  readonly says: string
}

export interface ResolvedSettings<D extends SettingDeclarations> {
  readonly values: SettingValues<D>
  readonly problems: readonly SettingProblem[]
}

/**
 * Validates the given values and adds the defaults of the others. Returns all problems at once;
 * use `values` only if there are none.
 */
export function resolveSettings<D extends SettingDeclarations>(
  declarations: D,
  input: Readonly<Record<string, unknown>>,
): ResolvedSettings<D>
export function resolveSettings(
  declarations: SettingDeclarations,
  input: Readonly<Record<string, unknown>>,
): { readonly values: unknown; readonly problems: readonly SettingProblem[] } {
  const problems = Object.keys(input)
    .filter((name) => !Object.hasOwn(declarations, name))
    .map((name) => unknownSettingProblem(declarations, name))
  const values: Record<string, unknown> = {}
  for (const [key, setting] of Object.entries(declarations)) {
    values[key] = setting.default
    if (input[key] === undefined) continue
    const { value, problem } = parseValue(setting, input[key])
    if (problem === undefined) values[key] = value
    else problems.push({ setting: key, says: `${key}: ${problem}` })
  }
  return { values, problems }
}

/** Like `resolveSettings`, but returns only the values that were given, without defaults. */
export function resolveOverrides(
  declarations: SettingDeclarations,
  input: RawSettings,
): { readonly values: RawSettings; readonly problems: readonly SettingProblem[] } {
  const { values, problems } = resolveSettings(declarations, input)
  const chosen = Object.entries(values).filter(([key]) => input[key] !== undefined)
  return { values: Object.fromEntries(chosen), problems }
}

/**
 * Returns the defaults with the given overrides applied.
 * @throws {RangeError} listing every invalid override
 */
export function withDefaults<D extends SettingDeclarations>(
  declarations: D,
  input?: Partial<SettingValues<D>>,
): SettingValues<D> {
  const { values, problems } = resolveSettings(declarations, input ?? {})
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

/** The environment variable of a setting. */
export function getEnvironmentVariable(
  name: string,
  { variable }: Pick<Setting, 'variable'>,
): string {
  return variable ?? environmentName(name)
}

/** Describes the valid values, such as `100 to 60000 ms` or `one of lan, calm, wan`. */
export function describeValidRange(setting: Setting): string {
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

interface ParsedValue {
  readonly value: unknown
  readonly problem?: string
}

function parseValue(setting: Setting, input: unknown): ParsedValue {
  switch (setting.kind) {
    case 'number':
      return parseNumber(setting, input)
    case 'text':
      return parseText(setting, input)
    case 'choice': {
      const value = setting.choices.find((choice) => choice === input)
      return value === undefined ? rejectValue(setting, input) : { value }
    }
    case 'flag': {
      if (input === true || input === 'true' || input === '1') return { value: true }
      return input === false || input === 'false' || input === '0'
        ? { value: false }
        : rejectValue(setting, input)
    }
    case 'list':
      return parseList(setting, input)
  }
}

function parseNumber(setting: NumberSetting, input: unknown): ParsedValue {
  const isText = typeof input === 'string' && input.trim() !== ''
  const value = isText ? (convertDuration(input, setting.unit) ?? Number(input)) : input
  if (typeof value !== 'number' || !Number.isFinite(value))
    return rejectValue(setting, input, hintAtTimeUnits(input, setting.unit))
  if (setting.fraction !== true && !Number.isInteger(value))
    return rejectValue(setting, input, ', as an integer')
  if (value < setting.min || value > setting.max) return rejectValue(setting, input)
  const problem = setting.problem?.(value)
  return problem === undefined ? { value } : { value: setting.default, problem }
}

function parseText(setting: TextSetting, input: unknown): ParsedValue {
  const value = typeof input === 'number' ? String(input) : input
  if (typeof value !== 'string') return rejectValue(setting, input)
  const problem = setting.problem?.(value)
  return problem === undefined ? { value } : { value: setting.default, problem }
}

function parseList(setting: ListSetting, input: unknown): ParsedValue {
  const items = typeof input === 'string' ? splitList(input, setting.between) : [input].flat()
  if ('problem' in items) return { value: setting.default, problem: items.problem }
  const values: string[] = []
  for (const item of items) {
    const value = typeof item === 'string' ? item : convertMapping(setting, item)
    if (value === undefined) return rejectValue(setting, input)
    if (typeof value !== 'string') return { value: setting.default, problem: value.problem }
    const problem = setting.problem?.(value)
    if (problem !== undefined) return { value: setting.default, problem }
    values.push(value)
  }
  return { value: values }
}

/** @returns undefined if the item is not a mapping, or the setting takes none */
function convertMapping({ fromMapping }: ListSetting, item: unknown) {
  const isMapping = typeof item === 'object' && item !== null && !Array.isArray(item)
  return isMapping ? fromMapping?.({ ...item }) : undefined
}

/** Splits a list such as `a, b` into trimmed, non-empty items. */
function splitList(list: string, between: ListSetting['between']) {
  const parts = between?.(list) ?? list.split(',')
  return 'problem' in parts ? parts : parts.map((part) => part.trim()).filter((part) => part !== '')
}

function rejectValue(setting: Setting, input: unknown, suffix = ''): ParsedValue {
  const what = input === null ? 'has no value' : `${quoteValue(input)} is not valid`
  const problem = `${what}; expected ${describeValidRange(setting)}${suffix}`
  return { value: setting.default, problem }
}

/**
 * Formats an arbitrary value for an error message. JSON alone cannot represent NaN, bigints or
 * cyclic objects.
 */
function quoteValue(input: unknown): string {
  if (typeof input === 'number') return String(input)
  if (typeof input === 'function' || typeof input === 'symbol') return describeValue(input)
  try {
    return JSON.stringify(input)
  } catch {
    return describeValue(input)
  }
}

/** What takes the place of settings of Serf and Consul. */
const FOREIGN_SETTINGS: ReadonlyMap<string, string> = new Map([
  ['tags', `give a running agent tags with ${command('tag set KEY=VALUE').text}`],
  ['datacenter', 'its name here is dc'],
])

function unknownSettingProblem(declarations: SettingDeclarations, key: string): SettingProblem {
  const suggestion = suggestName(declarations, key)
  const present = FORMER_SETTINGS.get(key)
  if (present === null || (present !== undefined && present === suggestion))
    return { setting: key, says: `${key}: ${describeRenaming(present)}` }
  const foreign = 'dc' in declarations ? FOREIGN_SETTINGS.get(key) : undefined
  if (foreign !== undefined) return { setting: key, says: `${key}: unknown setting; ${foreign}` }
  const hint = suggestion === undefined ? '' : `, did you mean ${suggestion}?`
  return { setting: key, says: `${key}: unknown setting${hint}` }
}

/** The setting that a mistyped or former name probably means. */
export function suggestName(
  declarations: SettingDeclarations,
  mistyped: string,
): string | undefined {
  const names = Object.keys(declarations)
  const present = FORMER_SETTINGS.get(mistyped)
  if (present && names.includes(present)) return present
  // People often type only the last word of a name, such as `fanout` for `gossipFanout`.
  const ending = `${mistyped.charAt(0).toUpperCase()}${mistyped.slice(1)}`.replaceAll('-', '')
  const byEnding = names.filter((name) => name.endsWith(ending))
  return findClosestName(mistyped, names) ?? (byEnding.length === 1 ? byEnding[0] : undefined)
}
