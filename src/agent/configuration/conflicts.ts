/** Finds settings that contradict each other. An agent starts with them, and warns. */
import { findSettingConflicts } from '../../gossip/setting-conflicts.ts'
import type { GossipSettings } from '../../gossip/settings.ts'
import { isExplicitlySet, type Origins } from './origins.ts'

/** Only the built-in key-value store applies these. */
const KV_ONLY_SETTINGS = [
  'streamPeerThroughput',
  'streamInterDcThroughput',
  'streamConcurrency',
  'minFreeDisk',
]

interface CheckedSettings {
  readonly gossip: GossipSettings
  readonly externalData: boolean
  readonly origins: Origins
}

export function describeConflicts({ gossip, externalData, origins }: CheckedSettings): string[] {
  const ignored = externalData
    ? KV_ONLY_SETTINGS.filter((name) => isExplicitlySet(origins, name))
    : []
  return [
    ...findSettingConflicts(gossip).map(({ description }) => description),
    ...ignored.map((name) => `${name} applies only to kv, and has no effect with externalData`),
  ]
}
