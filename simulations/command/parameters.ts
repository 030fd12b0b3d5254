/** The options, settings and fields of an experiment, as its outputs name them and print their values. */
import { parseQuantity } from '../../src/base/quantity.js'
import type { SettingDeclarations } from '../../src/base/settings.js'
import { gossipSettings } from '../../src/gossip/settings.js'
import { namedScenarios } from '../scenarios/built-in/catalogue.js'
import { linkOptions } from '../scenarios/built-in/link-options.js'
import { findUnit, formatQuantity } from '../engine/units.js'
import { findFieldUnit } from './file-fields.js'

/** An option has the same unit in every scenario that has it. */
const DECLARATIONS: SettingDeclarations = {
  ...gossipSettings,
  ...linkOptions,
  ...Object.fromEntries(namedScenarios.flatMap(({ options }) => Object.entries(options))),
}

const LABELS: Readonly<Record<string, string>> = {
  gossipFanout: 'fan-out',
  gossipPeriod: 'gossip interval',
  delay: 'link delay',
}

export function getParameterLabel(name: string): string {
  return LABELS[name] ?? name
}

export function getParameterUnit(name: string): string {
  return findUnit(DECLARATIONS, name) || findFieldUnit(name)
}

/** Converts a value with a unit to a bare number, as data files and JSON hold it. */
export function toBareValue(name: string, text: string): string {
  return String(parseQuantity(text, getParameterUnit(name)) ?? text)
}

/** Adds its unit to the bare value of a time or a percentage. */
export function formatParameterValue(name: string, value: string): string {
  const unit = getParameterUnit(name)
  return unit === 'ms' || unit === '%' ? formatQuantity(Number(value), unit) : value
}

/** For example `500 nodes` or `loss 20 %`. */
export function formatParameter(name: string, value: string): string {
  if (name === 'nodes') return `${value} nodes`
  return `${getParameterLabel(name)} ${formatParameterValue(name, value)}`
}
