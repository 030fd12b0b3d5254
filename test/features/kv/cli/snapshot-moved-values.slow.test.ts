/** Saves snapshots of five real agents while clients move values between keys. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import * as v from 'valibot'
import { Client } from '../../../../src/client/client.ts'
import { snapshotLines } from '../../../../src/client/api/snapshot-lines.ts'
import { getAgentPorts } from '../../../../src/features/local-cluster/cli/ports.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../../../harness/live-cluster.ts'
import { MovedValues } from '../../../harness/moved-values.ts'
import { SlowLink } from '../../../harness/slow-link.ts'

const cluster = new LiveCluster()
let link: SlowLink
let movers: MovedValues

async function runLocal(...args: string[]): Promise<void> {
  const { code, err } = await cluster.murmur('local', ...args)
  if (code !== 0) throw new Error(err)
}

beforeAll(async () => {
  await ensureBuilt()
  const basePort = await freeBasePort()
  link = new SlowLink(getAgentPorts(basePort, 4).gossip)
  const flags = ['-n', '4', '--expect', '4', '--base-port', String(basePort), '--detach']
  await runLocal('up', ...flags, '--', '--kv', '--min-free-disk', '1')
  await runLocal('add', '--', '--advertise', await link.open())
  const client = new Client({ agents: cluster.url('n5') })
  await client.ensureKeyspace('shop', { dc1: 3 })
  // `snapshot-barrier.medium.test.ts` checks the default timeout, in virtual time.
  const options = { timeout: 30_000 }
  movers = new MovedValues(32, (key, value) =>
    value === null ? client.delete('shop', key, options) : client.put('shop', key, value, options),
  )
  await movers.start()
})

afterAll(async () => {
  await movers.stop()
  await cluster.close()
  link.close()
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

// A value is lost only if it moves between the first scan and the last. A pause does not bring that
// about, because no scan opens until all nodes respond. Here n5 opens its scan late, while the writes
// that it coordinates are not delayed.
test('every snapshot has every value, although one node opens its scan late', async () => {
  link.delayMs = 200
  const saved = []
  for (let i = 0; i < 10; i++) saved.push(await save())
  link.delayMs = 0
  expect(saved).toMatchObject(saved.map(() => COMPLETE))
  expect([movers.failures, movers.moveCount > 0]).toEqual([[], true])
})

test('a node that pauses as a snapshot begins is waited for', async () => {
  process.kill(cluster.pid('n4'), 'SIGSTOP')
  setTimeout(() => process.kill(cluster.pid('n4'), 'SIGCONT'), 100)
  expect(await save()).toEqual({ ...COMPLETE, away: [] })
})

test('a node that has just died counts as down', async () => {
  process.kill(cluster.pid('n4'), 'SIGKILL')
  expect(await save()).toEqual({ ...COMPLETE, away: ['n4'] })
  expect(movers.failures).toEqual([])
})
