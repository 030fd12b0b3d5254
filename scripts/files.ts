/** File helpers for the build. */
import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from './run.ts'

/** The build's output folder. */
export const dist = join(root, 'dist')

/** Writes a file through a rename, so that no reader sees a part of it. */
export function writeAtomically(path: string, text: string, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true })
  const draft = `${path}.${process.pid}`
  writeFileSync(draft, text)
  chmodSync(draft, mode)
  renameSync(draft, path)
}

/**
 * @param path a file or folder, which need not exist
 * @returns all files at or below it, sorted
 */
export function listFiles(path: string): string[] {
  if (!existsSync(path)) return []
  if (!statSync(path).isDirectory()) return [path]
  return readdirSync(path)
    .sort()
    .flatMap((name) => listFiles(join(path, name)))
}
