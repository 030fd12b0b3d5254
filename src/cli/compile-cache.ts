/** Lets the commands that load the most code, `agent` and `simulate`, start from compiled code. */
import { enableCompileCache } from 'node:module'
import { join } from 'node:path'
import { openUserDirectory } from '../agent/disk/user-directory.ts'

/**
 * Caches the modules that are loaded from now on. Without a directory of this user's there is no
 * cache, because Node's default one is shared with other users, and the cache is code.
 */
export async function useCompileCache(): Promise<void> {
  const directory = await openUserDirectory()
  if (directory !== undefined) enableCompileCache(join(directory, 'compile-cache'))
}
