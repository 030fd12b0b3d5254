/**
 * Builds the library in dist/: the JavaScript modules and the declaration files that an entry point
 * reaches. They keep their paths below src/, and those of the simulator go to dist/simulations/.
 */
import * as esbuild from 'esbuild'
import { mkdtempDisposableSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, sep } from 'node:path'
import { agentSettings } from '../src/agent/configuration/settings.ts'
import type { Setting } from '../src/base/settings/settings.ts'
import { gossipEntryOptions } from './bundle.ts'
import { readCommit } from './commit.ts'
import { dist, listFiles, writeAtomically } from './files.ts'
import { manifest } from './node-version.mjs'
import { captureTool, root } from './run.ts'

/** The text of each file, by its path in dist/. */
type Files = Map<string, string>

/** An import, or the URL of a worker thread. */
const RELATIVE_MODULE = /['"](\.\.?\/[^'"\n]+\.js)['"]/g

/** @returns whether the build succeeded */
export async function buildLibrary(): Promise<boolean> {
  const files = await emitModules()
  if (files === undefined) return false
  // A bundle replaces the emitted module of `/gossip`.
  const { outputFiles } = await esbuild.build(gossipEntryOptions())
  for (const { path, text } of outputFiles) files.set(path, text)
  edit(files, 'agent/system/release.js', embedRelease)
  edit(files, 'agent/configuration/settings.d.ts', documentSettings)
  rmSync(join(dist, 'entry/chunks'), { recursive: true, force: true })
  const reached = listReached(files)
  for (const [path, text] of files)
    if (reached.has(path)) writeAtomically(path, text)
    else rmSync(path, { force: true })
  return true
}

async function emitModules(): Promise<Files | undefined> {
  using staging = mkdtempDisposableSync(join(tmpdir(), 'murmur-library-'))
  // `npm test` checks the types; this step only emits files.
  const args = ['-p', 'tsconfig.build.json', '--noCheck', '--rootDir', '.']
  const { ok, output } = await captureTool('tsc', [...args, '--outDir', staging.path])
  process.stderr.write(output)
  if (!ok) return undefined
  const files: Files = new Map()
  for (const path of listFiles(staging.path)) {
    const segments = relative(staging.path, path).split(sep)
    const target = join(dist, ...segments.slice(segments[0] === 'src' ? 1 : 0))
    files.set(target, relocateImports(readFileSync(path, 'utf8')))
  }
  return files
}

/**
 * Adjusts imports between src/ and simulations/. The folders are siblings in the source, but in
 * dist/ the first contains the second. The compiler also leaves `.ts` in the imports of declarations.
 */
function relocateImports(code: string): string {
  return code
    .replace(/((?:from |import\()['"](?:\.\.\/)+)src\//g, '$1')
    .replace(/((?:from |import\()['"](?:\.\.\/)+)\.\.\/simulations\//g, '$1simulations/')
    .replace(/((?:from |import\(|import |module )['"]\.[^'"\n]+)\.ts(?=['"])/g, '$1.js')
}

/** The compiler emits both files for each source, also if only its types or only its code are used. */
function listReached(files: Files): Set<string> {
  const entries = Object.values(manifest.exports).flatMap((entry) => [entry.default, entry.types])
  const reached = new Set(entries.map((path) => join(root, path)))
  for (const path of reached)
    for (const [, name = ''] of (files.get(path) ?? '').matchAll(RELATIVE_MODULE))
      reached.add(join(path, '..', path.endsWith('.d.ts') ? name.replace(/js$/, 'd.ts') : name))
  return reached
}

function edit(files: Files, name: string, change: (text: string) => string): void {
  const text = files.get(join(dist, name))
  if (text === undefined) throw new Error(`The library has no ${name}.`)
  files.set(join(dist, name), change(text))
}

/**
 * Defines the version and the commit in the library, as esbuild does in the CLI bundle. In an
 * application's bundle, the library could not find its package.json.
 */
function embedRelease(code: string): string {
  return [
    `const MURMUR_VERSION = ${JSON.stringify(manifest.version)};`,
    `const MURMUR_COMMIT = ${JSON.stringify(readCommit())};`,
    code,
  ].join('\n')
}

/**
 * Adds each setting's description and default to the declaration files, where an editor finds them.
 * In the source they are values, which types do not carry.
 */
function documentSettings(declarations: string): string {
  const settings: Record<string, Setting> = agentSettings
  return declarations.replace(/^ {4}(?:readonly )?(\w+): \{$/gm, (line, key: string) => {
    const setting = settings[key]
    if (setting === undefined) return line
    const value = String(setting.default)
    const unit = setting.kind === 'number' ? setting.unit : ''
    return `    /** ${setting.why} Default: ${value === '' ? 'none' : `${value} ${unit}`.trim()}. */\n${line}`
  })
}
