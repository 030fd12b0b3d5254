/** The blocking form of `replaceFile`. It is apart from that, because the launcher must stay small. */
import { existsSync, renameSync, rmSync } from 'node:fs'

/**
 * Replaces a file atomically, through a temporary file of this process. It does not sync.
 * @param write creates the temporary file, which is removed if anything fails
 */
export function replaceFileSync(path: string, write: (tempPath: string) => void): void {
  const tempPath = `${path}.${process.pid}`
  try {
    write(tempPath)
    renameSync(tempPath, path)
  } catch (error) {
    if (existsSync(tempPath)) rmSync(tempPath)
    throw error
  }
}
