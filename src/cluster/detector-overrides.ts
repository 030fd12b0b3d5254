/**
 * The settings of the failure detector that the ring record can hold. They have no cluster-wide
 * default: a stored value overrides each node's own, which applies again once it is unset.
 */
import { memoize } from '../base/collections/cache.ts'
import { resolveSettings } from '../base/settings/settings.ts'
import { detectorSettings, type DetectorSettings } from '../gossip/detector/detector-settings.ts'
import type { ConfigEntry } from './record/record.ts'

export function isDetectorSetting(name: string): name is keyof DetectorSettings {
  return Object.hasOwn(detectorSettings, name)
}

/** Returns the values in a record's entries. Invalid ones are ignored. */
export const parseDetectorOverrides = memoize(
  (entries: readonly ConfigEntry[]): Partial<DetectorSettings> => {
    const overrides: Partial<Record<keyof DetectorSettings, number>> = {}
    for (const { name, value } of entries) {
      if (!isDetectorSetting(name)) continue
      const { values, problems } = resolveSettings(detectorSettings, { [name]: value })
      if (problems.length === 0) overrides[name] = values[name]
    }
    return overrides
  },
)
