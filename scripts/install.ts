/** Runs `npm ci` if node_modules differs from the lock file. */
import { spawnSync } from 'node:child_process'
import { lstatSync, readFileSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './run.ts'

type Entries = Record<string, { version?: string; integrity?: string; optional?: boolean }>

/**
 * NODE_ENV=production would omit the tools of the build. No dependency needs its install script,
 * since native code is prebuilt, and the project's own would start a second build.
 */
export const NPM_CI = ['ci', '--include=dev', '--ignore-scripts', '--loglevel=error']

/** Makes node_modules match the lock file. Exits the process on failure. */
export function install() {
  const modules = join(root, 'node_modules')
  const difference = findDifference(
    readLockPackages(join(root, 'package-lock.json')),
    readLockPackages(join(modules, '.package-lock.json')),
  )
  if (difference === null) return
  console.error(`Installing the dependencies (${difference}) ...`)
  // npm would empty the link's target, which belongs to another checkout.
  if (lstatSync(modules, { throwIfNoEntry: false })?.isSymbolicLink()) unlinkSync(modules)
  const { status } = spawnSync('npm', NPM_CI, { cwd: root, stdio: ['ignore', 2, 2] })
  if (status === 0) return
  console.error('The dependencies could not be installed: see what npm says above, then try again.')
  process.exit(1)
}

/**
 * @param wanted the packages in the lock file
 * @param present the packages in node_modules
 * @returns a description of the first difference, or null if there is none
 */
export function findDifference(wanted: Entries | null, present: Entries | null): string | null {
  if (wanted === null) return 'there is no lock file'
  if (present === null) return 'none is installed yet'
  for (const [path, entry] of Object.entries(wanted)) {
    if (path === '') continue
    const found = present[path]
    if (found === undefined && entry.optional === true) continue
    if (found === undefined) return `${path} is missing`
    const same = found.version === entry.version && found.integrity === entry.integrity
    if (!same) return `${path} is not the one of the lock file`
  }
  return null
}

/** @returns the packages of a lock file, or null if it cannot be read */
export function readLockPackages(path: string): Entries | null {
  try {
    return (JSON.parse(readFileSync(path, 'utf8')) as { packages: Entries }).packages
  } catch {
    return null
  }
}
