/**
 * The metadata entry in which a member publishes the last epoch for which it has handed over and
 * deleted all rows that it no longer owns. No purge watermark advances until all members have
 * published the current epoch. A row left on a former owner may be the only copy of a write, and
 * below the watermark it would count as deleted.
 */
import { decodePrefix, encodeToBytes, varint } from '../../../../base/wire/codec.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { RingRecord } from '../../../../cluster/record/record.ts'

export function encodeNumberMetadata(number: number): Uint8Array {
  return encodeToBytes(varint, number, 8)
}

/**
 * Returns the members that may still hold rows that they do not own in this ring record.
 *
 * @param cleanedEpochs the encoded epoch of each live member that publishes one
 */
export function findMembersPendingCleanup(
  record: RingRecord,
  cleanedEpochs: ReadonlyMap<HostId, Uint8Array>,
): readonly HostId[] {
  return record.members
    .map(({ hostId }) => hostId)
    .filter((hostId) => decodeNumberMetadata(cleanedEpochs.get(hostId)) < record.epoch)
}

/** Returns 0 if the entry is absent or malformed. */
export function decodeNumberMetadata(bytes: Uint8Array | undefined): number {
  return (bytes && decodePrefix(varint, bytes)) ?? 0
}
