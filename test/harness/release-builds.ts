/**
 * Builds an earlier commit from this checkout's git history, and caches it in `.murmur/released`.
 * Jest's runner builds the last release for every run that imports this file, so that its workers do
 * not build it concurrently.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  BUNDLING_PACKAGES,
  findDifference,
  selectNeededPackages,
  withResolvedUrls,
  type Entries,
} from '../../scripts/install.mjs'
import { getRegistryUrl } from '../../scripts/run.mjs'

export { LAST_RELEASE } from '../released/fixtures.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
const CACHE = join(root, '.murmur/released')
const BUILD_SCRIPT =
  "import('./scripts/build.mjs').then(async ({ build }) => " +
  'process.exit((await build({ library: true })) ? 0 : 1))'

/**
 * @returns the path of the commit's CLI, `dist/murmur.js`
 * @throws {Error} if the commit is neither cached nor in the local history
 */
export function buildCommit(commit: string): string {
  const folder = join(CACHE, commit)
  if (!existsSync(folder)) {
    mkdirSync(CACHE, { recursive: true })
    // Only a complete build gets the final name, because another run may look for it meanwhile.
    const staging = mkdtempSync(`${folder}-`)
    try {
      extractSources(commit, staging)
      provideDependencies(staging)
      execFileSync(process.execPath, ['-e', BUILD_SCRIPT], { cwd: staging, stdio: 'pipe' })
      if (!existsSync(folder)) renameSync(staging, folder)
    } finally {
      rmSync(staging, { recursive: true, force: true })
    }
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

/**
 * Shares this checkout's packages if they include the versions that the commit's build needs, and
 * otherwise installs only those.
 */
function provideDependencies(folder: string): void {
  const tools = [...BUNDLING_PACKAGES, 'typescript-native', '@types/node']
  const needed = selectNeededPackages(readLockedPackages(folder), tools)
  if (findDifference(needed, readLockedPackages(root)) === null)
    symlinkSync('../../../node_modules', join(folder, 'node_modules'))
  else installPackages(withResolvedUrls(needed, getRegistryUrl()), folder)
}

/** npm runs in a project of its own, because the commit's manifest lists all packages. */
function installPackages(packages: Entries, folder: string): void {
  const project = mkdtempSync(join(folder, 'packages-'))
  const lock = { lockfileVersion: 3, packages }
  writeFileSync(join(project, 'package.json'), JSON.stringify(packages['']))
  writeFileSync(join(project, 'package-lock.json'), JSON.stringify(lock))
  const flags = ['--include=dev', '--ignore-scripts', '--no-audit', '--no-fund']
  execFileSync('npm', ['ci', ...flags], { cwd: project, stdio: 'pipe' })
  renameSync(join(project, 'node_modules'), join(folder, 'node_modules'))
  rmSync(project, { recursive: true })
}

function readLockedPackages(folder: string): Entries {
  const text = readFileSync(join(folder, 'package-lock.json'), 'utf8')
  return (JSON.parse(text) as { packages: Entries }).packages
}
