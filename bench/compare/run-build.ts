/** Runs situations on one build, on all cores. */
import { fork, type ChildProcess } from 'node:child_process'
import { existsSync, mkdtempDisposableSync, readdirSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { basename, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import type { RunResult } from './situation.ts'
import type { RunRequest } from './worker.ts'

export const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const WORKER = join(ROOT, 'bench/compare/worker.ts')

/**
 * @param checkout the folder with the build's sources
 * @throws {Error} if the build lacks a module or an export that the worker imports
 */
export async function runOnBuild(
  checkout: string,
  requests: readonly RunRequest[],
  onResult: (request: RunRequest, result: RunResult) => void,
): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-compare-'))
  const script = join(folder.path, 'worker.mjs')
  await bundleWorker(checkout, script)
  const queue = requests.values()
  const work = async (): Promise<void> => {
    let worker: ChildProcess | undefined
    for (const request of queue) {
      if (worker?.connected !== true) worker = fork(script, { execArgv: [] })
      onResult(request, await call(worker, request))
    }
    worker?.kill()
  }
  await Promise.all(Array.from({ length: availableParallelism() }, work))
}

/** Bundles this checkout's measuring code with the product and the simulator of another one. */
async function bundleWorker(checkout: string, outfile: string): Promise<void> {
  await build({
    entryPoints: [WORKER],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    logLevel: 'silent',
    plugins: [
      {
        name: 'other checkout',
        setup: (plugin) =>
          plugin.onResolve({ filter: /^\.\.\/\.\.\// }, ({ path, resolveDir }) => {
            if (resolveDir !== resolve(WORKER, '..')) return undefined
            const source = relative(ROOT, resolve(resolveDir, path))
            return { path: findSource(checkout, source) }
          }),
      },
    ],
  })
}

/** A build from before a file was moved has it under the same name in another subfolder. */
function findSource(checkout: string, source: string): string {
  if (existsSync(join(checkout, source))) return join(checkout, source)
  const folder = join(checkout, source.slice(0, source.indexOf(sep)))
  const [match, ...others] = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    (path) => basename(path) === basename(source),
  )
  if (match === undefined || others.length > 0)
    throw new Error(`${folder} must have exactly one file named ${basename(source)}`)
  return join(folder, match)
}

function call(worker: ChildProcess, request: RunRequest): Promise<RunResult> {
  return new Promise((onResult) => {
    const onExit = (code: number | null, signal: string | null): void =>
      onResult({ error: `seed ${request.seed}: the worker exited with ${code ?? signal}` })
    worker.once('exit', onExit).once('message', (result: RunResult) => {
      worker.off('exit', onExit)
      onResult(result)
    })
    worker.send(request)
  })
}
