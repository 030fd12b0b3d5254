/**
 * Builds and runs the judge, the fault-injection test harness:
 * `node test/linearizability/run.ts --kind rows`. README.md lists its options.
 */
import { execFileSync, spawn } from 'node:child_process'
import { mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'

const here = import.meta.dirname
const root = join(here, '../..')
const folder = join(root, '.murmur/judge')

const args = process.argv.slice(2)
mkdirSync(folder, { recursive: true })
const clock = join(folder, 'clock.so')
// Replace the library by an atomic rename, because concurrent runs may be using it.
const fresh = `${clock}.${process.pid}`
execFileSync('cc', [
  '-std=gnu23',
  '-O2',
  '-shared',
  '-fPIC',
  '-o',
  fresh,
  join(here, 'preload/clock.c'),
  '-ldl',
])
renameSync(fresh, clock)
for (const goArgs of [['vet'], ['test'], ['build', '-o', join(folder, 'judge')]])
  execFileSync('go', [...goArgs, '.'], { cwd: here, stdio: ['ignore', 'ignore', 'inherit'] })

const released = args.includes('--released') ? [] : prepareReleasedBuild()
const programs = ['--share', join(here, 'share.mjs'), '--burst', join(here, 'burst.mjs')]
const own = ['--murmur', join(root, 'dist/murmur.js'), ...programs]
const linkScript = join(root, 'bench/datacenters/delay-link.sh')
const files = ['--clock', clock, '--link-script', linkScript, '--out', join(folder, 'runs')]
const judge = spawn(join(folder, 'judge'), [...own, ...files, ...released, ...args], {
  stdio: 'inherit',
})
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => judge.kill(signal))
judge.on('close', (code) => (process.exitCode = code ?? 2))

/**
 * Builds the last release, which one of the faults mixes into the cluster. Returns the judge's flags
 * for it, or none if it cannot be built from the git history.
 */
function prepareReleasedBuild(): string[] {
  try {
    return ['--released', buildCommit(LAST_RELEASE)]
  } catch (error) {
    console.log(
      `No agents of the release take part. ${error instanceof Error ? error.message : ''}`,
    )
    return []
  }
}
