/**
 * Builds an earlier commit from this checkout's git history, and caches it in `.murmur/released`.
 * Jest's runner builds the last release for every run that imports this file, so that its workers do
 * not build it concurrently.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { findDifference, NPM_CI, readLockPackages } from '../../scripts/install.ts'

export { LAST_RELEASE } from '../released/fixtures.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const CACHE = join(root, '.murmur/released')

/**
 * @returns the path of the commit's CLI, `dist/murmur.js`
 * @throws {Error} if the commit is neither cached nor in the local history
 */
export function buildCommit(commit: string): string {
  const folder = join(CACHE, commit)
  if (!existsSync(folder)) {
    mkdirSync(CACHE, { recursive: true })
    // Only a complete build gets the final name, because another run may look for it meanwhile.
    using staging = mkdtempDisposableSync(`${folder}-`)
    extractSources(commit, staging.path)
    provideDependencies(staging.path)
    execFileSync('npm', ['run', 'build'], { cwd: staging.path, stdio: 'pipe' })
    if (!existsSync(folder)) renameSync(staging.path, folder)
  }
  return join(folder, 'dist/murmur.js')
}

function extractSources(commit: string, folder: string): void {
  const archive = join(folder, 'sources.tar')
  const git = spawnSync('git', ['archive', '--output', archive, commit], { cwd: root })
  if (git.status !== 0)
    throw new Error(
      `Cannot build the release ${commit}, because the git history of this checkout lacks it. ` +
        'Use a full clone (`git fetch --unshallow` completes a shallow one), or put a built ' +
        `checkout of that commit at ${join(CACHE, commit)}.`,
      { cause: git.error ?? String(git.stderr) },
    )
  execFileSync('tar', ['xf', archive, '-C', folder])
  rmSync(archive)
}

/** Shares this checkout's packages if they include those of the commit, and otherwise installs them. */
function provideDependencies(folder: string): void {
  const readLock = (project: string) => readLockPackages(join(project, 'package-lock.json'))
  if (findDifference(readLock(folder), readLock(root)) === null)
    symlinkSync('../../../node_modules', join(folder, 'node_modules'))
  else execFileSync('npm', NPM_CI, { cwd: folder, stdio: 'pipe' })
}
