/** The directory in which the agents of one user on this machine keep what they share. */
import { existsSync, statSync } from 'node:fs'
import { access, constants, lstat, mkdir, stat, utimes } from 'node:fs/promises'
import { homedir, tmpdir } from 'node:os'
import { basename, dirname, isAbsolute, join } from 'node:path'
import type { Millis } from '../../base/machine.ts'
import type { Scope } from '../system/scope.ts'
import { PRIVATE_DIRECTORY_MODE, USER_DIRECTORY } from './private-files.ts'

const KEEP_INTERVAL_MS: Millis = 60_000

/**
 * Returns `~/.murmur`, or for a user without a writable home `murmur-UID` in the temporary
 * directory, and creates it. Returns undefined if neither can be used. Never rejects.
 */
export async function openUserDirectory(): Promise<string | undefined> {
  for (const open of [openInHome, openInTemporaryDirectory]) {
    const path = await open().catch(() => undefined)
    if (path !== undefined) return path
  }
  return undefined
}

/**
 * Returns those directories that `openUserDirectory` may have created for this user. Never throws.
 * @param home this user's home, if the environment may name another
 */
export function listUserDirectories(home?: string): string[] {
  const inOwnHome = home === undefined ? [] : [() => join(home, USER_DIRECTORY)]
  return [...inOwnHome, getPathInHome, getTemporaryPath].flatMap((getPath) => {
    try {
      return statSync(getPath()).uid === process.geteuid?.() ? getPath() : []
    } catch {
      return []
    }
  })
}

function getPathInHome(): string {
  return join(homedir(), USER_DIRECTORY)
}

function getTemporaryPath(): string {
  return join(tmpdir(), `murmur-${process.geteuid?.()}`)
}

/**
 * Cleaners delete old temporary files, and users or other hosts delete those in the home. This keeps a
 * file recent, and restores it if it is gone, until the scope closes.
 */
export function keepUserFile(
  scope: Scope,
  directory: string,
  path: string,
  restore: () => Promise<void>,
): void {
  const refresh = async (): Promise<void> => {
    const open = isInHome(directory) ? openInHome : openInTemporaryDirectory
    if ((await open()) !== directory) return
    const now = new Date()
    await utimes(path, now, now).catch(restore)
  }
  scope.every(KEEP_INTERVAL_MS, () => refresh().catch(() => undefined))
}

async function openInHome(): Promise<string | undefined> {
  const path = getPathInHome()
  if (!isAbsolute(path) || wouldRootTakeUserDirectory(path)) return undefined
  await createWritable(path)
  return (await stat(path)).uid === process.geteuid?.() ? path : undefined
}

/** After `sudo -E` the home is another user's, who could not use a `~/.murmur` that root has created. */
export function wouldRootTakeUserDirectory(path: string): boolean {
  if (process.geteuid?.() !== 0 || basename(path) !== USER_DIRECTORY || existsSync(path))
    return false
  return (statSync(dirname(path), { throwIfNoEntry: false })?.uid ?? 0) !== 0
}

/** Any user can take the name first, so the directory must be a real one, our own, and private. */
async function openInTemporaryDirectory(): Promise<string | undefined> {
  const user = process.geteuid?.()
  const path = getTemporaryPath()
  await createWritable(path)
  const stats = await lstat(path)
  const isPrivate = stats.uid === user && (stats.mode & 0o777) === PRIVATE_DIRECTORY_MODE
  return stats.isDirectory() && isPrivate ? path : undefined
}

async function createWritable(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: PRIVATE_DIRECTORY_MODE })
  await access(path, constants.W_OK | constants.X_OK)
}

/** Whether a result of `openUserDirectory` is the one in the home directory. */
export function isInHome(directory: string): boolean {
  return basename(directory) === USER_DIRECTORY
}
