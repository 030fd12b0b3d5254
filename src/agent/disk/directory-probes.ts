/** Looks at a data directory that may be another agent's, or another user's. */
import { existsSync } from 'node:fs'
import { rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createAdvice } from '../../base/advice.js'
import { errorCodes } from '../../base/error-details.js'
import { OperatorError } from '../failure.js'
import { openDataDirectory } from './data-directory.js'
import { loadLevel } from './level-binding.js'
import { lockDatabase } from './level-lock.js'
import { hasStoredRing, readNodeManifest } from './node-manifest.js'

/**
 * Root would start with its own key, and leave files that the owner of the node cannot write.
 *
 * @throws {OperatorError} data.owner
 */
export async function checkStateOwner(dataDir: string): Promise<void> {
  if (process.geteuid?.() !== 0) return
  const state = join(dataDir, 'state')
  const owner = await findOwner(state)
  // Each start rewrites this file, so root may have been running this node all along.
  if (owner === undefined || owner === 0 || (await findOwner(join(state, 'CURRENT'))) === 0) return
  // A network or virtual file system may give root's files to that user.
  const probe = join(state, `owner-probe-${process.pid}`)
  await writeFile(probe, '').catch(() => undefined)
  const isMapped = (await findOwner(probe)) === owner
  await rm(probe, { force: true }).catch(() => undefined)
  if (isMapped) return
  throw new OperatorError(
    'data.owner',
    `This agent runs as root, but the node in ${dataDir} belongs to the user with the ID ${owner}.`,
    createAdvice('Run the agent as that user, without sudo', {
      do: 'run',
      argv: ['chown', '-R', 'root', dataDir],
      why: 'only if root is to run this node from now on',
    }),
  )
}

async function findOwner(path: string): Promise<number | undefined> {
  return (await stat(path).catch(() => undefined))?.uid
}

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
