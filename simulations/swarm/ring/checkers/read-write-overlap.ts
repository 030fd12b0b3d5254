/**
 * Decides whether a read at ONE must see a write at ALL. It must if the write went to every replica
 * that the read may use. A coordinator with a stale ring record may read from a former replica,
 * because the end of a movement waits only for a majority.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import {
  includesReplica,
  getReplicaPlan,
  type ReplicaPlan,
} from '../../../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation, encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../../src/cluster/record/record.ts'

/** A read and a write of a key, with the records of their coordinators. */
export interface ReadWritePair {
  readonly keyspace: string
  readonly key: string
  readonly read: RingRecord
  readonly written: RingRecord
}

export function mustReadSeeWrite({ keyspace, key, read, written }: ReadWritePair): boolean {
  if (read.epoch >= written.epoch) return true
  const from = findReplicaPlan(read, keyspace, key)
  const to = findReplicaPlan(written, keyspace, key)
  if (from === undefined || to === undefined) return true
  return from.reads.members.every(({ id }) =>
    to.writes.some((replicaSet) => includesReplica(replicaSet, id)),
  )
}

function findReplicaPlan(
  record: RingRecord,
  keyspace: string,
  key: string,
): ReplicaPlan | undefined {
  const found = record.keyspaces.find(({ name }) => name === keyspace)
  if (found === undefined) return undefined
  const row = encodeRowKey(getKeyspaceLabel(found), encodeUtf8(key))
  return getReplicaPlan(record, assertDefined(decodeRowLocation(row), 'the place of a key'))
}
