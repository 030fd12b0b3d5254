/**
 * Reads the commit counter of version 0.2.0, so that a loss just before an upgrade is detected too.
 * That version numbered the batches of the state database, and wrote the last number behind the
 * checksum of the entries and into this file.
 */
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { readFileIfExists } from '../atomic-file.ts'

export const LEGACY_COUNTER_FILE = 'COMMITTED'

const NUMBER_BYTES = 6
const CHECKSUM_BYTES = 8
/** The number, and the checksum of the entries before the first numbered batch. A CRC follows. */
const BODY_BYTES = NUMBER_BYTES + CHECKSUM_BYTES

/** @param summary the stored checksum of the entries, with the bytes behind it */
export async function hasLostNumberedBatches(
  directory: string,
  summary: Uint8Array,
): Promise<boolean> {
  const bytes = await readFileIfExists(join(directory, LEGACY_COUNTER_FILE))
  if (bytes?.length !== BODY_BYTES + 4) return false
  if (crc32(bytes.subarray(0, BODY_BYTES)) !== bytes.readUInt32BE(BODY_BYTES)) return false
  if (summary.length < BODY_BYTES)
    return bytes.subarray(NUMBER_BYTES, BODY_BYTES).equals(summary.subarray(0, CHECKSUM_BYTES))
  const stored = Buffer.from(summary).readUIntBE(CHECKSUM_BYTES, NUMBER_BYTES)
  return bytes.readUIntBE(0, NUMBER_BYTES) > stored
}
