/**
 * Bundles the test files to plain JavaScript. Shared imports go into chunks, which each worker
 * process loads only once.
 */
import { build } from 'esbuild'
import { existsSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../run.mjs'
import { createInstrumenter } from './coverage.mjs'

/** Inside node_modules, so that the bundles can resolve packages. */
const CACHE_FOLDER = join(root, 'node_modules/.cache/murmuration/tests')
const GLOBALS_URL = new URL('globals.mjs', import.meta.url).href

/** Node caches modules by URL, so each run of watch mode needs a folder of its own. */
let runCount = 0

/**
 * @param {readonly string[]} tests
 * @param {{ coverage: boolean }} options whether to count the statements that the tests execute
 * @returns {Promise<{ folder: string, sources: string[] }>} the output folder, and all source files
 *   in the bundle
 */
export async function bundleTests(tests, { coverage }) {
  const leftovers = existsSync(CACHE_FOLDER) ? readdirSync(CACHE_FOLDER) : []
  for (const name of leftovers.filter((name) => !isRunning(parseInt(name))))
    removeBundle(join(CACHE_FOLDER, name))
  const outdir = join(CACHE_FOLDER, `${process.pid}-${++runCount}`)
  const transform = coverage ? createInstrumenter() : readSourceOverrides()
  const { metafile } = await build({
    entryPoints: [...tests],
    absWorkingDir: root,
    outdir,
    outbase: root,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    splitting: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    sourcemap: true,
    sourcesContent: false,
    metafile: true,
    logLevel: 'warning',
    plugins: [
      preserveImportMeta((code, path) => shiftSeeds(transform(code, path), path)),
      { name: 'globals', setup: redirectJestGlobals },
    ],
  })
  return { folder: outdir, sources: Object.keys(metafile.inputs) }
}

/**
 * Lets a test run other tests against changed source, such as with a planted bug. The variable names
 * a JSON file with the new text by absolute path.
 *
 * @returns {(code: string, path: string) => string}
 */
function readSourceOverrides() {
  const file = process.env['TESTS_SOURCE_OVERRIDES']
  /** @type {Record<string, string>} */
  const overrides = file === undefined ? {} : JSON.parse(readFileSync(file, 'utf8'))
  return (code, path) => overrides[path] ?? code
}

/**
 * Adds TESTS_SEED_SHIFT to the seeds of the tests and the simulator. The variable is read at each
 * call, so that test/harness/seed-shift.ts can exempt tests. The product derives its seeds from its
 * inputs, and stays unchanged.
 *
 * @param {string} code
 * @param {string} path
 */
function shiftSeeds(code, path) {
  if (process.env['TESTS_SEED_SHIFT'] === undefined || path.startsWith(join(root, 'src', sep)))
    return code
  const shifted = '((seed) => Random.from(seed + Number(process.env.TESTS_SEED_SHIFT)))('
  // `Object` returns the function. A leading parenthesis would continue the previous statement.
  return code.replace(/\bRandom\.from\(/g, `Object${shifted}`)
}

/** @param {number} pid the process of an earlier test run; a killed run leaves its folder behind */
function isRunning(pid) {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

/** @param {string} folder */
export function removeBundle(folder) {
  rmSync(folder, { recursive: true, force: true })
}

/**
 * @param {string} folder
 * @param {string} test
 */
export function bundledTestUrl(folder, test) {
  return pathToFileURL(join(folder, relative(root, test).replace(/ts$/, 'mjs'))).href
}

/** @param {import('esbuild').PluginBuild} bundle */
function redirectJestGlobals(bundle) {
  bundle.onResolve({ filter: /^@jest\/globals$/ }, () => ({ path: GLOBALS_URL, external: true }))
}

/**
 * Rewrites `import.meta` paths to the original source location, so that bundled code finds
 * neighbouring files.
 *
 * @param {(code: string, path: string) => string} transform is applied to each file first
 * @returns {import('esbuild').Plugin}
 */
export function preserveImportMeta(transform = (code) => code) {
  return {
    name: 'preserve import.meta',
    setup: (bundle) => {
      bundle.onLoad({ filter: /\.m?[jt]s$/ }, ({ path }) => {
        const text = readFileSync(path, 'utf8')
        const contents = transform(text, path)
          .replace(/import\.meta\.url/g, JSON.stringify(pathToFileURL(path).href))
          .replace(/import\.meta\.dirname/g, JSON.stringify(dirname(path)))
        return contents === text ? null : { contents, loader: 'ts' }
      })
    },
  }
}
