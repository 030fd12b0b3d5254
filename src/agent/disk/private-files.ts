/**
 * What an agent keeps is for its own user: rows, keys of others, who is who. Directories and files
 * of earlier starts, which others could read, are closed to them too.
 */
import { chmod, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { errorCodes, errorText } from '../../base/thrown.js'

export const PRIVATE_DIRECTORY = 0o700
export const PRIVATE_FILE = 0o600

/** What an agent makes in its data directory; anything else there is somebody's own. */
const OWN = [
  ...['state', 'rows', 'copies', 'witness.json', 'missed.json', 'services.json', 'agent.pid'],
  ...['left', 'rows-are-earlier', 'rows-were-lost', 'state-was-lost'],
]
/** Has its own rules, and may be a link to a file that others need. */
const KEYRING = 'keyring'

/** The bits of a mode that mark a folder for several users, as on /tmp: sticky, and set-group-id. */
const FOR_SEVERAL = 0o3000
const GROUP_WRITES = 0o020
const ALL_WRITE = 0o002

/** @param warn is told where the mode cannot be set: an agent starts all the same */
export async function closeToOthers(
  directory: string,
  warn: (text: string) => void,
): Promise<void> {
  try {
    if (!(await isShared(directory))) await chmodWhereOpen(directory)
    for (const name of OWN) await closeAll(join(directory, name))
  } catch (error) {
    warn(
      `Other users may be able to read ${directory}: cannot restrict its permissions (${errorText(error)}).`,
    )
  }
}

/** Whether others may need a folder: it was set up for several users or for a group, or holds what no agent has made. */
async function isShared(directory: string): Promise<boolean> {
  const { mode } = await stat(directory)
  if ((mode & FOR_SEVERAL) !== 0 || (mode & (GROUP_WRITES | ALL_WRITE)) === GROUP_WRITES)
    return true
  return (await readdir(directory)).some((name) => name !== KEYRING && !OWN.includes(name))
}

/** A file or a directory of files; nothing where there is none. */
async function closeAll(path: string): Promise<void> {
  const isDirectory = await chmodWhereOpen(path)
  if (!isDirectory) return
  for (const name of await readdir(path)) await chmodWhereOpen(join(path, name))
}

/** @returns whether it is a directory */
export async function chmodWhereOpen(path: string): Promise<boolean> {
  try {
    const found = await stat(path)
    const mode = found.isDirectory() ? PRIVATE_DIRECTORY : PRIVATE_FILE
    if ((found.mode & 0o777) !== mode) await chmod(path, mode)
    return found.isDirectory()
  } catch (error) {
    // It was never there, or is gone by now.
    if (errorCodes(error).includes('ENOENT')) return false
    throw error
  }
}
