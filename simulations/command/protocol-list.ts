/** Parses and formats the value of `--compare` and `--protocols`. */
import { usageError } from '../../src/cli/failure.ts'
import { findVariant, type ProtocolVariant } from '../protocols/configurations.ts'
import { findBuiltInProtocol } from '../protocols/catalogue.ts'

/** A protocol with one value for each of its given settings. */
export interface ComparedProtocol {
  readonly name: string
  readonly settings: Readonly<Record<string, string>>
  /** The first setting that was given a list of values. */
  readonly swept?: string
}

/** A protocol as it was written, with all values of each setting. */
interface ListedProtocol {
  readonly name: string
  readonly settings: Map<string, string[]>
}

/** More combinations for one protocol are probably a typing mistake. */
const MAX_COMBINATIONS = 1000

export function isModulePath(name: string): boolean {
  return /\.m?[jt]s$/.test(name)
}

/**
 * Parses `swim:suspicionMult=2,4,probeInterval=500,lifeguard`. A setting belongs to the protocol
 * that precedes it, and lists of values yield one entry for each combination.
 *
 * @param flag for error messages
 */
export function parseComparedProtocols(text: string, flag: string): ComparedProtocol[] {
  const protocols: ListedProtocol[] = []
  let values: string[] | undefined
  for (const part of text.split(',').filter((each) => each !== '')) {
    if (values !== undefined && isFurtherValue(part, values)) {
      values.push(part)
      continue
    }
    values = undefined
    const [, name, setting] = /^(?:([^:=]+)(?::|$))?(.*)$/.exec(part) ?? []
    if (name !== undefined) protocols.push({ name, settings: new Map() })
    if (setting === undefined || setting === '') continue
    const [, key = setting, value] = /^([^=]+)=(.*)$/.exec(setting) ?? []
    const last = protocols.at(-1)
    if (last === undefined || value === undefined)
      throw usageError(`${flag} ${part}: expected NAME:KEY=VALUE, such as swim:suspicionMult=4.`)
    values = [value]
    last.settings.set(key, values)
  }
  return protocols.flatMap((protocol) => expandLists(protocol, flag))
}

/** Returns the value of `--protocols` that selects a variant. */
export function formatProtocolArgument({ name, file }: ProtocolVariant): string {
  const [shortName = name, ...settings] = name.split(':')
  return [file ?? shortName, ...settings].join(':')
}

/** A word after a number is a misspelt protocol rather than a value, and is reported as such. */
function isFurtherValue(part: string, [first = '']: readonly string[]): boolean {
  const isProtocol = (findVariant(part) ?? findBuiltInProtocol(part)) !== undefined
  if (isProtocol || part === 'all' || isModulePath(part) || /[:=]/.test(part)) return false
  const isNumeric = (text: string): boolean => /^[\d.+-]/.test(text)
  return isNumeric(part) || !isNumeric(first)
}

function expandLists({ name, settings }: ListedProtocol, flag: string): ComparedProtocol[] {
  const count = [...settings.values()].reduce((product, { length }) => product * length, 1)
  if (count > MAX_COMBINATIONS)
    throw usageError(
      `${flag} ${name}: ${count} combinations of values exceed the limit of ${MAX_COMBINATIONS}.`,
    )
  let combinations: Record<string, string>[] = [{}]
  for (const [key, values] of settings)
    combinations = combinations.flatMap((combination) =>
      [...new Set(values)].map((value) => ({ ...combination, [key]: value })),
    )
  const [swept] = [...settings].find(([, values]) => values.length > 1) ?? []
  return combinations.map((each) => ({ name, settings: each, ...(swept && { swept }) }))
}
