/**
 * The gossip settings as the library exports them, and as recordings and JSON output hold them.
 * There, many settings still have the key of earlier releases. This file translates between those
 * keys and the documented names, which the protocol uses (`protocol-settings.ts`).
 */
import {
  findDocumentedName,
  getReleasedKey,
  toReleasedDeclarations,
} from '../base/released-keys.js'
import { indexByKey, resolveOverrides, withDefaults } from '../base/settings.js'
import type { SettingOverrides, SettingProblem, SettingValues } from '../base/settings.js'
import { profiles, protocolSettings, retiredSettings } from './protocol-settings.js'
import type { Profile, ProtocolSettings } from './protocol-settings.js'

export type { Profile }

const acceptedSettings = { ...protocolSettings, ...retiredSettings }

/** The released key of each setting that was renamed, by its documented name. Frozen. */
const RELEASED_KEYS = {
  monitorPeriod: 'edgePeriod',
  monitoredPeers: 'edges',
  largeClusterSize: 'edgesThin',
  indirectProbes: 'relays',
  minProbeTimeout: 'ackFloor',
  initialProbeTimeout: 'ackPrior',
  maxProbeTimeout: 'ackCap',
  slowMemberTimeout: 'lagCap',
  indirectProbeTimeout: 'relayWait',
  phiMinStdDev: 'phiFloor',
  phiAcceptablePause: 'phiPause',
  suspicionMaxFactor: 'suspicionRange',
  maxHealthScore: 'healthMax',
  suspicionHealthFactor: 'suspicionStretch',
  isolationTimeout: 'isolationCap',
  verifyTimeout: 'checkGap',
  crashTimeout: 'crashWait',
  pauseThreshold: 'stall',
  retransmitFactor: 'retransmits',
  maxDatagramBytes: 'datagram',
  syncDelay: 'syncWait',
  reconnectRate: 'reconnectPace',
  viewDebounce: 'viewQuiet',
  failureDebounce: 'cutQuiet',
  leaveTimeout: 'leaveWait',
  minTombstoneAge: 'tombstoneFloor',
  maxMembers: 'membersMax',
  maxMetadataBytes: 'factQuota',
  inlineMetadataBytes: 'factInline',
  phiSuspicion: 'phiAccuses',
  implicitRefutation: 'lifeProof',
  tcpPing: 'streamPing',
} as const satisfies Partial<Record<keyof typeof acceptedSettings, string>>

/** The gossip settings, each with its unit, default, range and description. */
export const gossipSettings = toReleasedDeclarations(acceptedSettings, RELEASED_KEYS)

/** A value for every gossip setting. */
export type GossipSettings = SettingValues<typeof gossipSettings>

/**
 * Returns a profile's settings with the given overrides applied.
 * @throws {RangeError} listing every invalid override
 */
export function createGossipSettings(
  profile: Profile,
  overrides: SettingOverrides<typeof gossipSettings> = {},
): GossipSettings {
  const { values, problems } = resolveOverrides(gossipSettings, overrides)
  if (problems.length > 0) throw new RangeError(problems.map(({ says }) => says).join('; '))
  const profileValues = indexByKey(gossipSettings, { ...profiles[profile] })
  return withDefaults(gossipSettings, { ...profileValues, ...values })
}

/** Returns the same values by their documented names, without those of retired settings. */
export function toProtocolSettings(settings: GossipSettings): ProtocolSettings
export function toProtocolSettings(settings: Readonly<Record<string, unknown>>): object {
  return Object.fromEntries(
    Object.keys(protocolSettings).map((name) => [
      name,
      settings[getReleasedKey(name, RELEASED_KEYS)],
    ]),
  )
}

/** Like `createGossipSettings`, but returns the values by their documented names. */
export function createProtocolSettings(
  profile: Profile,
  overrides: Partial<ProtocolSettings> = {},
): ProtocolSettings {
  return toProtocolSettings(createGossipSettings(profile, overrides))
}

/** Returns the documented name for a released key, and any other name unchanged. */
export function getDocumentedName(name: string): string {
  return findDocumentedName(name, RELEASED_KEYS)
}

/** Returns a warning for each retired setting among these names, which may be released keys. */
export function listRetiredSettingWarnings(names: readonly string[]): string[] {
  return [...new Set(names.map(getDocumentedName))]
    .filter((name) => Object.hasOwn(retiredSettings, name))
    .map((name) => `The setting ${name} no longer has any effect. Remove it.`)
}

/** Validates overrides that are given under either name, and returns them by documented name. */
export function resolveProtocolOverrides(input: Readonly<Record<string, unknown>>): {
  readonly values: Readonly<Record<string, unknown>>
  readonly problems: readonly SettingProblem[]
} {
  const { values, problems } = resolveOverrides(gossipSettings, input)
  const entries = Object.entries(values).map(([key, value]): [string, unknown] => [
    getDocumentedName(key),
    value,
  ])
  return { values: Object.fromEntries(entries), problems }
}
