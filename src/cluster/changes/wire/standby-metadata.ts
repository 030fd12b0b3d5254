/**
 * What an agent with the setting `standby` gossips until it is a member. The key keeps the agent out
 * of a bootstrap. Its value says whether the agent is idle, or may yet replace its former instance.
 */
import { findMetadataValue, STANDBY_METADATA_KEY } from '../../../base/metadata-keys.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { findNamedNode, type RingRecord } from '../../record/record.ts'

export function encodeStandby(isIdle: boolean): Uint8Array {
  return Uint8Array.of(Number(isIdle))
}

/** Whether a node stays outside the ring until an operator names it, or for ever. */
export function isStandby(
  { hostId, gone, facts, role }: Pick<MemberView, 'hostId' | 'gone' | 'facts' | 'role'>,
  record: RingRecord,
): boolean {
  if (gone !== null || findNamedNode(record, hostId) !== undefined) return false
  return role === 'application-host' || findMetadataValue(facts, STANDBY_METADATA_KEY)?.[0] === 1
}
