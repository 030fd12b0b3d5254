/**
 * Installs missing dependencies: `npm ci` runs only if node_modules differs from the lock file.
 * Running a cluster needs a third of the packages; the first build or test installs the rest.
 */
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runNpmSync, runNpmAsync, getRegistryUrl, root } from './run.mjs'

/**
 * @typedef {{
 *   name?: string,
 *   version?: string,
 *   integrity?: string,
 *   resolved?: string,
 *   optional?: boolean,
 *   dependencies?: Record<string, string>,
 *   devDependencies?: Record<string, string>,
 *   optionalDependencies?: Record<string, string>
 * }} Entry
 * @typedef {Record<string, Entry>} Entries
 */

/** The dev dependencies that are needed to bundle the CLI. */
export const BUNDLING_PACKAGES = [
  ...['@bomb.sh/tab', '@observablehq/plot', 'cli-progress', 'commander', 'esbuild', 'linkedom'],
  ...['get-east-asian-width', 'markdown-it', 'pdfmake', 'picocolors', 'preact'],
]
/**
 * No dependency needs its install script, since native code is prebuilt. The project's own script
 * would start a second, concurrent build.
 */
const NPM_FLAGS = ['--ignore-scripts', '--no-fund', '--no-audit']
/** The first attempt fails fast and silently; the fallback attempt reports errors. */
const FIRST_ATTEMPT_FLAGS = ['--fetch-retries=0', '--loglevel=silent']
/** npm's record of the packages in node_modules. */
const HIDDEN_LOCKFILE = '.package-lock.json'
const PROGRESS_INTERVAL_MS = { terminal: 200, log: 10_000 }

/** Makes node_modules match the lock file. Exits the process on failure. */
export function install() {
  const lock = readLockPackages('package-lock.json')
  const difference = findDifference(lock, readLockPackages(`node_modules/${HIDDEN_LOCKFILE}`))
  if (difference === null) return
  console.error(`Installing the dependencies (${difference}) ...`)
  const all = ['ci', '--include=dev', ...NPM_FLAGS]
  if (lock !== null) {
    /** @type {object} */
    const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
    const folder = createStagingFolder(manifest, withResolvedUrls(lock, getRegistryUrl()))
    if (commitStagingFolder(folder, runNpmSync([...all, ...FIRST_ATTEMPT_FLAGS], folder))) return
  }
  if (runNpmSync(all)) return
  console.error('The dependencies could not be installed: see what npm says above, then try again.')
  process.exit(1)
}

/** Installs only the packages needed to run a cluster. Exits the process on failure. */
export async function installRuntimePackages() {
  const lock = readLockPackages('package-lock.json')
  const wanted = lock && selectNeededPackages(lock, BUNDLING_PACKAGES)
  if (
    wanted === null ||
    findDifference(wanted, readLockPackages(`node_modules/${HIDDEN_LOCKFILE}`)) === null
  )
    return
  const { '': rootEntry, ...packages } = wanted
  const manifest = {
    name: 'murmuration-cluster',
    version: '0.0.0',
    dependencies: rootEntry?.dependencies ?? {},
  }
  const lockFile = { '': manifest, ...packages }
  const paths = Object.keys(packages).filter((path) => packages[path]?.optional !== true)
  /** @param {Entries} lockPackages @param {readonly string[]} flags */
  const tryInstall = async (lockPackages, flags) => {
    const folder = createStagingFolder(manifest, lockPackages)
    const stop = startProgressDisplay(
      () => paths.filter((path) => existsSync(join(folder, path, 'package.json'))).length,
      paths.length,
    )
    const done = await runNpmAsync(['ci', ...NPM_FLAGS, ...flags], folder)
    stop()
    return commitStagingFolder(folder, done)
  }
  if (await tryInstall(withResolvedUrls(lockFile, getRegistryUrl()), FIRST_ATTEMPT_FLAGS)) return
  if (await tryInstall(lockFile, ['--loglevel=error'])) return
  console.error('The packages could not be installed: see what npm says above, then try again.')
  process.exit(1)
}

/**
 * Creates an empty project for npm to install into, because node_modules may be outdated or
 * incomplete.
 *
 * @param {object} manifest
 * @param {Entries} packages
 * @returns {string}
 */
function createStagingFolder(manifest, packages) {
  const folder = mkdtempSync(join(root, '.installing-'))
  const file = { ...manifest, lockfileVersion: 3, packages }
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest))
  writeFileSync(join(folder, 'package-lock.json'), JSON.stringify(file))
  cpSync(join(root, '.npmrc'), join(folder, '.npmrc'))
  return folder
}

/**
 * Replaces node_modules with the staged one if the installation succeeded.
 *
 * @param {string} folder the staging folder, which is always removed
 * @param {boolean} done whether npm succeeded
 */
function commitStagingFolder(folder, done) {
  const modules = join(root, 'node_modules')
  const staged = join(folder, 'node_modules')
  if (done) {
    mkdirSync(staged, { recursive: true })
    try {
      rmSync(modules, { recursive: true, force: true })
      renameSync(staged, modules)
    } catch {
      // node_modules may be a mount point, as in dev containers, and then only its contents can be
      // replaced.
      replaceContents(modules, staged)
    }
  }
  rmSync(folder, { recursive: true, force: true })
  return done
}

/**
 * Replaces a folder's contents. npm's hidden lock file is copied last, so that an interrupted copy
 * is redone.
 *
 * @param {string} target
 * @param {string} from
 */
function replaceContents(target, from) {
  for (const name of readdirSync(target)) rmSync(join(target, name), { recursive: true })
  const names = readdirSync(from).sort(
    (a, b) => Number(a === HIDDEN_LOCKFILE) - Number(b === HIDDEN_LOCKFILE),
  )
  for (const name of names)
    cpSync(join(from, name), join(target, name), { recursive: true, verbatimSymlinks: true })
}

/**
 * Adds each package's tarball URL, using the path layout common to all registries. Without it npm
 * first downloads each package's full metadata, which takes longer than the rest of the
 * installation.
 *
 * @param {Entries} packages
 * @param {string} from the registry's URL
 * @returns {Entries}
 */
export function withResolvedUrls(packages, from) {
  const all = Object.entries(packages).map(([path, entry]) => {
    if (path === '' || entry.integrity === undefined) return [path, entry]
    const { name = path.replace(/^.*node_modules\//, ''), version } = entry
    const file = `${name.replace(/^.*\//, '')}-${version}.tgz`
    return [path, { ...entry, resolved: `${from.replace(/\/$/, '')}/${name}/-/${file}` }]
  })
  return Object.fromEntries(all)
}

/**
 * @param {() => number} count
 * @param {number} all
 * @returns {() => void} stops the display
 */
function startProgressDisplay(count, all) {
  const isTerminal = process.stderr.isTTY
  const print = () => {
    const text = `Installing ${all} packages: ${count()} are here`
    process.stderr.write(isTerminal ? `\r${text}` : `${text}\n`)
  }
  print()
  const timer = setInterval(
    print,
    isTerminal ? PROGRESS_INTERVAL_MS.terminal : PROGRESS_INTERVAL_MS.log,
  )
  return () => {
    clearInterval(timer)
    print()
    if (isTerminal) process.stderr.write('\n')
  }
}

/**
 * Reduces a lock file to the project's dependencies, the named packages, and everything that they
 * depend on.
 *
 * @param {Entries} lock
 * @param {readonly string[]} names dev dependencies to include
 * @returns {Entries}
 */
export function selectNeededPackages(lock, names) {
  const { dependencies = {}, devDependencies = {} } = lock[''] ?? {}
  const extraDependencies = names.map((name) => [name, devDependencies[name] ?? '*'])
  /** @type {Entries} */
  const needed = {
    '': { dependencies: { ...dependencies, ...Object.fromEntries(extraDependencies) } },
  }
  const pending = ['']
  for (let path = pending.pop(); path !== undefined; path = pending.pop()) {
    const { dependencies: rootEntry, optionalDependencies } = needed[path] ?? {}
    for (const name of Object.keys({ ...rootEntry, ...optionalDependencies })) {
      const found = resolvePackagePath(name, path, lock)
      if (found === undefined || found in needed) continue
      needed[found] = lock[found] ?? {}
      pending.push(found)
    }
  }
  return needed
}

/**
 * Applies Node's module resolution to the paths in a lock file.
 *
 * @param {string} name
 * @param {string} from the path of the importing package
 * @param {Entries} lock
 * @returns {string | undefined}
 */
function resolvePackagePath(name, from, lock) {
  for (let folder = from; ; folder = folder.replace(/(^|\/)node_modules\/(@[^/]+\/)?[^/]+$/, '')) {
    const path = `${folder === '' ? '' : `${folder}/`}node_modules/${name}`
    if (path in lock) return path
    if (folder === '') return undefined
  }
}

/**
 * @param {Entries | null} wanted the packages in the lock file
 * @param {Entries | null} present the packages in node_modules
 * @returns {string | null} a description of the first difference, or null if there is none
 */
export function findDifference(wanted, present) {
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

/**
 * @param {string} path
 * @returns {Entries | null} the packages of a lock file, or null if it cannot be read
 */
function readLockPackages(path) {
  try {
    const text = readFileSync(`${root}${path}`, 'utf8')
    return /** @type {{ packages: Entries }} */ (JSON.parse(text)).packages
  } catch {
    return null
  }
}
