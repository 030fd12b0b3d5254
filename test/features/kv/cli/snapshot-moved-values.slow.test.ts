/** Saves snapshots of five real agents while clients move values between keys. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import * as v from 'valibot'
import { Client } from '../../../../src/client/client.js'
import { snapshotLines } from '../../../../src/client/snapshot-lines.js'
import { ensureBuilt, freeBasePort, LiveCluster } from '../../../harness/live-cluster.js'
import { MovedValues } from '../../../harness/moved-values.js'

const cluster = new LiveCluster()
let movers: MovedValues

beforeAll(async () => {
  await ensureBuilt()
  const flags = [
    '-n',
    '5',
    '--expect',
    '5',
    '--base-port',
    String(await freeBasePort()),
    '--detach',
  ]
  const up = await cluster.murmur('local', 'up', ...flags, '--', '--kv', '--min-free-disk', '1')
  if (up.code !== 0) throw new Error(up.err)
  const client = new Client({ agents: cluster.url('n2') })
  await client.ensureKeyspace('shop', { dc1: 3 })
  // `snapshot-barrier.medium.test.ts` checks the default timeout, in virtual time.
  const options = { timeout: 30_000 }
  movers = new MovedValues(8, (key, value) =>
    value === null ? client.delete('shop', key, options) : client.put('shop', key, value, options),
  )
  await movers.start()
})

afterAll(async () => {
  await movers.stop()
  await cluster.close()
})

/** @returns what the snapshot says of itself, and the moved values that it lacks */
async function save() {
  const response = await fetch(`${cluster.url('n1')}/v1/snapshot`)
  const lines = (await response.text())
    .trim()
    .split('\n')
    .map((line): unknown => JSON.parse(line))
  const { pointInTime, short, away } = v.parse(snapshotLines.header, lines[0])
  const values = lines.filter((line) => v.is(snapshotLines.row, line)).map((row) => row[2])
  expect(lines.at(-1)).toEqual({ rows: values.length })
  return { pointInTime, short, away, missing: movers.listMissing(values) }
}

const COMPLETE = { pointInTime: true, short: [], missing: [] }

test('every snapshot has every value, although a node pauses as it begins', async () => {
  for (let i = 0; i < 10; i++) {
    process.kill(cluster.pid('n5'), 'SIGSTOP')
    setTimeout(() => process.kill(cluster.pid('n5'), 'SIGCONT'), 100)
    expect(await save()).toMatchObject(COMPLETE)
  }
  expect([movers.failures, movers.moveCount > 0]).toEqual([[], true])
})

test('a node that has just died counts as down', async () => {
  process.kill(cluster.pid('n5'), 'SIGKILL')
  expect(await save()).toEqual({ ...COMPLETE, away: ['n5'] })
  expect(movers.failures).toEqual([])
})
