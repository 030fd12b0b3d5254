/** Helpers that run npm and the project's installed tools, with their output passed through. */
import { spawn, spawnSync } from 'node:child_process'
import { constants, setPriority } from 'node:os'
import { fileURLToPath } from 'node:url'

/** The project's folder. */
export const root = fileURLToPath(new URL('..', import.meta.url))

/** Entry scripts under node_modules. Node runs them directly, without a shell. */
const TOOLS = {
  tsc: 'typescript-native/bin/tsc',
  jest: 'jest/bin/jest.js',
  oxlint: 'oxlint/bin/oxlint',
  prettier: 'prettier/bin/prettier.cjs',
  knip: 'knip/bin/knip.js',
}

/**
 * Tuning for jest and knip. A larger young generation saves 10 %, because both allocate many
 * short-lived objects. Delaying optimization saves another 10 %, because most test files end soon
 * after it would start. The baseline compiler (Sparkplug) speeds up the code until then.
 */
const FLAGS = [
  ...['--min-semi-space-size=16', '--max-semi-space-size=32'],
  ...['--interrupt-budget=400000', '--always-sparkplug'],
]

/**
 * tsc, esbuild and tsgolint are written in Go and exit before they run out of memory. Without
 * garbage collection they take a third less time.
 */
process.env['GOGC'] ??= 'off'
process.env['GOMEMLIMIT'] ??= '2GiB'

/**
 * Runs a tool and streams its output.
 *
 * @param {keyof typeof TOOLS} name
 * @param {readonly string[]} args
 * @param {{ yielding?: boolean }} how `yielding` lowers the tool's CPU priority
 * @returns {Promise<{ ok: boolean, text: string }>} `text` is the tool's stderr
 */
export function tool(name, args, { yielding = false } = {}) {
  const flags = name === 'jest' || name === 'knip' ? FLAGS : []
  const path = `${root}node_modules/${TOOLS[name]}`
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [...flags, path, ...args], {
      cwd: root,
      stdio: ['ignore', 'inherit', 'pipe'],
      env: colours(process.env),
    })
    if (yielding && child.pid !== undefined)
      setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL)
    let text = ''
    child.stderr.on('data', (/** @type {Buffer} */ chunk) => {
      process.stderr.write(chunk)
      text += chunk.toString()
    })
    child.on('error', reject)
    child.on('close', (code) => resolve({ ok: code === 0, text }))
  })
}

/**
 * Runs one of the project's TypeScript files through tsx.
 *
 * @param {string} path relative to the project root
 * @param {readonly string[]} args
 * @returns {number} the exit code
 */
export function typescript(path, args) {
  const loader = new URL('../node_modules/tsx/dist/loader.mjs', import.meta.url).href
  const all = ['--import', loader, `${root}${path}`, ...args]
  return spawnSync(process.execPath, all, { stdio: 'inherit' }).status ?? 1
}

/**
 * Runs npm, preferring the npm that started this script.
 *
 * @param {readonly string[]} args
 * @param {string} cwd
 * @returns {boolean} whether it succeeded
 */
export function npm(args, cwd = root) {
  return runNpm(args, { cwd, stdio: 'inherit' }).status === 0
}

/** @returns {string} the URL of the configured npm registry */
export function registry() {
  const { stdout } = runNpm(['config', 'get', 'registry'], { cwd: root, encoding: 'utf8' })
  return String(stdout).trim()
}

/**
 * @param {readonly string[]} args
 * @param {import('node:child_process').SpawnSyncOptions} options
 */
function runNpm(args, options) {
  const own = process.env['npm_execpath']
  if (own?.endsWith('.js')) return spawnSync(process.execPath, [own, ...args], options)
  return spawnSync('npm', args, { ...options, shell: process.platform === 'win32' })
}

/**
 * Runs npm without blocking, and shows only its stderr.
 *
 * @param {readonly string[]} args
 * @param {string} cwd
 * @returns {Promise<boolean>}
 */
export function npmBeside(args, cwd) {
  const own = process.env['npm_execpath']
  const shell = own === undefined && process.platform === 'win32'
  const [program, first] = own?.endsWith('.js') ? [process.execPath, [own]] : ['npm', []]
  const child = spawn(program, [...first, ...args], {
    cwd,
    shell,
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  return new Promise((resolve) => {
    child.on('error', () => resolve(false))
    child.on('close', (code) => resolve(code === 0))
  })
}

/**
 * A tool whose stderr is piped would turn off colours, so force them if this process has a
 * terminal.
 *
 * @param {NodeJS.ProcessEnv} env
 */
function colours(env) {
  const shown = process.stderr.isTTY && env['NO_COLOR'] === undefined
  return shown ? { ...env, FORCE_COLOR: '1' } : env
}
