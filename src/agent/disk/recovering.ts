/**
 * A recovery on disk, while the agent is stopped: its record is read, and another one put in its
 * place together with all that belonged to the old cluster's life.
 */
import { ringKeys } from '../../cluster/durable-ring.js'
import type { EncodedRecord } from '../../cluster/record/record-bytes.js'
import type { HostId } from '../../gossip/identity.js'
import { openDataDirectory } from './data-directory.js'
import { describeDiskError, describeDiskRemedy } from './disk-fault.js'
import { OperatorError } from '../failure.js'
import { Store } from './store.js'
import { readWitness } from './witness.js'

export interface StoppedNode {
  readonly hostId: HostId
  readonly record: EncodedRecord
  /** Resolves when the record is on the disk. @throws {OperatorError} when it cannot be written */
  replace(record: EncodedRecord): Promise<void>
  close(): Promise<void>
}

/** @throws {OperatorError} when the agent runs, or its directory holds no record of a ring */
export async function openStopped(directory: string): Promise<StoppedNode> {
  const witness = await readWitness(directory)
  if (witness === undefined) throw noNode(directory)
  const opened = await openDataDirectory(directory, witness.cluster)
  const { record } = opened.restoredRing
  if (record === null || opened.restored === null) {
    await opened.database.close()
    throw noNode(directory)
  }
  let failed = false
  const store = new Store(opened.database, (_, ok) => void (failed ||= !ok))
  return {
    hostId: opened.restored.hostId,
    record,
    close: () => store.close(),
    replace: async (next) => {
      store.persist(1, ringKeys.record, next.bytes)
      // An old copy lacks promises of the former ring alone: in this one the node votes.
      const { intents, copied, pledge, seen, muted } = ringKeys
      for (const key of [intents, copied, pledge, seen, muted]) store.persist(2, key, null)
      await store.flush()
      if (failed) throw unwritten(directory, store.lastFailure)
    },
  }
}

function noNode(directory: string): OperatorError {
  return new OperatorError(
    'recover.none',
    `The data directory ${directory} contains no ring record.`,
    'Specify the data directory of an agent that was a member of the ring.',
  )
}

function unwritten(directory: string, cause: unknown): OperatorError {
  return new OperatorError(
    'data.unwritable',
    `Cannot write the ring record to ${directory} (${describeDiskError(cause, directory)}). The previous record is unchanged.`,
    `${describeDiskRemedy(cause, directory)}, then try again.`,
    cause,
  )
}
