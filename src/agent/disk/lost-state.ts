/**
 * Handles a state database that has lost acknowledged writes. It may lack Paxos promises that no
 * peer has seen, so the node stops voting. A marker file records the loss until the database does,
 * because LevelDB deletes the damaged log when it opens.
 *
 * A log that ends in zeros is no proof of a loss: a power loss during a write leaves one too,
 * possibly on all voters at once. Without proof, the node reports the zeros and continues to vote.
 */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { encodeUtf8 } from '../../base/utf8.ts'
import { ringKeys } from '../../cluster/changes/wire/durable-ring.ts'
import type { RestoredRingAndLocks } from '../../node/restored-state.ts'
import { createStatusWrite } from '../../locks/stored-locks.ts'
import { createFinding } from '../../reports/finding.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { Database, StateEntry } from './state-store.ts'
import { replaceFile, syncDirectory } from './atomic-file.ts'
import type { NodeManifest } from './node-manifest.ts'

const MARKER_FILE = 'state-was-lost'

export const STATE_LOST = createFinding('state.lost', { isCertain: true })

export const STATE_LOG_ZEROED = createFinding('state.lost', { isCertain: false })

/**
 * Durably records that state was lost.
 * @param log the name of the file that showed the loss
 */
export async function writeStateLossMarker(directory: string, log: string): Promise<void> {
  await replaceFile(join(directory, MARKER_FILE), `${log}\n`)
  await syncDirectory(directory)
}

export function hasStateLossMarker(directory: string): boolean {
  return existsSync(join(directory, MARKER_FILE))
}

/**
 * Persists that this node has stopped voting on the ring and on locks, and deletes the marker file.
 * It stops voting on locks even if its ring record does not list it as a lock voter, because a lost
 * record may have. The sole member of a ring continues to vote: it has made no promises to other
 * nodes, and no node could replace it.
 *
 * @param manifest lists other members even if the state database has lost them
 * @returns the ring state as now stored
 */
export async function stopVotingAfterLoss(
  directory: string,
  database: Database,
  ring: RestoredRingAndLocks,
  hostId: HostId | undefined,
  manifest: NodeManifest | undefined,
): Promise<RestoredRingAndLocks> {
  const { members = [] } = ring.record?.record ?? {}
  const hasOthers = members.some((each) => each.hostId !== hostId) || !!manifest?.others?.length
  const updated = hasOthers ? markNonVoting(ring) : ring
  if (hasOthers) await database.write(encodeNonVotingState(updated))
  await rm(join(directory, MARKER_FILE))
  return updated
}

function markNonVoting(ring: RestoredRingAndLocks): RestoredRingAndLocks {
  const status = {
    ...ring.locks.status,
    configurationEpoch: ring.record?.record.locks?.since ?? 0,
    hasCompleteState: true,
    hasStaleDisk: true,
  }
  return { ...ring, hasStaleDisk: true, locks: { ...ring.locks, status } }
}

function encodeNonVotingState({ locks }: RestoredRingAndLocks): StateEntry[] {
  const [key, bytes] = createStatusWrite(locks.status)
  const ringEntry = { key: ringKeys.staleDiskReason, bytes: encodeUtf8(STATE_LOST.what) }
  return [ringEntry, { key, bytes }]
}
