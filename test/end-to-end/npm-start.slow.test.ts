/** Runs the script behind `npm start`, with arguments that it passes on to `murmur local up`. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { ensureBuilt, freeBasePort, LiveCluster, waitForExit } from '../harness/live-cluster.ts'
import { callAgent, isAgentUnavailable } from '../../src/cli/client/api.ts'
import { followJoin } from '../../src/features/local-cluster/cli/join-events.ts'
import { StepTracker, type ChangeSteps } from '../../src/features/common/cli/change-steps.ts'
import { trackChanges } from '../../src/features/local-cluster/cli/change-panel.ts'
import { requireLocalAgent } from '../../src/features/local-cluster/cli/cluster.ts'
import { SAMPLE_DESCRIPTION } from '../../src/features/local-cluster/cli/sample-data.ts'
import { readLocalState } from '../../src/cli/client/local-cluster-state.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'

let cluster: LiveCluster
beforeEach(async () => {
  await ensureBuilt()
  cluster = new LiveCluster()
})
afterEach(() => cluster.close())

/** Starts three agents in the background, and returns the output. */
async function npmStart(...args: readonly string[]): Promise<string> {
  const flags = ['--dir', cluster.dir, '--base-port', String(await freeBasePort()), '-n', '3']
  const child = spawn(process.execPath, ['scripts/start.ts', ...flags, '--detach', ...args])
  const result = await waitForExit(child)
  expect(result).toMatchObject({ code: 0 })
  return result.out
}

/** Returns the ring's cluster ID, once the doctor finds nothing. */
async function waitForHealthyRing(): Promise<string | null> {
  await until(async () => {
    const { out } = await cluster.runInProcess('doctor', '--json')
    return (JSON.parse(out) as { findings: unknown[] }).findings.length === 0
  }, 'the doctor finds nothing')
  return (await cluster.status('n1')).clusterId
}

async function readSampleRow(): Promise<string> {
  const { code, out } = await cluster.runInProcess('kv', 'get', 'sample', 'row1000')
  expect(code).toBe(0)
  return out
}

test('npm start agrees on a ring with sample rows, and a second run resumes the same one', async () => {
  await npmStart()
  const row = await readSampleRow()
  const clusterId = await waitForHealthyRing()
  expect(clusterId).not.toBeNull()
  expect(await cluster.runInProcess('cluster', 'bootstrap', '--wait')).toMatchObject({ code: 0 })

  await cluster.runInProcess('local', 'down')
  expect(await npmStart()).toContain('ring --draw')
  expect(await waitForHealthyRing()).toBe(clusterId)
  expect(await readSampleRow()).toBe(row)
})

test('without a terminal, npm start shows the ring with its keyspace, and then no raw event', async () => {
  const flags = ['--dir', cluster.dir, '--base-port', String(await freeBasePort()), '-n', '3']
  const child = spawn(process.execPath, ['scripts/start.ts', ...flags])
  const ended = waitForExit(child)
  let output = ''
  child.stdout.on('data', (chunk) => (output += String(chunk)))
  try {
    await until(() => output.includes('Dashboard:'), 'the hints')
    expect(output.indexOf(SAMPLE_DESCRIPTION)).toBeGreaterThan(0)
    expect(output.indexOf(SAMPLE_DESCRIPTION)).toBeLessThan(output.indexOf('Datacenter:'))
    // The watch begins after the hints, so change the ring until it reports a change.
    let value = 0
    await until(async () => {
      await cluster.runInProcess(
        'keyspace',
        'create',
        `k${++value}`,
        '--replication',
        '1',
        '--wait',
      )
      return /keyspace k\d+ created/.test(output)
    }, 'a line about a change')
  } finally {
    child.kill('SIGINT')
    await ended
  }
  expect(output).not.toMatch(/\bring\.[a-z]+ |[\da-f]{16}/)
})

test('a join after npm start reports its steps, the bytes that each node gave, and the votes for each epoch', async () => {
  // If a stall marked a source down, another replica would give its rows.
  await npmStart('--', '--suspicion-factor', '60')
  const stop = new AbortController()
  const tracker = new StepTracker()
  const observe = async (): Promise<ChangeSteps | undefined> => {
    try {
      const status = await cluster.status('n1')
      await trackChanges(tracker, cluster.url('n1'), status, stop.signal, 0)
    } catch (error) {
      if (!isAgentUnavailable(error)) throw error
    }
    return tracker.visible[0]
  }
  // The window holds the request, so that the test cannot miss it.
  expect(
    await cluster.runInProcess('config', 'set', 'batchWindow', '3600', '--wait'),
  ).toMatchObject({ code: 0 })
  const adding = cluster.murmur('local', 'add')
  await until(async () => (await observe())?.views?.agreeing === 3, 'the views agree')
  expect(await cluster.runInProcess('config', 'reset', 'batchWindow')).toMatchObject({ code: 0 })
  expect(await adding).toMatchObject({ code: 0 })
  await until(async () => (await observe())?.result !== undefined, 'the join has a result')
  const nodes = tracker.visible[0]?.result?.nodes ?? []
  expect(
    nodes.map(({ before = NaN, after }) => Math.sign(after - before)).sort((a, b) => a - b),
  ).toEqual([-1, -1, -1, 1])

  const received = new Map<string, number>()
  for await (const event of followJoin(requireLocalAgent(cluster.dir, 'n4'), stop.signal)) {
    if (event.event !== 'ring.streamed') continue
    for (const { name, bytes } of event.sources) received.set(name, bytes)
    break
  }
  stop.abort()

  // With three replicas on four nodes, a row came from the one node that is no longer its replica.
  const options = { timeoutMs: TEST_TIMEOUT_MS }
  const givenRows = new Map<string, number>()
  for (let row = 1; row <= 1000; row++) {
    const input = { keyspace: 'sample', key: `row${row}` }
    const { endpoints } = await callAgent(cluster.url('n4'), 'GET /v1/endpoints', input, options)
    const giver = ['n1', 'n2', 'n3'].find((name) => endpoints.every((each) => each.name !== name))
    if (giver !== undefined) givenRows.set(giver, (givenRows.get(giver) ?? 0) + 1)
  }
  expect(givenRows.size).toBe(3)
  for (const [name, rows] of givenRows) {
    // Each row has 8 KiB, a key and a timestamp.
    expect(received.get(name)).toBeGreaterThan(rows * 8192)
    expect(received.get(name)).toBeLessThan(rows * 8300)
  }

  await until(async () => {
    const { votes } = await callAgent(cluster.url('n4'), 'GET /v1/moves', {}, options)
    const isReported = ({ proposedBy, verifiedBy, acceptedBy, voters }: (typeof votes)[number]) =>
      proposedBy.every((name) => voters.includes(name)) &&
      Math.min(verifiedBy.length, acceptedBy.length) > voters.length / 2
    return votes.filter(isReported).length === 4
  }, 'a majority reports on each of the last four epochs')
})

test('npm start leaves the bootstrap to --expect, and marks the ownership as provisional until then', async () => {
  expect(await npmStart('--', '--expect', '4')).toMatch(/provisional[^]*cluster bootstrap/)
  expect((await cluster.status('n1')).epoch).toBeNull()
  expect(readLocalState(cluster.dir)?.sample).toBeUndefined()
})
