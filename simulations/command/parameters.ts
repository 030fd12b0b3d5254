/** The options, settings and fields of an experiment, as its outputs name them and print their values. */
import { parseQuantity } from '../../src/base/text/quantity.ts'
import type { SettingDeclarations } from '../../src/base/settings/settings.ts'
import type { ProtocolVariant } from '../protocols/configurations.ts'
import { namedScenarios } from '../scenarios/built-in/catalogue.ts'
import { commonOptions } from '../scenarios/built-in/common-options.ts'
import { findUnit, formatQuantity, isQuantityUnit } from '../engine/units.ts'
import { findFieldUnit, isFieldPath } from './file-fields.ts'
import { simulatedSettings } from './setting-overrides.ts'

/** An option has the same unit in every scenario that has it. */
const DECLARATIONS: SettingDeclarations = {
  ...simulatedSettings,
  ...commonOptions,
  ...Object.fromEntries(namedScenarios.flatMap(({ options }) => Object.entries(options))),
}

const LABELS: Readonly<Record<string, string>> = {
  gossipFanout: 'fan-out',
  gossipPeriod: 'gossip interval',
  delay: 'link delay',
  'nodes.count': 'nodes',
}

/** Keeps a parameter of a protocol apart from the options and settings, such as `fanout`. */
export const PROTOCOL_PREFIX = 'protocol.'

/** Returns a protocol's value of each parameter that one of the compared protocols is given. */
export function listProtocolParameters(
  { given = {}, implementation, inherits = {} }: ProtocolVariant,
  compared: readonly ProtocolVariant[],
): Record<string, string> {
  const keys = new Set(compared.flatMap((each) => Object.keys(each.given ?? {})))
  const entries = [...keys].flatMap((key) => {
    // A value that follows a gossip setting is in that setting's column.
    const own = Object.values(inherits).includes(key) ? undefined : implementation?.settings[key]
    const value = typeof own === 'number' || typeof own === 'string' ? own : given[key]
    return value === undefined ? [] : [[PROTOCOL_PREFIX + key, String(value)] as const]
  })
  return Object.fromEntries(entries)
}

export function getParameterLabel(name: string): string {
  if (name.startsWith(PROTOCOL_PREFIX)) return name.slice(PROTOCOL_PREFIX.length)
  return LABELS[name] ?? (isFieldPath(name) ? describeField(name) : name)
}

/** What an item of each list of a scenario file is called. */
const ITEM_NAMES: Readonly<Record<string, string>> = {
  steps: 'step',
  links: 'link',
  nodes: 'node',
}

/** Turns `steps.0.fault.span` into `1st step span`, and `recoveryPhase` into `recovery phase`. */
function describeField(path: string): string {
  const [list = '', index = '', ...rest] = path.split('.')
  if (list === 'groups') return `nodes in the group ${index}`
  const item = ITEM_NAMES[list]
  const toWords = (names: readonly string[]): string =>
    names.join(' ').replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
  if (item === undefined || !/^\d+$/.test(index)) return toWords(path.split('.'))
  const ordinal = formatOrdinal(Number(index) + 1)
  if (rest.join('.') === 'fault.nodes') return `nodes hit by the ${ordinal} fault`
  const names = rest
    .filter((name) => ![item, 'fault', 'of'].includes(name))
    .map((name) => (name === 'at' ? 'time' : name))
  return `${ordinal} ${toWords([item, ...names])}`
}

function formatOrdinal(number: number): string {
  const isTeen = Math.floor(number / 10) % 10 === 1
  return `${number}${isTeen ? 'th' : (['th', 'st', 'nd', 'rd'][number % 10] ?? 'th')}`
}

export function getParameterUnit(name: string): string {
  return findUnit(DECLARATIONS, name) || findFieldUnit(name)
}

/**
 * Converts a value with a unit to a bare number, as data files and JSON hold it. A share of nodes
 * keeps its sign, which tells it from a count.
 */
export function toBareValue(name: string, text: string): string {
  return String(parseQuantity(text, getParameterUnit(name)) ?? text)
}

/** Adds its unit to the bare value of a time, a share or a data rate. */
export function formatParameterValue(name: string, value: string): string {
  const unit = getParameterUnit(name)
  return isQuantityUnit(unit) && Number.isFinite(Number(value))
    ? formatQuantity(Number(value), unit)
    : value.replace(/^([\d.]+) ?%$/, '$1 %')
}

/** For example `500 nodes` or `loss 20 %`. */
export function formatParameter(name: string, value: string): string {
  if (getParameterLabel(name) === 'nodes') return `${value} nodes`
  if (name.endsWith('.fault.nodes') || name.startsWith('groups.'))
    return `${formatParameterValue(name, value)} ${value.endsWith('%') ? 'of the ' : ''}${getParameterLabel(name)}`
  if (name === 'size' && value === '0') return 'instant streaming'
  return `${getParameterLabel(name)} ${formatParameterValue(name, value)}`
}
