/**
 * End-to-end test of reproducing a swarm failure. A bug is planted in a copy of the CLI, the swarm
 * finds and shrinks it, and the printed command must reproduce it.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { assertDefined } from '../../../src/base/assert.ts'
import { parseRingScenario } from '../../../simulations/command/ring-file.ts'
import { bundleOptions } from '../../../scripts/bundle.ts'
import { createBugPlugin } from './bundle.ts'
import { ringBugs } from './planted-ring.ts'

let folder = ''
beforeAll(() => {
  // The folder is under node_modules so that dependencies resolve as they do from dist.
  folder = resolve(mkdtempSync(join('node_modules', '.planted-')))
})
afterAll(() => rmSync(folder, { recursive: true }))

/** Runs the copy of the CLI that has the bug. */
function runMurmur(commandLine: string): {
  readonly status: number | null
  readonly stdout: string
} {
  const args = [join(folder, 'murmur.js'), ...commandLine.split(' ')]
  return spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
}

test('a planted bug is found, shrunk, and reproduced by the printed command', async () => {
  const bug = assertDefined(
    ringBugs.find((each) => each.bug.startsWith('reads go to the new')),
    'the bug',
  )
  const { plugins = [], ...options } = bundleOptions('src/cli/main.ts')
  await build({
    ...options,
    entryPoints: {
      murmur: 'src/cli/main.ts',
      'swarm-worker': 'simulations/command/swarm/worker.ts',
    },
    plugins: [createBugPlugin(bug), ...plugins],
    outdir: folder,
    write: true,
  })

  // Run one seed at a time, because every failure is shrunk and one is enough.
  const runSwarmSeed = (from: number): ReturnType<typeof runMurmur> =>
    runMurmur(`simulate swarm --ring --runs 1 --seed ${from}`)
  const first = assertDefined(bug.seed, 'its seed')
  let next = first
  let swarm = runSwarmSeed(next)
  while (swarm.status === 0 && next < first + 20) swarm = runSwarmSeed(++next)
  expect(swarm.status).toBe(1)
  const [, file = '', seed = ''] =
    /reduced to: {2}murmur simulate (ring-\d+\.json) --seed (\d+)/.exec(swarm.stdout) ?? []
  const parsed = parseRingScenario(JSON.parse(readFileSync(join(folder, file), 'utf8')), 'small')
  expect(parsed).toMatchObject({ kind: 'ring', ring: { name: `ring-${seed}` } })

  const replay = runMurmur(`simulate ${file} --seed ${seed} --show messages`)
  expect(replay.status).toBe(1)
  const failurePattern = new RegExp(`(\\w+) {2}seed ${seed}, \\d+ nodes, at ([\\d.]+) s`)
  const [, check = 'nobody'] = failurePattern.exec(swarm.stdout) ?? []
  expect(replay.stdout).toMatch(new RegExp(`^${check} {2}at [\\d.]+ s: n\\d `, 'm'))
  expect(replay.stdout).toContain('FAILED')
  // The output includes the messages before the failure, in the format of the golden scripts.
  expect(replay.stdout).toMatch(/^ +[\d.]+ {2}n\d => n\d {2}rows: request \{ id \d+; method \w/m)
}, 300_000)
