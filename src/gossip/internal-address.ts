/** Reads the address at which a member is reached within its own datacenter. */
import type { Address } from '../base/machine.ts'
import { findMetadataValue, INTERNAL_ADDRESS_METADATA_KEY } from '../base/metadata-keys.ts'
import { readUtf8 } from '../base/utf8.ts'
import type { MemberIndex, ReadonlyMemberTable } from './table/members.ts'
import type { MemberView } from './view.ts'
import { findMetadataEntry } from './wire/metadata-set.ts'

/** Returns the internal address that a member has published, if any. */
export function readInternalAddress(
  table: Pick<ReadonlyMemberTable, 'metadata'>,
  index: MemberIndex,
): Address | undefined {
  const value = findMetadataEntry(table.metadata(index), INTERNAL_ADDRESS_METADATA_KEY)?.value
  return value ? readUtf8(value) : undefined
}

/** Returns the member's internal address if it has one and the sender is in its datacenter. */
export function findInternalAddressUsedBy(
  sender: Pick<MemberView, 'dc'> | undefined,
  { dc, facts }: MemberView,
): Address | undefined {
  const value = findMetadataValue(facts, INTERNAL_ADDRESS_METADATA_KEY)
  return value && dc === sender?.dc ? readUtf8(value) : undefined
}
