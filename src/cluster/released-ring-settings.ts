/** The ring settings as `NodeOptions` and `Configuration` hold them: under their released keys. */
import { toDocumentedNames, toReleasedDeclarations } from '../base/released-keys.js'
import { withDefaults, type SettingValues } from '../base/settings.js'
import { ringSettings, type RingSettings } from './ring-settings.js'

/** The released key of each setting that was renamed, by its documented name. Frozen. */
const RELEASED_KEYS = {
  stableRounds: 'quietRounds',
  stragglerWindows: 'quietWindows',
  proposerDelay: 'rankDelay',
  ballotTimeout: 'ballotPatience',
  ringFetchTimeout: 'askPatience',
  minDowntime: 'silentFor',
  joiningNodeTimeout: 'joinerPatience',
  cleanupDelay: 'dropGrace',
  historyEpochs: 'historyRecords',
} as const satisfies Partial<Record<keyof RingSettings, string>>

export const releasedRingSettings = toReleasedDeclarations(ringSettings, RELEASED_KEYS)

export type ReleasedRingSettings = SettingValues<typeof releasedRingSettings>

/** Returns the same values by their documented names, or the defaults if none are given. */
export function toRingSettings(released: ReleasedRingSettings | undefined): RingSettings {
  return released ? toDocumentedNames(released, RELEASED_KEYS) : withDefaults(ringSettings, {})
}
