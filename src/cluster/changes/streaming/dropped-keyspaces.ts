/**
 * Finds the evidence on which a store may delete a keyspace. That the record does not list it is
 * none: a ring that was restored from a backup lacks the keyspaces that were created since.
 */
import { DROPPED_KEYSPACES_SETTING } from '../../cluster-settings.ts'
import { wasDroppedAfter } from '../../plan/supersession.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { getKeyspaceLabel, type RingRecord } from '../../record/record.ts'

/**
 * Returns the labels of the keyspaces that were dropped on the way to the last record of `history`.
 *
 * @param history an unbroken chain of records
 * @param previous the record up to which drops are known. If the chain does not continue it, it may
 *   be no ancestor, so each of its keyspaces needs a recorded drop
 */
export function findDrops(
  history: readonly EncodedRecord[],
  previous: EncodedRecord | undefined,
): string[] {
  const current = history.at(-1)?.record
  if (current === undefined) return []
  const { epoch = 0, keyspaces = [] } = previous?.record ?? {}
  const later = history.map(({ record }) => record).filter((record) => record.epoch > epoch)
  const isContinued = later[0]?.parent === previous?.digest
  const earlierKeyspaces = [
    ...keyspaces.filter(({ name }) => isContinued || wasDroppedAfter(current, name, epoch)),
    ...later.flatMap((record) => record.keyspaces),
  ]
  return selectUnlisted(current, earlierKeyspaces.map(getKeyspaceLabel))
}

/** Returns the labels of the keyspaces to delete: the known drops, and those that an operator names. */
export function listDeletable(record: RingRecord, drops: readonly string[]): string[] {
  const declared = record.config.find(({ name }) => name === DROPPED_KEYSPACES_SETTING)?.value
  return selectUnlisted(record, [...drops, ...(declared?.match(/[^,\s]+/g) ?? [])])
}

function selectUnlisted({ keyspaces }: RingRecord, labels: readonly string[]): string[] {
  const listed = new Set(keyspaces.map(getKeyspaceLabel))
  return [...new Set(labels)].filter((label) => !listed.has(label))
}
