/**
 * Restricts the data directory to the agent's user, because it holds rows, keys and identities.
 * Files from previous starts that other users could read are restricted too.
 */
import { chmod, lstat, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'

export const PRIVATE_DIRECTORY_MODE = 0o700
export const PRIVATE_FILE_MODE = 0o600

/** The entries that an agent creates in its data directory. Anything else is left alone. */
const AGENT_ENTRIES = [
  ...['state', 'rows', 'copies', 'witness.json', 'missed.json', 'services.json', 'agent.pid'],
  ...['left', 'rows-are-earlier', 'rows-were-lost', 'state-was-lost', 'maintenance.json'],
  ...['state/owner', 'rows/owner', 'copies/owner', 'local-token.json', 'scripts', 'api.json'],
  'history',
]
/** The keyring has its own permission rules, and may be a link to a file that other users need. */
const KEYRING = 'keyring'
/** An agent has this in its home directory, which may also be its data directory. */
export const USER_DIRECTORY = '.murmur'

/** The sticky and set-group-ID bits, which mark a directory as shared between users, like /tmp. */
const MULTI_USER_MODE_BITS = 0o3000
const GROUP_BITS = 0o070
const WORLD_BITS = 0o007
const GROUP_WRITE_BIT = 0o020
const WORLD_WRITE_BIT = 0o002

/**
 * Makes the agent's files private, and the directory too unless it is shared.
 * @param warn called if a mode cannot be set; the agent still starts
 */
export async function restrictDataDirPermissions(
  directory: string,
  warn: (text: string) => void,
): Promise<void> {
  try {
    if (!(await isShared(directory))) await setPrivateMode(directory)
    for (const name of AGENT_ENTRIES) await restrictWithChildren(join(directory, name))
  } catch (error) {
    warn(
      `Other users may be able to read ${directory}: cannot restrict its permissions (${errorMessage(error)}).`,
    )
  }
}

/**
 * Whether other users may need the directory: it is set up for several users or a group, or
 * contains entries that no agent created.
 */
async function isShared(directory: string): Promise<boolean> {
  const { mode } = await stat(directory)
  if (
    (mode & MULTI_USER_MODE_BITS) !== 0 ||
    (mode & (GROUP_WRITE_BIT | WORLD_WRITE_BIT)) === GROUP_WRITE_BIT
  )
    return true
  return (await readdir(directory)).some(
    (name) => ![KEYRING, USER_DIRECTORY, ...AGENT_ENTRIES].includes(name),
  )
}

/**
 * Makes a file private, or a directory and its direct children. Does nothing if the path does not
 * exist.
 */
async function restrictWithChildren(path: string): Promise<void> {
  const isDirectory = await setPrivateMode(path)
  if (!isDirectory) return
  for (const name of await readdir(path)) await setPrivateMode(join(path, name))
}

/**
 * Sets owner-only permissions on a path, if it exists.
 * @returns whether it is a directory
 */
export async function setPrivateMode(path: string): Promise<boolean> {
  try {
    const stats = await stat(path)
    const mode = stats.isDirectory() ? PRIVATE_DIRECTORY_MODE : PRIVATE_FILE_MODE
    if ((stats.mode & 0o777) !== mode) await chmod(path, mode)
    return stats.isDirectory()
  } catch (error) {
    if (errorCodes(error).includes('ENOENT')) return false
    throw error
  }
}

/**
 * Whether a key file that an agent wrote is open to its group, as after each mount with Kubernetes'
 * `fsGroup`. One that is open to all users is left to be refused, because it needs a new key.
 */
export async function isKeyRepairable(path: string): Promise<boolean> {
  const stats = await lstat(path).catch(() => undefined)
  if (stats?.isFile() !== true || ![0, stats.uid].includes(process.geteuid?.() ?? -1)) return false
  return (stats.mode & GROUP_BITS) !== 0 && (stats.mode & WORLD_BITS) === 0
}

/** Never rejects, because the key's reader refuses a mode that has remained. */
export async function repairKeyMode(path: string): Promise<void> {
  if (await isKeyRepairable(path)) await chmod(path, PRIVATE_FILE_MODE).catch(() => undefined)
}
