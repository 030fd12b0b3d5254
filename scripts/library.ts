/**
 * Builds the library in dist/: one JavaScript module and one declaration file for each source file
 * that an entry point reaches. Modules keep their paths below src/, and those of the simulator go
 * to dist/simulations/.
 */
import * as esbuild from 'esbuild'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { gossipEntryOptions } from './bundle.ts'
import { readCommit } from './commit.ts'
import { dist, listFiles, writeAtomically } from './files.ts'
import { manifest } from './node-version.mjs'
import { captureTool } from './run.ts'

/** @returns whether the build succeeded */
export async function buildLibrary(): Promise<boolean> {
  if (!(await emitModules())) return false
  await bundleGossipEntry()
  await documentSettings()
  embedRelease()
  return true
}

async function emitModules() {
  const staging = mkdtempSync(join(tmpdir(), 'murmur-library-'))
  try {
    // `npm test` checks the types; this step only emits files.
    const args = ['-p', 'tsconfig.build.json', '--noCheck', '--rootDir', '.', '--outDir', staging]
    const { ok, output } = await captureTool('tsc', args)
    process.stderr.write(output)
    if (!ok) return false
    for (const path of listFiles(staging)) {
      const segments = relative(staging, path).split(sep)
      const target = join(dist, ...segments.slice(segments[0] === 'src' ? 1 : 0))
      writeAtomically(target, relocateImports(readFileSync(path, 'utf8')))
    }
    return true
  } finally {
    rmSync(staging, { recursive: true, force: true })
  }
}

/**
 * Adjusts imports between src/ and simulations/. The folders are siblings in the source, but in
 * dist/ the first contains the second.
 */
function relocateImports(code: string) {
  return code
    .replace(/((?:from |import\()['"](?:\.\.\/)+)src\//g, '$1')
    .replace(/((?:from |import\()['"](?:\.\.\/)+)\.\.\/simulations\//g, '$1simulations/')
}

/** Replaces the emitted module of `/gossip` with a bundle. */
async function bundleGossipEntry() {
  const { outputFiles } = await esbuild.build(gossipEntryOptions())
  rmSync(join(dist, 'entry/chunks'), { recursive: true, force: true })
  for (const { path, text } of outputFiles) writeAtomically(path, text)
}

/**
 * Defines the version and the commit in the library, as esbuild does in the CLI bundle. In an
 * application's bundle, the library could not find its package.json.
 */
function embedRelease() {
  const path = join(dist, 'agent/system/release.js')
  const definitions = [
    `const MURMUR_VERSION = ${JSON.stringify(manifest.version)};`,
    `const MURMUR_COMMIT = ${JSON.stringify(readCommit())};`,
  ]
  writeAtomically(path, [...definitions, readFileSync(path, 'utf8')].join('\n'))
}

/**
 * Adds each setting's description and default to the declaration files, where an editor finds them.
 * In the source they are values, which types do not carry.
 */
async function documentSettings() {
  const folder = join(dist, 'agent/configuration')
  interface Setting {
    why: string
    default: unknown
    unit?: string
  }
  const { href } = pathToFileURL(join(folder, 'settings.js'))
  const { agentSettings } = (await import(href)) as { agentSettings: Record<string, Setting> }
  const formatComment = ({ why, default: value, unit = '' }: Setting) =>
    `    /** ${why} Default: ${String(value) === '' ? 'none' : `${String(value)} ${unit}`.trim()}. */\n`

  const tablePath = join(folder, 'settings.d.ts')
  const table = readFileSync(tablePath, 'utf8').replace(
    /^ {4}(?:readonly )?(\w+): \{$/gm,
    (line, key: string) => {
      const setting = agentSettings[key]
      return setting === undefined ? line : formatComment(setting) + line
    },
  )
  writeAtomically(tablePath, table)
}
