/**
 * Checks that this build starts on data directories written by each released build and loses
 * nothing. The directories name their ports, so the test cannot choose them.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { openStoppedNode } from '../../src/agent/disk/offline-recovery.js'
import { Client } from '../../src/client/client.js'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'
import { ensureBuilt, LiveCluster } from '../harness/live-cluster.js'
import { reserveReleasedPorts } from '../harness/ports.js'
import { until } from '../harness/until.js'
import { INTERRUPTED_MOVEMENTS, RELEASED_BUILDS } from './fixtures.js'

const MEMBERS = ['n1', 'n3', 'n4']
const CONSUL_ADDRESS = '127.0.0.1:23050'
const DELETED_KEYS = ['key-1', 'key-2', 'key-3', 'key-4', 'key-5']
/** The longest wait for replicas that the API accepts. */
const READ_TIMEOUT_MS = 30_000

beforeAll(ensureBuilt)
beforeAll(reserveReleasedPorts)

async function expectAllRows(
  { folder }: LiveCluster,
  readValues: (keys: readonly string[]) => Promise<(string | undefined)[]>,
): Promise<void> {
  const lines = readFileSync(join(folder, 'rows.csv'), 'utf8').trim().split('\n')
  const rows = lines.map((line) => line.split(',') as [key: string, value: string])
  expect(rows).toHaveLength(300)
  expect(await readValues(rows.map(([key]) => key))).toEqual(
    rows.map(([key, value]) => (DELETED_KEYS.includes(key) ? undefined : value)),
  )
}

describe.each(RELEASED_BUILDS.map((build, index) => ({ build, level: index + 1 })))(
  'the data directories of $build',
  ({ build, level }) => {
    const cluster = new LiveCluster()
    let client: Client

    beforeAll(async () => {
      execFileSync('tar', ['xzf', `test/released/data-${build}.tgz`, '-C', cluster.folder])
      expect(await cluster.murmur('local', 'restart', 'n3', 'n4')).toMatchObject({ code: 0 })
      // The stored flags put the Consul API on a random port. The test needs a known one for n1.
      const layout = join(cluster.dir, 'cluster.json')
      writeFileSync(layout, readFileSync(layout, 'utf8').replace('127.0.0.1:0', CONSUL_ADDRESS))
      expect(await cluster.murmur('local', 'restart', 'n1')).toMatchObject({ code: 0 })
      client = new Client({ agents: cluster.url('n1') })
      await until(async () => {
        const statuses = await Promise.all(MEMBERS.map((name) => cluster.status(name)))
        return statuses.every(({ settled, nodes }) => {
          return settled && nodes.filter(({ liveness }) => liveness === 'up').length === 3
        })
      })
    })

    afterAll(() => cluster.close())

    async function readValue(key: string): Promise<string | undefined> {
      const { value } = await client.get('shop', key, { timeout: READ_TIMEOUT_MS })
      return value ?? undefined
    }

    /** Reads one row at a time, so that no read waits behind the others on a slow machine. */
    async function readValues(keys: readonly string[]): Promise<(string | undefined)[]> {
      const values = []
      for (const key of keys) values.push(await readValue(key))
      return values
    }

    test('keep their members, bans, keyspace, settings and feature level', async () => {
      expect(await client.cluster()).toMatchObject({
        features: level,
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
      await expectAllRows(cluster, readValues)
      expect(await readValue('special')).toBeDefined()
    })

    if (level >= 2)
      test('keep the fenced row and the custom setting, and fencing tokens still rise', async () => {
        expect(await readValue('fenced')).toBeDefined()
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
          expect.objectContaining({ name: 'app.level', value: level === 5 ? 'five' : 'six' }),
        )
      })

    if (level >= 6)
      test('keep the changed weight', async () => {
        const { nodes } = await cluster.status('n1')
        expect(nodes).toContainEqual(expect.objectContaining({ name: 'n4', weight: 0.75 }))
      })

    if (level < MAX_FEATURE_LEVEL)
      test('upgrade to the current feature level and keep their rows', async () => {
        const keys = ['key-5', 'key-6', 'special']
        const before = await readValues(keys)
        expect(await cluster.runInProcess('config', 'upgrade')).toMatchObject({ code: 0 })
        await until(async () => (await client.cluster()).features === MAX_FEATURE_LEVEL)
        expect(await readValues(keys)).toEqual(before)
      })
  },
)

test.each(INTERRUPTED_MOVEMENTS)(
  'a movement that $build left in the stage $stage completes, and the ring reaches the highest level',
  async ({ build, command, stage }) => {
    const cluster = new LiveCluster()
    try {
      execFileSync('tar', ['xzf', `test/released/moving-${build}.tgz`, '-C', cluster.folder])
      const stopped = await openStoppedNode(join(cluster.dir, 'n1/data'))
      await stopped.close()
      expect(stopped.record.record.moves).toMatchObject([{ stage }])

      const isJoin = command[0] === 'local'
      const members = isJoin ? [...MEMBERS, 'n5'] : MEMBERS
      expect(await cluster.murmur('local', 'restart', ...members)).toMatchObject({ code: 0 })
      const client = new Client({ agents: cluster.url(isJoin ? 'n5' : 'n4') })
      await until(async () => {
        const statuses = await Promise.all(members.map((name) => cluster.status(name)))
        return statuses.every(({ settled }) => settled) && (await client.moves()).moves.length === 0
      })
      const { keyspaces, ...ring } = await client.cluster()
      expect(ring).toMatchObject({ members: members.length, banned: [{ name: 'n2' }] })
      if (!isJoin)
        expect(keyspaces).toMatchObject([{ replication: 'NetworkTopologyStrategy {dc1=2}' }])

      if (stopped.record.record.features < MAX_FEATURE_LEVEL) {
        // The members first have to record that they support the level.
        await until(async () =>
          (await client.doctor()).findings.some(({ code }) => code === 'features.unused'),
        )
        expect(await cluster.runInProcess('config', 'upgrade')).toMatchObject({ code: 0 })
      }
      await until(async () => (await client.cluster()).features === MAX_FEATURE_LEVEL)

      // At ONE, the other replicas cannot make up for rows that were not streamed.
      await expectAllRows(cluster, async (keys) => {
        const values = []
        for (const key of keys)
          values.push(
            (await client.get('shop', key, { level: 'ONE', timeout: READ_TIMEOUT_MS })).value ??
              undefined,
          )
        return values
      })
    } finally {
      await cluster.close()
    }
  },
)
