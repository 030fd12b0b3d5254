/**
 * Bundles the worker threads of the randomized simulation (the swarm), either unchanged or with
 * bugs planted in the source.
 */
import { build, type Plugin } from 'esbuild'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { SourceChange, PlantedBug } from './planted.js'

/**
 * Bundles the regular swarm worker with its unused functions, and a thread that measures its
 * coverage.
 */
export async function bundleCoveredWorker(folder: string): Promise<{ worker: URL; thread: URL }> {
  const entry = 'simulations/command/swarm/worker.ts'
  return {
    worker: await bundleEntry(entry, join(folder, 'worker.mjs'), [], false),
    thread: await bundleEntry(
      'test/simulations/swarm/coverage-thread.ts',
      join(folder, 'thread.mjs'),
      [],
    ),
  }
}

/** Bundles the worker for mutation tests, with the bugs that `plugin` plants. */
export function bundleThread(folder: string, name: string, plugin: Plugin): Promise<URL> {
  return bundleEntry('test/simulations/swarm/thread.ts', join(folder, `${name}.mjs`), [plugin])
}

export async function bundleEntry(
  entry: string,
  outfile: string,
  plugins: Plugin[],
  treeShaking = true,
): Promise<URL> {
  await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    logLevel: 'error',
    plugins,
    treeShaking,
  })
  return pathToFileURL(outfile)
}

export function createBugPlugin(planted: PlantedBug): Plugin {
  return createSourceChangePlugin(planted.bug, listSourceChanges(planted))
}

export function createSourceChangePlugin(name: string, changes: readonly SourceChange[]): Plugin {
  return {
    name,
    setup: (bundle) => {
      for (const file of new Set(changes.map((change) => getSourcePath(change))))
        bundle.onLoad({ filter: new RegExp(`src/${file}$`) }, ({ path }) => {
          const fileChanges = changes.filter((change) => getSourcePath(change) === file)
          return {
            contents: fileChanges.reduce(applySourceChange, readFileSync(path, 'utf8')),
            loader: 'ts',
          }
        })
    },
  }
}

export function listSourceChanges({ also = [], ...first }: PlantedBug): readonly SourceChange[] {
  return [first, ...also]
}

export function getSourcePath({ file }: SourceChange): string {
  return file.includes('/') ? file : `gossip/${file}`
}

export function applySourceChange(text: string, { file, right, wrong }: SourceChange): string {
  const parts = text.split(right)
  if (parts.length !== 2) throw new Error(`${parts.length - 1} places in ${file}: ${right}`)
  return parts.join(wrong)
}
