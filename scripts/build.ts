/**
 * Builds dist/: the CLI as a bundle, and the library as plain modules. A part is skipped if its
 * inputs have not changed.
 */
import * as esbuild from 'esbuild'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs'
import { basename, join, relative, sep } from 'node:path'
import { agentOptions, launcherOptions, commandsOptions } from './bundle.ts'
import { readCommit } from './commit.ts'
import { dist, listFiles, writeAtomically } from './files.ts'
import { buildLibrary } from './library.ts'
import { renderLicences } from './licences.ts'
import { updateNodeClasses } from './node-classes.ts'
import { buildPages } from './page.ts'
import { root } from './run.ts'

const BUILD_INPUTS = [
  'docs/runbook.md',
  'docs/recovery.md',
  'src',
  'simulations',
  'scripts',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
]
const LOCK_WATCHER = 'src/features/locks/cli/watcher.ts'
const HOUR_MS = 3_600_000

/**
 * @param parts whether to build the library; the CLI is always built
 * @returns whether the build succeeded
 */
export async function build(parts: { library: boolean }): Promise<boolean> {
  updateNodeClasses()
  const hash = `${hashFiles(BUILD_INPUTS.map((name) => join(root, name)))} ${readCommit() ?? ''}`
  const done = await Promise.all([
    once('bundle', hash, buildBundle, () =>
      listBuiltFiles().filter((path) => !isLibraryFile(path)),
    ),
    !parts.library ||
      once('library', hash, buildLibrary, () => listBuiltFiles().filter(isLibraryFile)),
  ])
  return done.every((each) => each)
}

/** Lists the files in dist/, except the stamp files. */
function listBuiltFiles() {
  return listFiles(dist).filter((path) => !basename(path).startsWith('.'))
}

/**
 * Whether a file belongs to the library rather than the CLI.
 *
 * @param path a path under dist/
 */
function isLibraryFile(path: string) {
  const [first = '', ...rest] = relative(dist, path).split(sep)
  return rest.length === 0 ? first.startsWith('index.') : first !== 'chunks'
}

async function buildBundle() {
  console.error('Building the command ...')
  const threads = {
    // The locks feature may have been deleted.
    ...(existsSync(join(root, LOCK_WATCHER)) && { 'lock-watcher': LOCK_WATCHER }),
    'swarm-worker': 'simulations/command/swarm/worker.ts',
    'simulation-worker': 'simulations/command/runner/worker.ts',
  }
  const bundles = [launcherOptions(), commandsOptions(threads), agentOptions()]
  const built = await Promise.all([
    buildPages(),
    ...bundles.map((options) => esbuild.build({ ...options, metafile: true })),
  ]).catch(() => null)
  if (built === null) return false
  const [pages, ...results] = built
  const files = results.flatMap((result) => result.outputFiles)
  const main = join(dist, 'murmur.js')
  // Write the chunks before the entry point, each atomically, so that a CLI started meanwhile is
  // complete.
  for (const file of files.filter((each) => each.path !== main))
    writeAtomically(file.path, file.text)
  for (const file of files.filter((each) => each.path === main))
    writeAtomically(main, file.text, 0o755)
  writeAtomically(join(dist, 'dashboard.html'), pages.dashboard)
  writeAtomically(join(dist, 'runbook.html'), pages.runbook)
  writeAtomically(join(dist, 'doctor-report.html'), pages.report)
  writeAtomically(join(dist, 'LICENSES.txt'), renderLicences(built.map(({ metafile }) => metafile)))
  removeStaleChunks(new Set(files.map((file) => file.path)))
  return true
}

/**
 * Runs a step, unless it last succeeded with the same input hash and all its outputs still exist.
 *
 * @param listOutputs lists the step's outputs; called after the step
 */
export async function once(
  part: string,
  hash: string,
  work: () => Promise<boolean>,
  listOutputs: () => readonly string[] = () => [],
) {
  const stamp = join(dist, `.${part}`)
  const [last, ...files] = existsSync(stamp) ? readFileSync(stamp, 'utf8').split('\n') : []
  if (last === hash && files.every((file) => existsSync(join(dist, file)))) return true
  rmSync(stamp, { force: true })
  const done = await work()
  if (done)
    writeAtomically(stamp, [hash, ...listOutputs().map((path) => relative(dist, path))].join('\n'))
  return done
}

/**
 * Removes chunks of earlier builds once they are an hour old. Until then a running agent may still
 * load them.
 */
function removeStaleChunks(current: Set<string>) {
  for (const path of listFiles(join(dist, 'chunks'))) {
    const old = statSync(path).mtimeMs < Date.now() - HOUR_MS
    if (old && !current.has(path)) rmSync(path)
  }
}

/** Hashes the names and contents of the given files and folders. */
function hashFiles(paths: readonly string[]) {
  const hash = createHash('sha256')
  for (const path of paths.flatMap(listFiles)) {
    hash
      .update(`${relative(root, path)}\0`)
      .update(readFileSync(path))
      .update('\0')
  }
  return hash.digest('hex')
}

if (process.argv[1] === import.meta.filename) {
  process.exitCode = (await build({ library: true })) ? 0 : 1
}
