/** Saves snapshots of a ring of two builds while the newer node yields to writes. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { Client } from '../../src/client/client.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { until } from '../harness/until.ts'

/** Their former values do not fit into a scan's memory. */
const KEYS = Array.from({ length: 100 }, (_, i) => `key-${i}`)
const VALUE = 'v'.repeat(100_000)

/** Preloaded into an agent, whose disk then cannot create the folder for overwritten rows. */
const FAILING_DISK = `
  const files = require('node:fs/promises')
  const { mkdtemp } = files
  files.mkdtemp = (prefix) => (prefix.endsWith('scan-') ? Promise.reject(new Error('NO_FOLDER')) : mkdtemp(prefix))
  require('node:module').syncBuiltinESMExports()`

const cluster = new LiveCluster()
const builds = { old: '', new: cluster.program }

function murmur(build: keyof typeof builds, ...args: string[]) {
  cluster.program = builds[build]
  return cluster.murmur(...args)
}

async function run(build: keyof typeof builds, ...args: string[]): Promise<void> {
  const { code, err } = await murmur(build, ...args)
  if (code !== 0) throw new Error(`murmur ${args.join(' ')} exited with ${code}: ${err}`)
}

beforeAll(async () => {
  await ensureBuilt()
  builds.old = buildCommit(LAST_RELEASE)
  const flags = ['-n', '2', '--expect', '2', '--base-port', String(await freeBasePort())]
  // The snapshots then need 40 s, unless the test lifts the limit.
  const settings = ['--kv', '--min-free-disk', '1', '--stream-throughput', '1']
  await run('old', 'local', 'up', ...flags, '--detach', '--', ...settings)
  await new Client({ agents: cluster.url('n1') }).ensureKeyspace('shop', { dc1: 2 })
  const preload = join(cluster.folder, 'failing-disk.cjs')
  writeFileSync(preload, FAILING_DISK)
  const { env } = process
  process.env = { ...env, NODE_OPTIONS: `--require ${JSON.stringify(preload)}` }
  await run('new', 'local', 'restart', 'n2').finally(() => (process.env = env))
})

afterAll(() => cluster.close())

test(`the commands and agents of ${LAST_RELEASE} and of this build save a snapshot that yields with --partial, and otherwise fail`, async () => {
  const client = new Client({ agents: cluster.url('n2') })
  const writeRows = async (): Promise<void> => {
    for (const key of KEYS) await client.put('shop', key, VALUE, { level: 'ALL', timeout: 30_000 })
  }
  await until(async () =>
    (await cluster.status('n1')).nodes.every(({ liveness }) => liveness === 'up'),
  )
  await writeRows()
  const pairings = [
    ['old', 'n1'],
    ['new', 'n1'],
    ['old', 'n2'],
    ['new', 'n2'],
  ] as const
  const saves = pairings.map(([build, agent]) =>
    murmur(
      build,
      'snapshot',
      'save',
      `${build}-${agent}`,
      '--partial',
      '--api',
      cluster.url(agent),
    ),
  )
  const strictSaves = pairings.map(([build, agent]) =>
    murmur(build, 'snapshot', 'save', 'strict', '--api', cluster.url(agent)),
  )
  await until(async () => {
    await writeRows()
    const log = readFileSync(join(cluster.dir, 'n2/log/err'), 'utf8')
    return log.match(/NO_FOLDER/g)?.length === saves.length + strictSaves.length
  }, 'a warning for each snapshot')
  for (const node of ['n1', 'n2'])
    await run(
      'new',
      'config',
      'set',
      'streamThroughput',
      '0',
      '--node',
      node,
      '--api',
      cluster.url(node),
    )

  const results = await Promise.all(saves)
  expect(results).toMatchObject([{ code: 0 }, { code: 0 }, { code: 0 }, { code: 0 }])
  expect(await Promise.all(strictSaves)).toMatchObject(pairings.map(() => ({ code: 1 })))
  expect(results.at(-1)?.err).toContain('n2')
  for (const pairing of pairings) {
    const file = gunzipSync(readFileSync(join(cluster.folder, pairing.join('-'))))
    const lines = file.toString().trimEnd().split('\n')
    expect(lines[KEYS.length + 1]?.trim()).toBe(`{"rows":${KEYS.length}}`)
    const { out } = await murmur('new', 'snapshot', 'list', '--json', pairing.join('-'))
    expect(JSON.parse(out)).toMatchObject([{ short: ['shop'] }])
  }
})
