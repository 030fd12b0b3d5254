/** Builds the ring records below the base level that earlier releases left on disk. */
import { assertDefined } from '../../src/base/assert.ts'
import { BASE_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'

export const STORED_LEVELS = Array.from({ length: BASE_FEATURE_LEVEL - 1 }, (_, i) => i + 1)

/** Returns the ring as members that support no higher level would have stored it. */
export function storeAtLevel({ record }: EncodedRecord, features: number): EncodedRecord {
  const members = record.members.map((member) => ({ ...member, features }))
  const locks = features === 1 ? null : record.locks
  return assertDefined(encodeRecord({ ...record, features, members, locks }), 'a record that fits')
}
