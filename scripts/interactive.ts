/**
 * Bundles the book's interactive figures, which run the project's own code, for the browser. The
 * bundles are committed, so that mdBook alone can build the book. They are classic scripts, so that
 * they also run from file: URLs, and are not minified, so that diffs are readable.
 */
import { build } from 'esbuild'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { root } from './run.ts'

const folder = join(root, 'book/interactive')

/** @returns the scripts, keyed by their path under book/src */
export async function buildFigureScripts(): Promise<Map<string, string>> {
  const entries = readdirSync(folder).filter((name) => /-(figure|box)[.]ts$/.test(name))
  const { outputFiles } = await build({
    entryPoints: entries.map((name) => join(folder, name)),
    outdir: join(root, 'book/src/interactive'),
    absWorkingDir: root,
    write: false,
    bundle: true,
    platform: 'browser',
    format: 'iife',
    target: 'es2022',
    charset: 'utf8',
    logLevel: 'warning',
  })
  return new Map(outputFiles.map(({ path, text }) => [`interactive/${basename(path)}`, text]))
}

/** Writes the scripts to book/src/interactive, from where mdBook copies them. */
export async function bundleFigures(): Promise<void> {
  mkdirSync(join(root, 'book/src/interactive'), { recursive: true })
  for (const [path, text] of await buildFigureScripts())
    writeFileSync(join(root, 'book/src', path), text)
}
