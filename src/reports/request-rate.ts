/** The rows per second that a node reads or writes as a replica, as it gossips them. */
import { decodePrefix, encodeToBytes, roundedVarint } from '../base/wire/codec.ts'
import { findMetadataValue, REQUEST_RATE_METADATA_KEY } from '../base/metadata-keys.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import type { MemberView } from '../gossip/view.ts'

export function encodeRequestRate(rate: number): Uint8Array {
  return encodeToBytes(roundedVarint, rate, 8)
}

/** Returns undefined if the member is down, or has published no rate since its start. */
export function findRequestRate(
  member: Pick<MemberView, 'facts' | 'liveness' | 'gone'>,
): number | undefined {
  const value = findMetadataValue(member.facts, REQUEST_RATE_METADATA_KEY)
  return value && isLiveMember(member) ? decodePrefix(roundedVarint, value) : undefined
}
