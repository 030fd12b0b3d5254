/**
 * Disk access for cluster recovery while the agent is stopped. Reads the node's ring record and
 * replaces it, clearing the state that belonged to the old ring, or undoes the node's own removal.
 */
import { encodeRecoveryFence, ringKeys } from '../../cluster/changes/wire/durable-ring.ts'
import {
  lookUpInStoredTable,
  lookUpInView,
  type AddressLookup,
} from '../../cluster/record/member-address.ts'
import type { EncodedRecord } from '../../cluster/record/record-codec.ts'
import { getClusterId } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import { openDataDirectory } from './data-directory.ts'
import { describeDiskError, describeDiskRemedy } from './disk-fault.ts'
import { OperatorError } from '../failure.ts'
import { readNodeManifest } from './node-manifest.ts'

export interface StoppedNode {
  readonly hostId: HostId
  readonly record: EncodedRecord
  /** Where the node last saw the other members. */
  readonly lookUpAddress: AddressLookup
  /**
   * Resolves when the new record is durable.
   * @throws {OperatorError} if it cannot be written
   */
  replace(record: EncodedRecord): Promise<void>
  /** Whether the node has stopped itself, because a recovery continued without it. */
  readonly isRemoved: boolean
  /**
   * Makes the node forget that it was removed. It has done nothing since it learned of that, so to
   * its ring it has merely been down. A recovery in which it is a survivor still binds it.
   * @throws {OperatorError} if that cannot be written
   */
  unfence(): Promise<void>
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
  const { record, recoveryFence } = opened.restoredRing
  if (record === null || opened.restored === null) {
    await opened.database.close()
    throw createNoRecordError(directory)
  }
  const { hostId } = opened.restored
  const clusterId = getClusterId(record.record, record.digest)
  const lost = recoveryFence?.clusterId === clusterId ? recoveryFence.lost : []
  const write: typeof opened.database.write = (entries) =>
    opened.database.write(entries).catch((error: unknown) => {
      throw createWriteError(directory, error)
    })
  return {
    hostId,
    record,
    lookUpAddress: (member) =>
      lookUpInStoredTable(opened.restored)(member) ??
      lookUpInView(opened.restoredRing.lastAddresses ?? [])(member),
    isRemoved: lost.includes(hostId),
    unfence: async () => {
      const others = lost.filter((each) => each !== hostId)
      const bytes = others.length === 0 ? null : encodeRecoveryFence({ clusterId, lost: others })
      await write([{ key: ringKeys.recoveryFence, bytes }])
    },
    close: () => opened.database.close(),
    replace: async (next) => {
      // Also clear the non-voting flag: a stale disk lacks only promises made in the old ring, so
      // the node may vote in the new one.
      const { requests, streamedMoves, bootstrapVote, highWaterMarks, staleDiskReason } = ringKeys
      const clearedKeys = [requests, streamedMoves, bootstrapVote, highWaterMarks, staleDiskReason]
      const entries = clearedKeys.map((key) => ({ key, bytes: null }))
      await write([{ key: ringKeys.record, bytes: next.bytes }, ...entries])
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
    `Cannot write the ring state to ${directory} (${describeDiskError(cause, directory)}). Nothing was changed.`,
    `${describeDiskRemedy(cause, directory)}, then try again.`,
    cause,
  )
}
