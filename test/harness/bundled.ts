/**
 * Bundles a test subprocess into a single file. Stripping types from all its imports at each start
 * would take longer than the test itself.
 */
import { build } from 'esbuild'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { preserveImportMeta } from '../../scripts/jest/bundle.mjs'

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
