/** Keeps root out of another user's node. */
import { rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createAdvice } from '../../base/text/advice.ts'
import { OperatorError } from '../failure.ts'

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
