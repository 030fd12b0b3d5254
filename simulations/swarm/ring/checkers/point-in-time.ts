/**
 * Checks that a snapshot shows one point in time: with any write, it has every write that a quorum
 * had acknowledged before that one began. A value that a client moves between keys is one such pair.
 */
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { decodeClientValue } from '../keyspace.ts'
import type { ClientHistory } from './history.ts'
import type { RecordedOperation } from './operation-history.ts'

type SavedVersions = ReadonlyMap<string, Uint8Array>

/** Returns when the last of the writes that a snapshot has began. */
export function findLastStart(writes: readonly RecordedOperation[], saved: SavedVersions): Millis {
  const isSaved = ({ key, value, version }: RecordedOperation): boolean => {
    const found = saved.get(key)
    if (found === undefined) return false
    // Values are unique. A deletion is known by its version, and so only once it is acknowledged.
    if (value !== null) return decodeClientValue(found) === value
    return version instanceof Uint8Array && compareBytes(version, found) === 0
  }
  return writes.filter(isSaved).reduce((last, { start }) => Math.max(last, start), -Infinity)
}

/** Describes each write that a quorum had acknowledged before `time`, and that the snapshot lacks. */
export function listMissingWrites(
  writes: readonly RecordedOperation[],
  saved: SavedVersions,
  time: Millis,
  history: Pick<ClientHistory, 'checkRead'>,
): string[] {
  return writes.flatMap(({ key, end, precedes, version }) => {
    if (end >= time || !version) return []
    const bound = precedes.map((scope) => ({ scope, versions: [version], count: 1 }))
    return history.checkRead(key, bound, saved.get(key) ?? null) ?? []
  })
}
