/** File helpers for the build. */
import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from './run.mjs'

/** The build's output folder. */
export const dist = join(root, 'dist')

/**
 * Writes a file through a rename, so that no reader sees a part of it.
 *
 * @param {string} path
 * @param {string} text
 * @param {number} [mode]
 */
export function writeAtomically(path, text, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true })
  const draft = `${path}.${process.pid}`
  writeFileSync(draft, text)
  chmodSync(draft, mode)
  renameSync(draft, path)
}

/**
 * @param {string} path a file or folder, which need not exist
 * @returns {string[]} all files at or below it, sorted
 */
export function listFiles(path) {
  if (!existsSync(path)) return []
  if (!statSync(path).isDirectory()) return [path]
  return readdirSync(path)
    .sort()
    .flatMap((name) => listFiles(join(path, name)))
}
