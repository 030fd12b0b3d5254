/**
 * Bundles the worker threads of the randomized simulation (the swarm), either unchanged or with
 * bugs planted in the source.
 */
import { build, type Plugin } from 'esbuild'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Change, Planted } from './planted.js'

/**
 * Bundles the regular swarm worker.
 * @returns the URL of the bundle
 */
export function bundleWorker(folder: string, name: string): Promise<URL> {
  return bundled('simulations/laboratory/swarm/worker.ts', join(folder, `${name}.mjs`), [])
}

/** Bundles the worker for mutation tests, with the bugs that `plugin` plants. */
export function bundleThread(folder: string, name: string, plugin: Plugin): Promise<URL> {
  return bundled('test/swarm/thread.ts', join(folder, `${name}.mjs`), [plugin])
}

async function bundled(entry: string, outfile: string, plugins: Plugin[]): Promise<URL> {
  await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    logLevel: 'error',
    plugins,
  })
  return pathToFileURL(outfile)
}

export function plant(planted: Planted): Plugin {
  const changes = changesOf(planted)
  return {
    name: planted.bug,
    setup: (bundle) => {
      for (const file of new Set(changes.map((change) => pathOf(change))))
        bundle.onLoad({ filter: new RegExp(`src/${file}$`) }, ({ path }) => {
          const here = changes.filter((change) => pathOf(change) === file)
          return { contents: here.reduce(changed, readFileSync(path, 'utf8')), loader: 'ts' }
        })
    },
  }
}

export function changesOf({ also = [], ...first }: Planted): readonly Change[] {
  return [first, ...also]
}

export function pathOf({ file }: Change): string {
  return file.includes('/') ? file : `gossip/${file}`
}

export function changed(text: string, { file, right, wrong }: Change): string {
  const parts = text.split(right)
  if (parts.length !== 2) throw new Error(`${parts.length - 1} places in ${file}: ${right}`)
  return parts.join(wrong)
}
