/**
 * Finds gossip settings that are valid one by one but contradict each other. They cause warnings
 * and never errors, because released versions accept them.
 */
import { documentedName } from '../base/settings.js'
import { suspicionTimeout } from './detector/suspicions.js'
import { gossipSettings, type GossipSettings } from './settings.js'

type SettingKey = keyof GossipSettings

export interface SettingConflict {
  /** The documented names of the settings involved. */
  readonly settings: readonly string[]
  /** A clause that starts with the name of a setting. */
  readonly description: string
}

/** In each pair, the first setting should not exceed the second. */
const ORDERED_PAIRS = [
  ['ackFloor', 'ackCap'],
  ['ackFloor', 'ackPrior'],
  ['ackPrior', 'ackCap'],
  ['factInline', 'datagram'],
] as const

export function findSettingConflicts(settings: GossipSettings): SettingConflict[] {
  const describe = (key: SettingKey): string => `${getName(key)} (${settings[key]})`
  const conflicts: SettingConflict[] = []
  const add = (keys: readonly SettingKey[], description: string): void => {
    conflicts.push({ settings: keys.map(getName), description })
  }

  for (const [lower, upper] of ORDERED_PAIRS)
    if (settings[lower] > settings[upper])
      add([lower, upper], `${describe(lower)} is above ${describe(upper)}`)

  const shortestSuspicion = suspicionTimeout(settings, 2, 1)
  const limit =
    `the ${Math.round(shortestSuspicion)} ms of silence that ` +
    `${describe('phiThreshold')} and ${describe('suspicionFactor')} tolerate`
  if (2 * settings.checkGap > shortestSuspicion)
    add(
      ['checkGap', 'phiThreshold', 'suspicionFactor'],
      `${describe('checkGap')} makes the two final pings take longer than ${limit}`,
    )
  if (settings.gossipPeriod > shortestSuspicion)
    add(
      ['gossipPeriod', 'phiThreshold', 'suspicionFactor'],
      `${describe('gossipPeriod')} can delay a refutation for longer than ${limit}`,
    )
  return conflicts
}

function getName(key: SettingKey): string {
  return documentedName(key, gossipSettings[key])
}
