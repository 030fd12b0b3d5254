/** Builds stores, and runs `murmur contract --store` on them. */
import { afterAll } from '@jest/globals'
import { build } from 'esbuild'
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { shellQuote } from '../../src/base/text/shell-quote.ts'
import {
  withCluster,
  type TestCluster,
} from '../../src/features/kv/cli/store-contract/test-cluster.ts'
import { waitForExit, type CommandResult } from '../harness/live-cluster.ts'

export const hasGo = spawnSync('go', ['version']).error === undefined

export interface ContractRun {
  readonly child: ChildProcess
  readonly result: Promise<CommandResult>
  /** The run's own temporary directory. */
  readonly directory: string
}

/** Ends the runs and deletes their files after the calling file's tests. */
export function setUpContractRuns() {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-stores-'))
  const runs: ContractRun[] = []
  const clusters: Promise<unknown>[] = []
  const stop = new AbortController()
  setMaxListeners(0, stop.signal)
  afterAll(async () => {
    stop.abort()
    for (const { child } of runs) child.kill()
    await Promise.allSettled([...runs.map(({ result }) => result), ...clusters])
    rmSync(folder, { recursive: true, force: true })
  })

  /** @returns the shell command that starts the store */
  async function buildNodeStore(source: string): Promise<string> {
    const outfile = join(folder, 'store.mjs')
    await build({ bundle: true, platform: 'node', format: 'esm', entryPoints: [source], outfile })
    return [process.execPath, outfile].map(shellQuote).join(' ')
  }

  /** @returns the shell command that starts the store */
  async function buildGoExample(...flags: string[]): Promise<string> {
    const program = join(folder, 'go-store')
    const args = [
      'build',
      '-C',
      'go/store',
      '-buildvcs=false',
      ...flags,
      '-o',
      program,
      './example',
    ]
    await promisify(execFile)('go', args)
    return shellQuote(program)
  }

  function startContract(command: string, ...flags: string[]): ContractRun {
    const directory = mkdtempSync(join(folder, 'run-'))
    const args = ['dist/murmur.js', 'contract', '--store', command, ...flags]
    const child = spawn(process.execPath, args, { env: { ...process.env, TMPDIR: directory } })
    const run = { child, result: waitForExit(child), directory }
    runs.push(run)
    return run
  }

  /** Runs `work` on the contract's cluster, which it must start. */
  function withStores<T>(command: string, work: (cluster: TestCluster) => Promise<T>): Promise<T> {
    const options = {
      command,
      murmur: { program: process.execPath, args: [resolve('dist/murmur.js')] },
      cwd: folder,
      env: process.env,
      directory: mkdtempSync(join(folder, 'run-')),
      signal: stop.signal,
    }
    const run = withCluster(options, work)
    // A test may start a run long before another awaits it.
    clusters.push(run.catch(() => undefined))
    return run
  }

  return { folder, buildNodeStore, buildGoExample, startContract, withStores }
}
