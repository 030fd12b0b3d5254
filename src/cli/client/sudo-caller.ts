/** Lets a command under `sudo` see the files that its caller's own command would. */
import { userInfo } from 'node:os'
import type { Environment } from '../../client/user-token.ts'

/**
 * Runs `read` as the user who has called `sudo`, because root cannot read a home on NFS. Returns
 * undefined unless this process is root under `sudo`.
 *
 * @param read must be synchronous. It gets that user's home, if the user database has one
 */
export function readAsSudoCaller<T>(
  env: Environment,
  read: (home: string | undefined) => T,
): T | undefined {
  const caller = Number(env['SUDO_UID'])
  if (process.geteuid?.() !== 0 || !(caller > 0)) return undefined
  try {
    process.seteuid?.(caller)
  } catch {
    // That user has no ID in this container, or root may not change its user there.
    return undefined
  }
  try {
    return read(findHome())
  } finally {
    process.seteuid?.(0)
  }
}

function findHome(): string | undefined {
  try {
    return userInfo().homedir
  } catch {
    return undefined
  }
}
