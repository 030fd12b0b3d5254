/** Spells suggested commands the way the user invoked this one, so that they can be pasted. */
import { basename, relative } from 'node:path'
import { shellQuote } from '../../../base/text/shell-quote.ts'
import { LOCAL_DIR } from '../../../cli/client/local-cluster-directory.ts'

/** How the user called this command: `murmur` or `node dist/murmur.js`. */
export function getInvocationName(path = process.argv[1], cwd = process.cwd()): string {
  if (path === undefined || basename(path) === 'murmur') return 'murmur'
  return `node ${shellQuote(shortenPath(path, cwd))}`
}

/** The arguments with which `murmur local` finds this cluster; none for the default directory. */
export function getDirArguments(dir: string, cwd = process.cwd()): readonly string[] {
  const path = shortenPath(dir, cwd)
  return path === LOCAL_DIR ? [] : ['--dir', path]
}

/** `getDirArguments` as the end of a command line. */
export function formatDirFlag(dir: string, cwd = process.cwd()): string {
  return getDirArguments(dir, cwd)
    .map((word) => ` ${shellQuote(word)}`)
    .join('')
}

/** A path relative to the working directory, if it is below that. */
function shortenPath(path: string, cwd: string): string {
  const found = relative(cwd, path) || '.'
  return found.startsWith('..') ? path : found
}
