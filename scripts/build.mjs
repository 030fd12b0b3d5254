/**
 * Builds dist/: the CLI as a bundle, and the library as plain modules. A part is skipped if its
 * inputs have not changed.
 */
import './node-version.mjs'
import { createHash } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, readFileSync, readdirSync, renameSync } from 'node:fs'
import { rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { agentOptions, launcherOptions, commandsOptions } from './bundle.mjs'
import { readCommit } from './commit.mjs'
import { install } from './install.mjs'
import { renderLicences } from './licences.mjs'
import { buildPages } from './page.mjs'
import { root, runTool } from './run.mjs'

const dist = join(root, 'dist')
const BUILD_INPUTS = [
  'docs/runbook.md',
  'src',
  'simulations',
  'scripts',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
]
const HOUR_MS = 3_600_000

/**
 * @param {{ library: boolean }} parts whether to build the library; the CLI is always built
 * @returns {Promise<boolean>} whether the build succeeded
 */
export async function build(parts) {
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
 * @param {string} path a path under dist/
 */
function isLibraryFile(path) {
  const [first = '', ...rest] = relative(dist, path).split(sep)
  return rest.length === 0 ? first.startsWith('index.') : first !== 'chunks'
}

async function buildBundle() {
  console.error('Building the command ...')
  const esbuild = await import('esbuild')
  const threads = {
    'lock-watcher': 'src/features/locks/cli/watcher.ts',
    'swarm-worker': 'simulations/laboratory/swarm/worker.ts',
    'sweep-worker': 'simulations/laboratory/sweep/worker.ts',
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
  writeAtomically(join(dist, 'LICENSES.txt'), renderLicences(built.map(({ metafile }) => metafile)))
  removeStaleChunks(new Set(files.map((file) => file.path)))
  return true
}

async function buildLibrary() {
  // `npm test` checks the types; this step only emits files.
  const done = await runTool('tsc', ['-p', 'tsconfig.build.json', '--noCheck'])
  if (!done.ok || !existsSync(join(dist, 'index.js')) || !existsSync(join(dist, 'index.d.ts')))
    return false
  await documentSettings()
  embedCommit()
  return true
}

/** Defines MURMUR_COMMIT in the library, as esbuild does in the CLI bundle. */
function embedCommit() {
  const path = join(dist, 'agent/system/release.js')
  const definition = `const MURMUR_COMMIT = ${JSON.stringify(readCommit())};`
  writeAtomically(path, `${definition}\n${readFileSync(path, 'utf8')}`)
}

/**
 * Adds each setting's description and default to the declaration files, where an editor finds them.
 * In the source they are values, which types do not carry.
 */
async function documentSettings() {
  const folder = join(dist, 'agent/configuration')
  /** @typedef {{ name?: string, why: string, default: unknown, unit?: string }} Setting */
  /** @type {{ agentSettings: Record<string, Setting> }} */
  const { agentSettings } = await import(pathToFileURL(join(folder, 'settings.js')).href)
  const formatComment = (/** @type {Setting} */ { why, default: value, unit = '' }) =>
    `    /** ${why} Default: ${String(value) === '' ? 'none' : `${String(value)} ${unit}`.trim()}. */\n`

  const tablePath = join(folder, 'settings.d.ts')
  const table = readFileSync(tablePath, 'utf8').replace(
    /^ {4}(?:readonly )?(\w+): \{$/gm,
    (line, /** @type {string} */ key) => {
      const setting = agentSettings[key]
      return setting === undefined ? line : formatComment(setting) + line
    },
  )
  writeAtomically(tablePath, table)

  const aliases = Object.entries(agentSettings)
    .filter(([, { name }]) => name !== undefined)
    .map(
      ([key, setting]) =>
        `${formatComment(setting)}    ${String(setting.name)}: Table['${key}'];\n`,
    )
  const aliasPath = join(folder, 'agent-settings.d.ts')
  const expanded = `type StandardNames = {\n${aliases.join('')}};`
  writeAtomically(
    aliasPath,
    readFileSync(aliasPath, 'utf8').replace(/^type StandardNames = .*?^\};/ms, () => expanded),
  )
}

/**
 * Runs a step, unless it last succeeded with the same input hash and all its outputs still exist.
 *
 * @param {string} part
 * @param {string} hash
 * @param {() => Promise<boolean>} work
 * @param {() => readonly string[]} listOutputs lists the step's outputs; called after the step
 */
export async function once(part, hash, work, listOutputs = () => []) {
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
 * @param {string} path
 * @param {string} text
 * @param {number} [mode]
 */
function writeAtomically(path, text, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true })
  const draft = `${path}.${process.pid}`
  writeFileSync(draft, text)
  chmodSync(draft, mode)
  renameSync(draft, path)
}

/**
 * Removes chunks of earlier builds once they are an hour old. Until then a running agent may still
 * load them.
 *
 * @param {Set<string>} current
 */
function removeStaleChunks(current) {
  for (const path of listFiles(join(dist, 'chunks'))) {
    const old = statSync(path).mtimeMs < Date.now() - HOUR_MS
    if (old && !current.has(path)) rmSync(path)
  }
}

/**
 * Hashes the names and contents of the given files and folders.
 *
 * @param {readonly string[]} paths
 */
export function hashFiles(paths) {
  const hash = createHash('sha256')
  for (const path of paths.flatMap(listFiles)) {
    hash
      .update(`${relative(root, path)}\0`)
      .update(readFileSync(path))
      .update('\0')
  }
  return hash.digest('hex')
}

/**
 * @param {string} path a file or folder, which need not exist
 * @returns {string[]} all files at or below it, sorted
 */
function listFiles(path) {
  if (!existsSync(path)) return []
  if (!statSync(path).isDirectory()) return [path]
  return readdirSync(path)
    .sort()
    .flatMap((name) => listFiles(join(path, name)))
}

if (process.argv[1] !== undefined && resolve(process.argv[1]) === join(root, 'scripts/build.mjs')) {
  install()
  process.exitCode = (await build({ library: true })) ? 0 : 1
}
