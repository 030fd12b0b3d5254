/**
 * Bundles the test files to plain JavaScript. Shared imports go into chunks, which each worker
 * process loads only once.
 */
import { build } from 'esbuild'
import { existsSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../run.mjs'

/** Inside node_modules, so that the bundles can resolve packages. */
const FOLDER = join(root, 'node_modules/.cache/murmuration/tests')
const GLOBALS = new URL('globals.mjs', import.meta.url).href

/**
 * @param {readonly string[]} tests
 * @returns {Promise<{ folder: string, sources: string[] }>} the output folder, and all source files
 *   in the bundle
 */
export async function bundleTests(tests) {
  const left = existsSync(FOLDER) ? readdirSync(FOLDER) : []
  for (const pid of left.filter((name) => !isRunning(Number(name)))) forget(join(FOLDER, pid))
  const outdir = join(FOLDER, String(process.pid))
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
    target: 'node20',
    // Code removed by tree shaking would be reported as covered.
    treeShaking: process.env['NODE_V8_COVERAGE'] === undefined,
    sourcemap: true,
    sourcesContent: false,
    metafile: true,
    logLevel: 'warning',
    plugins: [inPlace, { name: 'globals', setup: ownGlobals }],
  })
  return { folder: outdir, sources: Object.keys(metafile.inputs) }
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
export function forget(folder) {
  rmSync(folder, { recursive: true, force: true })
}

/**
 * @param {string} folder
 * @param {string} test
 */
export function bundled(folder, test) {
  return pathToFileURL(join(folder, relative(root, test).replace(/ts$/, 'mjs'))).href
}

/** @param {import('esbuild').PluginBuild} bundle */
function ownGlobals(bundle) {
  bundle.onResolve({ filter: /^@jest\/globals$/ }, () => ({ path: GLOBALS, external: true }))
}

/**
 * Rewrites `import.meta` paths to the original source location, so that bundled code finds
 * neighbouring files.
 *
 * @type {import('esbuild').Plugin}
 */
export const inPlace = {
  name: 'in place',
  setup: (bundle) => {
    bundle.onLoad({ filter: /\.m?[jt]s$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8')
      const contents = text
        .replace(/import\.meta\.url/g, JSON.stringify(pathToFileURL(path).href))
        .replace(/import\.meta\.dirname/g, JSON.stringify(dirname(path)))
      return contents === text ? null : { contents, loader: 'ts' }
    })
  },
}
