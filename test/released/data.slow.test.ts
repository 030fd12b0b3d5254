/**
 * Checks that this build starts on data directories written by each released build and loses
 * nothing. The directories name their ports, so the test cannot choose them.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { openStoppedNode } from '../../src/agent/disk/offline-recovery.ts'
import { Client } from '../../src/client/client.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { ensureBuilt } from '../harness/live-cluster.ts'
import { reserveReleasedPorts } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { ArchivedCluster } from './archived-cluster.ts'
import { INTERRUPTED_MOVEMENTS, LAST_RELEASE, RELEASES } from './fixtures.ts'
import { HAS_NEW_LEVEL } from '../cluster/feature-levels.ts'

const MEMBERS = ['n1', 'n3', 'n4']
const CONSUL_ADDRESS = '127.0.0.1:23050'
const DELETED_KEYS = ['key-1', 'key-2', 'key-3', 'key-4', 'key-5']
/** The value of the custom setting `app.level`, by feature level. */
const LEVEL_NAMES: Readonly<Record<number, string>> = {
  5: 'five',
  6: 'six',
  7: 'seven',
  8: 'eight',
  9: 'nine',
  10: 'ten',
  11: 'eleven',
  12: 'twelve',
  13: 'thirteen',
  14: 'fourteen',
  15: 'fifteen',
  16: 'sixteen',
}
/** The longest wait for replicas that the API accepts. */
const READ_TIMEOUT_MS = 30_000

beforeAll(ensureBuilt)
beforeAll(reserveReleasedPorts)

type ReadLevel = 'ONE' | 'QUORUM'

/** Returns null for an absent row, and the error for a row that could not be read. */
async function readValues(
  client: Client,
  keys: readonly string[],
  level: ReadLevel = 'QUORUM',
): Promise<unknown[]> {
  const results = await client.batch('shop', { get: keys }, { level, timeout: READ_TIMEOUT_MS })
  return results.map((result) => ('value' in result ? result.value : result))
}

async function expectAllRows(
  { folder }: ArchivedCluster,
  client: Client,
  level: ReadLevel,
): Promise<void> {
  const lines = readFileSync(join(folder, 'rows.csv'), 'utf8').trim().split('\n')
  const rows = lines.map((line) => line.split(',') as [key: string, value: string])
  expect(rows).toHaveLength(300)
  const keys = rows.map(([key]) => key)
  expect(await readValues(client, keys, level)).toEqual(
    rows.map(([key, value]) => (DELETED_KEYS.includes(key) ? null : value)),
  )
}

/** The voters raise a ring that was stored at a lower level without a command. */
function waitForBaseLevel(client: Client): Promise<void> {
  return until(async () => (await client.cluster()).features >= BASE_FEATURE_LEVEL)
}

async function raiseFeatureLevel(cluster: ArchivedCluster, client: Client): Promise<void> {
  if (!HAS_NEW_LEVEL) return
  // The members first have to record that they support the level.
  await until(async () =>
    (await client.doctor()).findings.some(({ code }) => code === 'features.unused'),
  )
  const result = await cluster.runInProcess('config', 'upgrade', '--api', cluster.url('n1'))
  expect(result).toMatchObject({ code: 0 })
}

describe.each(RELEASES)('the data directories of $build', ({ build, level }) => {
  const cluster = new ArchivedCluster()
  const start = (...names: readonly string[]): Promise<void> =>
    build === LAST_RELEASE ? cluster.startProcesses(...names) : cluster.startInProcess(...names)
  let client: Client

  beforeAll(async () => {
    cluster.unpack('data', build)
    await start('n3', 'n4')
    // The stored flags put the Consul API on a random port. The test needs a known one for n1.
    const layout = join(cluster.dir, 'cluster.json')
    writeFileSync(layout, readFileSync(layout, 'utf8').replace('127.0.0.1:0', CONSUL_ADDRESS))
    await start('n1')
    client = new Client({ agents: cluster.url('n1') })
    await until(async () => {
      const statuses = await Promise.all(MEMBERS.map((name) => cluster.status(name)))
      return statuses.every(({ settled, nodes }) => {
        return settled && nodes.filter(({ liveness }) => liveness === 'up').length === 3
      })
    })
    await waitForBaseLevel(client)
  })

  afterAll(() => cluster.close())

  test("keep their members, bans, keyspace and settings, at the last release's level", async () => {
    expect(await client.cluster()).toMatchObject({
      features: BASE_FEATURE_LEVEL,
      members: 3,
      banned: [{ name: 'n2' }],
      keyspaces: [{ name: 'shop' }],
    })
    const { settings } = await client.config()
    // The archive of ec7a2f0c has only custom settings.
    const changed = settings.filter(
      ({ name, value }) => name === 'autoReplaceAfter' && value === 7200,
    )
    expect(changed).toHaveLength(build === 'ec7a2f0c' ? 0 : 1)
  })

  test('keep every row, and no deleted row returns', async () => {
    await expectAllRows(cluster, client, 'QUORUM')
    expect(await readValues(client, ['special'])).toEqual([expect.any(String)])
  })

  if (level >= 2)
    test('keep the fenced row and the custom setting, and fencing tokens still rise', async () => {
      expect(await readValues(client, ['fenced'])).toEqual([expect.any(String)])
      const { settings } = await client.config()
      expect(settings).toContainEqual(expect.objectContaining({ name: 'app.schema', value: '7' }))
      const lock = await client.lock('nightly')
      await lock.release()
      expect(lock.token).toBeGreaterThan(1)
    })

  if (level >= 3)
    test('keep the Consul keys of Patroni', async () => {
      const response = await fetch(`http://${CONSUL_ADDRESS}/v1/kv/service/shop/?recurse=1`)
      expect(await response.json()).toMatchObject([
        { Key: 'service/shop/config' },
        { Key: 'service/shop/initialize' },
      ])
    })

  if (level >= 4)
    test('keep the registered service', async () => {
      expect(await client.services()).toMatchObject([{ name: 'web' }])
    })

  if (level >= 5)
    test('keep the custom setting that names the level', async () => {
      const { settings } = await client.config()
      expect(settings).toContainEqual(
        expect.objectContaining({ name: 'app.level', value: LEVEL_NAMES[level] }),
      )
    })

  if (build === 'ec7a2f0c')
    test('keep the changed weight', async () => {
      const { nodes } = await cluster.status('n1')
      expect(nodes).toContainEqual(expect.objectContaining({ name: 'n4', weight: 0.75 }))
    })

  test('upgrade to the current feature level and keep their rows', async () => {
    await raiseFeatureLevel(cluster, client)
    await until(async () => (await client.cluster()).features === MAX_FEATURE_LEVEL)
    await expectAllRows(cluster, client, 'QUORUM')
    expect(await readValues(client, ['special'])).toEqual([expect.any(String)])
  })
})

test.each(INTERRUPTED_MOVEMENTS)(
  'a movement that $build left in the stage $stage completes, and the ring reaches the highest level',
  async ({ build, command, stage }) => {
    const cluster = new ArchivedCluster()
    try {
      cluster.unpack('moving', build)
      const stopped = await openStoppedNode(join(cluster.dir, 'n1/data'))
      await stopped.close()
      expect(stopped.record.record.moves).toMatchObject([{ stage }])

      const isJoin = command[0] === 'local'
      const members = isJoin ? [...MEMBERS, 'n5'] : MEMBERS
      await cluster.startInProcess(...members)
      const client = new Client({ agents: cluster.url(isJoin ? 'n5' : 'n4') })
      await until(async () => {
        const statuses = await Promise.all(members.map((name) => cluster.status(name)))
        return statuses.every(({ settled }) => settled) && (await client.moves()).moves.length === 0
      })
      const { keyspaces, ...ring } = await client.cluster()
      expect(ring).toMatchObject({
        features: BASE_FEATURE_LEVEL,
        members: members.length,
        banned: [{ name: 'n2' }],
      })
      if (!isJoin)
        expect(keyspaces).toMatchObject([{ replication: 'NetworkTopologyStrategy {dc1=2}' }])

      await raiseFeatureLevel(cluster, client)
      await until(async () => (await client.cluster()).features === MAX_FEATURE_LEVEL)

      // At ONE, the other replicas cannot make up for rows that were not streamed.
      await expectAllRows(cluster, client, 'ONE')
    } finally {
      await cluster.close()
    }
  },
)
