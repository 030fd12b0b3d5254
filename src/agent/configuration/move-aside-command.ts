/**
 * Builds the shell command with which an operator moves an unusable data directory aside. The agent
 * only prints the command and never runs it.
 */
import { existsSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { shellQuote } from '../../base/text/shell-quote.ts'

/** Name prefix of the subdirectory that receives the old contents of a mounted data directory. */
export const BACKUP_DIR_PREFIX = 'away'

/**
 * Returns the command and its arguments. A mount point, as in a container, cannot be moved, so its
 * contents go into a subdirectory instead.
 */
export function createMoveAsideCommand(dataDir: string): string[] {
  const path = resolve(dataDir)
  if (!isMountPoint(path)) return ['mv', path, findUnusedPath(`${path}.away`)]
  const findArgs = ['-mindepth', '1', '-maxdepth', '1', '!', '-name', `${BACKUP_DIR_PREFIX}*`]
  // `lost+found` belongs to the file system, and only root may move it.
  findArgs.push('!', '-name', 'lost+found')
  const script = `mkdir "$1" && find -H "$0" ${findArgs.map(shellQuote).join(' ')} -exec mv -t "$1" {} +`
  return ['sh', '-c', script, path, findUnusedPath(join(path, BACKUP_DIR_PREFIX))]
}

function isMountPoint(path: string): boolean {
  return existsSync(path) && statSync(path).dev !== statSync(dirname(path)).dev
}

/** Returns the first of `base`, `base-2`, `base-3` and so on that does not exist. */
function findUnusedPath(base: string): string {
  let path = base
  for (let i = 2; existsSync(path); i++) path = `${base}-${i}`
  return path
}
