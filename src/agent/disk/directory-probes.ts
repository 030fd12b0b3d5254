/** Looks at a data directory that may be another agent's, or another user's. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { errorCodes } from '../../base/text/error-details.ts'
import { openDataDirectory } from './data-directory.ts'
import { loadLevel } from './leveldb/level-binding.ts'
import { lockDatabase } from './leveldb/level-lock.ts'
import { hasStoredRing, readNodeManifest } from './node-manifest.ts'
import { checkStateOwner } from './state-owner.ts'

/** @throws {OperatorError} data.owner */
export async function isLocked(dataDir: string): Promise<boolean> {
  await checkStateOwner(dataDir)
  return lockDatabase(await loadLevel(), join(dataDir, 'state')).then(
    (lock) => lock.release().then(() => false),
    (error: unknown) => errorCodes(error).includes('LEVEL_LOCKED'),
  )
}

/** Whether the directory has a ring, or a vote for one. True if that cannot be told. */
export async function mayHoldRing(dataDir: string, cluster: string): Promise<boolean> {
  if (hasStoredRing(await readNodeManifest(dataDir))) return true
  if (!existsSync(join(dataDir, 'state'))) return false
  // The manifest is written after the database, and names no vote.
  try {
    const { database, restoredRing } = await openDataDirectory(dataDir, cluster)
    await database.close()
    return restoredRing.record !== null || restoredRing.bootstrapVote.value !== null
  } catch {
    return true
  }
}
