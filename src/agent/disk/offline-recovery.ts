/**
 * Disk access for cluster recovery while the agent is stopped. Reads the node's ring record and
 * replaces it, clearing the state that belonged to the old ring.
 */
import { ringKeys } from '../../cluster/durable-ring.js'
import type { EncodedRecord } from '../../cluster/record/record-codec.js'
import type { HostId } from '../../gossip/identity.js'
import { openDataDirectory } from './data-directory.js'
import { describeDiskError, describeDiskRemedy } from './disk-fault.js'
import { OperatorError } from '../failure.js'
import { readNodeManifest } from './node-manifest.js'

export interface StoppedNode {
  readonly hostId: HostId
  readonly record: EncodedRecord
  /**
   * Resolves when the new record is durable.
   * @throws {OperatorError} if it cannot be written
   */
  replace(record: EncodedRecord): Promise<void>
  close(): Promise<void>
}

/**
 * Opens the data directory of a stopped agent.
 * @throws {OperatorError} if the agent is running, or the directory has no ring record
 */
export async function openStoppedNode(directory: string): Promise<StoppedNode> {
  const manifest = await readNodeManifest(directory)
  if (manifest === undefined) throw createNoRecordError(directory)
  const opened = await openDataDirectory(directory, manifest.cluster)
  const { record } = opened.restoredRing
  if (record === null || opened.restored === null) {
    await opened.database.close()
    throw createNoRecordError(directory)
  }
  return {
    hostId: opened.restored.hostId,
    record,
    close: () => opened.database.close(),
    replace: async (next) => {
      // Also clear the non-voting flag: a stale disk lacks only promises made in the old ring, so
      // the node may vote in the new one.
      const { requests, streamedMoves, bootstrapVote, highWaterMarks, staleDiskReason } = ringKeys
      const clearedKeys = [requests, streamedMoves, bootstrapVote, highWaterMarks, staleDiskReason]
      const entries = clearedKeys.map((key) => ({ key, bytes: null }))
      await opened.database
        .write([{ key: ringKeys.record, bytes: next.bytes }, ...entries])
        .catch((error: unknown) => {
          throw createWriteError(directory, error)
        })
    },
  }
}

function createNoRecordError(directory: string): OperatorError {
  return new OperatorError(
    'recover.none',
    `The data directory ${directory} contains no ring record.`,
    'Specify the data directory of an agent that was a member of the ring.',
  )
}

function createWriteError(directory: string, cause: unknown): OperatorError {
  return new OperatorError(
    'data.unwritable',
    `Cannot write the ring record to ${directory} (${describeDiskError(cause, directory)}). The previous record is unchanged.`,
    `${describeDiskRemedy(cause, directory)}, then try again.`,
    cause,
  )
}
