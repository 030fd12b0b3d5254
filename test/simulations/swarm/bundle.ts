/**
 * Bundles the worker threads of the randomized simulation (the swarm), either unchanged or with
 * bugs planted in the source.
 */
import { build, type Plugin } from 'esbuild'
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { SourceChange, PlantedBug } from './planted.ts'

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
    target: 'node26',
    logLevel: 'error',
    plugins,
    treeShaking,
  })
  return pathToFileURL(outfile)
}

/** Plants one bug, without a switch. */
export function createBugPlugin(planted: PlantedBug): Plugin {
  const sources = new Map<string, string>()
  for (const change of listSourceChanges(planted)) {
    const path = getSourcePath(change)
    const text = sources.get(path) ?? readFileSync(join('src', path), 'utf8')
    sources.set(path, applySourceChange(text, change))
  }
  return createSourcePlugin(sources)
}

/** @param sources the changed text, by path relative to `src` */
export function createSourcePlugin(sources: ReadonlyMap<string, string>): Plugin {
  return {
    name: 'planted bugs',
    setup: (bundle) => {
      for (const [path, contents] of sources) {
        const filter = new RegExp(`${posix.join('src', path)}$`)
        bundle.onLoad({ filter }, () => ({ contents, loader: 'ts' }))
      }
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
