/**
 * Bundles a test subprocess into a single file. Stripping types from all its imports at each start
 * would take longer than the test itself.
 */
import { build, type Plugin } from 'esbuild'
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

/** Under node_modules so that external packages resolve. */
const CACHE_DIR = resolve('node_modules/.cache/murmuration')

/** @returns the file URL of the bundled module */
export async function bundleTestProgram(source: string): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [source],
    bundle: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    plugins: [preserveImportMeta()],
    write: false,
  })
  const path = resolve(CACHE_DIR, basename(source).replace(/ts$/, 'mjs'))
  mkdirSync(CACHE_DIR, { recursive: true })
  writeFileSync(`${path}.${process.pid}`, outputFiles[0]?.contents ?? '')
  renameSync(`${path}.${process.pid}`, path)
  return pathToFileURL(path).href
}

/**
 * Rewrites `import.meta` paths to the original source location, so that bundled code finds
 * neighbouring files.
 *
 * @param transform is applied to each file first
 */
export function preserveImportMeta(transform = (code: string, _path: string) => code): Plugin {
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
