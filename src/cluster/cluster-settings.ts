/**
 * Cluster-wide settings. They are stored in the ring record, so they are the same on all nodes and
 * change at one epoch. The record holds only values that differ from the defaults, plus custom
 * settings defined by users, such as an application's schema version.
 */
import { command } from '../base/message.js'
import { settle, type Declarations, type Values } from '../base/settings.js'
import type { ConfigEntry } from './record/record.js'

export const clusterSettings = {
  autoReplace: {
    kind: 'flag',
    default: false,
    why:
      'Permanently removes a node that has been down for autoReplaceAfter, and streams its ' +
      `ranges to other nodes. A node stopped by ${command('leave').text} or Ctrl-C is not removed.`,
  },
  autoReplaceAfter: {
    kind: 'number',
    unit: 's',
    default: 3600,
    min: 300,
    max: 604800,
    why:
      'How long a majority of ring voters must see a node as down before autoReplace removes ' +
      'it. Make it longer than any planned maintenance.',
  },
  autoRebalance: {
    kind: 'flag',
    default: true,
    why: 'Rebalances the ring, one pass at a time, after nodes have left.',
  },
  rebalanceAbove: {
    kind: 'number',
    unit: 'of the mean',
    default: 1.1,
    min: 1.01,
    max: 10,
    fraction: true,
    why:
      "A pass starts if the fullest node owns more than this multiple of its rack's mean. A " +
      'pass aims for 1.05, so lower values act as 1.05.',
  },
  rebalanceGain: {
    kind: 'number',
    unit: 'of the mean',
    default: 0.05,
    min: 0,
    max: 10,
    fraction: true,
    why:
      "A pass runs only if it lowers the fullest node's ownership by at least this fraction of " +
      'the mean.',
  },
  rebalancePause: {
    kind: 'number',
    unit: 's',
    default: 600,
    min: 1,
    max: 604800,
    why: 'How long the ring must be unchanged before a pass starts.',
  },
} as const satisfies Declarations

export type ClusterSettings = Values<typeof clusterSettings>

/** Keyed by the list of entries, which several records may share. */
const read = new WeakMap<readonly ConfigEntry[], ClusterSettings>()

/**
 * Returns the settings in a record's entries, with defaults for the rest. Unknown and invalid
 * entries are ignored.
 */
export function settingsIn(entries: readonly ConfigEntry[]): ClusterSettings {
  const held = read.get(entries)
  if (held !== undefined) return held
  const given = entries.filter(({ name, value }) => problemOf(name, value) === undefined)
  const { values } = settle(
    clusterSettings,
    Object.fromEntries(given.map(({ name, value }) => [name, value])),
  )
  read.set(entries, values)
  return values
}

/**
 * Returns an error message if the value is invalid for the setting.
 * @param value '' restores the default
 */
export function problemOf(name: string, value: string): string | undefined {
  const given = value === '' ? undefined : value
  return settle(clusterSettings, { [name]: given }).problems[0]?.says
}

/** Returns the canonical form of a value, so that `1.10` and `1.1` produce the same record. */
export function canonicalValue(name: string, value: string): string {
  const given = value === '' ? undefined : value
  const { values } = settle<Declarations>(clusterSettings, { [name]: given })
  return String(values[name])
}

// ---- Custom settings ----

/** No built-in setting starts with this prefix. */
const OWN = 'app.'

/** Custom settings by name, including the `app.` prefix. */
export type OwnSettings = Readonly<Record<string, string>>

export function isOwn(name: string): boolean {
  return name.startsWith(OWN)
}

export function ownPart(name: string): string {
  return name.slice(OWN.length)
}

export function ownSettingsIn(entries: readonly ConfigEntry[]): OwnSettings {
  const own = entries.filter(({ name }) => isOwn(name))
  return Object.fromEntries(own.map(({ name, value }) => [name, value]))
}

/**
 * Returns the sorted names of the custom settings that were set, changed or unset between two
 * records.
 */
export function ownChanges(
  before: readonly ConfigEntry[],
  after: readonly ConfigEntry[],
): readonly string[] {
  const [old, next] = [ownSettingsIn(before), ownSettingsIn(after)]
  const names = new Set([...Object.keys(old), ...Object.keys(next)])
  return [...names].filter((name) => old[name] !== next[name]).sort()
}
