/** Detects a rolling upgrade that does not start from the previous release's feature level. */
import type { HostId } from '../../gossip/identity.js'
import { MAX_FEATURE_LEVEL, PREVIOUS_RELEASE_LEVEL } from '../record/features.js'
import type { RingRecord } from '../record/record.js'

/** Returns a warning if the ring's level is too old and another member is not upgraded yet. */
export function describeUnsupportedUpgrade(
  record: RingRecord | undefined,
  self: HostId,
): string | undefined {
  if (record === undefined || record.features >= PREVIOUS_RELEASE_LEVEL) return undefined
  const isMixed = record.members.some(
    ({ hostId, features }) => hostId !== self && features < MAX_FEATURE_LEVEL,
  )
  if (!isMixed) return undefined
  return (
    `The ring is at feature level ${record.features}, but a rolling upgrade is supported only ` +
    `from version 0.2.0 at level ${PREVIOUS_RELEASE_LEVEL}. Upgrade the remaining agents before ` +
    'you change the ring, then run murmur config upgrade.'
  )
}
