/** Spells suggested commands the way the user invoked this one, so that they can be pasted. */
import { basename, relative } from 'node:path'
import { shellWord } from '../../base/shell-word.js'
import { LOCAL_DIR } from './directory.js'

/** How the user called this command: `murmur` or `node dist/murmur.js`. */
export function ownName(path = process.argv[1], cwd = process.cwd()): string {
  if (path === undefined || basename(path) === 'murmur') return 'murmur'
  return `node ${shellWord(near(path, cwd))}`
}

/** The arguments with which `murmur local` finds this cluster; none for the default directory. */
export function dirArguments(dir: string, cwd = process.cwd()): readonly string[] {
  const path = near(dir, cwd)
  return path === LOCAL_DIR ? [] : ['--dir', path]
}

/** `dirArguments` as the end of a command line. */
export function dirFlag(dir: string, cwd = process.cwd()): string {
  return dirArguments(dir, cwd)
    .map((word) => ` ${shellWord(word)}`)
    .join('')
}

/** A path relative to the working directory, if it is below that. */
function near(path: string, cwd: string): string {
  const found = relative(cwd, path) || '.'
  return found.startsWith('..') ? path : found
}
