/** Runs the script behind `npm start`, with arguments that it passes on to `murmur local up`. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { ensureBuilt, freeBasePort, LiveCluster, waitForExit } from '../harness/live-cluster.js'
import { until } from '../harness/until.js'

let cluster: LiveCluster
beforeEach(async () => {
  await ensureBuilt()
  cluster = new LiveCluster()
})
afterEach(() => cluster.close())

/** Starts three agents in the background, and returns the output. */
async function npmStart(...args: readonly string[]): Promise<string> {
  const flags = ['--dir', cluster.dir, '--base-port', String(await freeBasePort()), '-n', '3']
  const child = spawn(process.execPath, ['scripts/start.mjs', ...flags, '--detach', ...args])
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

test('npm start agrees on a ring, and a second run resumes the same one', async () => {
  await npmStart()
  const clusterId = await waitForHealthyRing()
  expect(clusterId).not.toBeNull()
  expect(await cluster.runInProcess('cluster', 'bootstrap', '--wait')).toMatchObject({ code: 0 })

  await cluster.runInProcess('local', 'down')
  expect(await npmStart()).toContain('ring --draw')
  expect(await waitForHealthyRing()).toBe(clusterId)
})

test('npm start leaves the bootstrap to --expect, and marks the ownership as provisional until then', async () => {
  expect(await npmStart('--', '--expect', '4')).toMatch(/provisional[^]*cluster bootstrap/)
  expect((await cluster.status('n1')).epoch).toBeNull()
})
