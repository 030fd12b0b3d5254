/**
 * What an operator of the swarm does with a failure: a bug is planted in a copy of the whole
 * command, its swarm finds it and makes it small, and the command that it prints shows it again.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { assertDefined } from '../../src/base/assert.js'
import { readRing } from '../../simulations/laboratory/ring-file.js'
import { bundleOptions } from '../../scripts/bundle.mjs'
import { plant } from './bundle.js'
import { plantedInRing } from './planted-ring.js'

let folder = ''
beforeAll(() => {
  // Under node_modules, so that the packages are found from here as from dist.
  folder = resolve(mkdtempSync(join('node_modules', '.planted-')))
})
afterAll(() => rmSync(folder, { recursive: true }))

/** The copy with the bug in it, as it is typed. */
function murmur(words: string): { readonly status: number | null; readonly stdout: string } {
  const args = [join(folder, 'murmur.js'), ...words.split(' ')]
  return spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
}

test('a planted bug is found, made small, and shown again by the command that is printed', async () => {
  const bug = assertDefined(
    plantedInRing.find((each) => each.bug.startsWith('reads go to the new')),
    'the bug',
  )
  const { plugins = [], ...options } = bundleOptions('src/cli/main.ts', {
    'swarm-worker': 'simulations/laboratory/swarm/worker.ts',
  })
  await build({ ...options, plugins: [plant(bug), ...plugins], outdir: folder, write: true })

  // One seed at a time: each failure that is found is made small, and one will do.
  const tried = (from: number): ReturnType<typeof murmur> =>
    murmur(`simulate swarm --ring --runs 1 --seed ${from}`)
  const first = assertDefined(bug.seed, 'its seed')
  let next = first
  let swarm = tried(next)
  while (swarm.status === 0 && next < first + 20) swarm = tried(++next)
  expect(swarm.status).toBe(1)
  const [, file = '', seed = ''] =
    /reduced to: {2}murmur simulate (ring-\d+\.json) --seed (\d+)/.exec(swarm.stdout) ?? []
  const read = readRing(JSON.parse(readFileSync(join(folder, file), 'utf8')), 'small')
  expect(read).toMatchObject({ kind: 'ring', ring: { name: `ring-${seed}` } })

  const again = murmur(`simulate ${file} --seed ${seed} --show messages`)
  expect(again.status).toBe(1)
  const told = new RegExp(`(\\w+) {2}seed ${seed}, \\d+ nodes, at ([\\d.]+) s`)
  const [, check = 'nobody'] = told.exec(swarm.stdout) ?? []
  expect(again.stdout).toMatch(new RegExp(`^${check} {2}at [\\d.]+ s: n\\d `, 'm'))
  expect(again.stdout).toContain('FAILED')
  // What was said before it failed, in the words of the golden scripts.
  expect(again.stdout).toMatch(/^ +[\d.]+ {2}n\d => n\d {2}rows: ask \{ id \d+; text \w/m)
}, 300_000)
