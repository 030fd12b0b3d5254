/**
 * Tests the chart's hooks with real agents, in cases that the life cycle test does not
 * reach. Without `RACKS`, the hook needs no Kubernetes.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Client } from '../../src/client/index.ts'
import { ensureBuilt, LiveCluster, waitForExit } from '../harness/live-cluster.ts'
import type { CommandResult } from '../harness/live-cluster.ts'
import { freeAddress } from '../harness/ports.ts'
import { until } from '../harness/until.ts'

const REJECTED = 2
const cluster = new LiveCluster()
const agents = new Map<string, ChildProcess>()
/** No agent listens here. */
let unusedApi = ''

beforeAll(async () => {
  await ensureBuilt()
  symlinkSync(cluster.program, join(cluster.folder, 'murmur'))
  unusedApi = `http://${await freeAddress()}`
})

afterAll(async () => {
  for (const name of agents.keys()) await killAgent(name)
  await cluster.close()
})

/**
 * Starts agents that bootstrap one ring, and returns the API URL of the first.
 * @param ring a prefix that tells them from the namesakes in another test's ring
 */
async function startAgents(names: readonly string[], ring = ''): Promise<string> {
  const seed = await freeAddress()
  const api = await freeAddress()
  for (const [i, name] of names.entries()) {
    const addresses =
      i === 0 ? ['--bind', seed, '--api', api] : ['--bind', await freeAddress(), '--api', 'off']
    const seeds = ['--seeds', seed, '--expect', String(names.length)]
    const id = ring === '' ? name : `${ring}-${name}`
    const agent = cluster.start('agent', '--name', name, '--data-dir', id, ...addresses, ...seeds)
    agent.stdout?.resume()
    agent.stderr?.resume()
    agents.set(id, agent)
  }
  return `http://${api}`
}

async function killAgent(name: string): Promise<void> {
  const agent = agents.get(name)
  if (agent?.kill('SIGKILL') === true) await waitForExit(agent)
}

/** Runs the hook for an upgrade of the release `it` that keeps only the pod it-r1-0. */
function runHook(running: { RUNNING_API: string; RUNNING_PODS: string }): Promise<CommandResult> {
  const PATH = `${cluster.folder}:${dirname(process.execPath)}`
  // MURMUR_API is the URL after the upgrade, which differs if the upgrade enables TLS.
  const env = { PATH, HOME: cluster.folder, MURMUR_API: unusedApi, ...running }
  const args = ['deploy/helm/ring.mjs', 'shrink', 'it-', 'it-r1-0']
  return waitForExit(spawn(process.execPath, args, { env }))
}

test.concurrent('without a reachable agent, the Helm hook allows an upgrade unless it removes pods', async () => {
  const [keeping, removing] = await Promise.all([
    runHook({ RUNNING_API: unusedApi, RUNNING_PODS: 'it-r1-0' }),
    runHook({ RUNNING_API: unusedApi, RUNNING_PODS: 'it-r1-0 it-r1-1' }),
  ])
  expect(keeping).toMatchObject({ code: 0 })
  expect(removing).toMatchObject({
    code: REJECTED,
    err: expect.stringMatching(/it-r1-1: .* --no-hooks/),
  })
})

test.concurrent('the Helm hook repeats the bootstrap until a silent seed has responded', async () => {
  const api = await freeAddress()
  const seed = await freeAddress()
  const start = (name: string, ...flags: string[]): void => {
    const agent = cluster.start('agent', '--name', name, '--data-dir', name, ...flags)
    agent.stdout?.resume()
    agent.stderr?.resume()
    agents.set(name, agent)
  }
  start('new-r1-0', '--bind', await freeAddress(), '--api', api, '--seeds', seed)
  const PATH = `${cluster.folder}:${dirname(process.execPath)}`
  const env = { PATH, HOME: cluster.folder, MURMUR_API: `http://${api}` }
  const hook = spawn(process.execPath, ['deploy/helm/ring.mjs', 'found', 'new-', 'new-r1-0'], {
    env,
  })
  agents.set('hook', hook)
  const result = waitForExit(hook)
  let errors = ''
  hook.stderr.on('data', (chunk) => (errors += String(chunk)))
  await until(() => errors.includes('"seed.silent"') || hook.exitCode !== null)
  expect(hook.exitCode).toBeNull()
  start('late', '--bind', seed, '--api', 'off')
  expect(await result).toMatchObject({ code: 0 })
  const wait = ['wait', '--normal', 'new-r1-0', '--normal', 'late', '--api', api]
  expect(await cluster.murmur(...wait)).toMatchObject({ code: 0 })
})

test.concurrent('the Helm hook completes if a removal overtakes its decommission', async () => {
  const names = ['it-r1-0', 'it-r3-0', 'other-0', 'other-1']
  const api = await startAgents(names, 'overtaken')
  const client = new Client({ agents: [api] })
  const murmur = async (...args: string[]) =>
    expect(await cluster.murmur(...args, '--api', api)).toMatchObject({ code: 0 })
  await murmur('wait', ...names.flatMap((name) => ['--normal', name]))
  await murmur('keyspace', 'create', 'shop', '--replication', '3', '--wait')
  await murmur('config', 'set', 'batchWindow', '3600', '--wait')
  const hook = runHook({ RUNNING_API: api, RUNNING_PODS: 'it-r1-0 it-r3-0' })
  await until(async () => (await client.moves()).intents.length > 0)
  await killAgent('overtaken-it-r3-0')
  await until(async () => (await client.status()).nodes.some(({ liveness }) => liveness === 'down'))
  await murmur('remove', 'it-r3-0')
  await murmur('wait', '--gone', 'it-r3-0')
  await murmur('config', 'reset', 'batchWindow')
  expect(await hook).toMatchObject({ code: 0, err: expect.stringContaining('removed') })
})

test.concurrent('the Helm hook decommissions no node while a departing one is down, and never one of another release', async () => {
  // The last node belongs to the release `it-west`, whose name has the same prefix.
  const names = ['it-r1-0', 'it-r1-1', 'it-r2-0', 'it-west-r1-0']
  const api = await startAgents(names)
  const client = new Client({ agents: [api] })
  const listMembers = async (liveness?: string): Promise<string[]> => {
    const { epoch, nodes } = await client.status()
    // Before the ring exists, every node counts as normal.
    if (epoch === null) return []
    return nodes
      .filter((node) => node.state === 'normal' && node.liveness === (liveness ?? node.liveness))
      .map(({ name }) => name)
      .sort()
  }
  await until(async () => (await listMembers('up').catch(() => [])).length === names.length)
  await killAgent('it-r2-0')
  await until(async () => (await listMembers('down')).join() === 'it-r2-0')
  // The pod it-r1-1 was added by `kubectl scale`, so the running release does not list it.
  const running = { RUNNING_API: api, RUNNING_PODS: 'it-r1-0 it-r2-0' }

  const advice = ['remove', 'it-r2-0', '--wait']
  expect(await runHook(running)).toMatchObject({
    code: REJECTED,
    err: expect.stringContaining(`murmur ${advice.join(' ')}`),
  })
  expect(await listMembers()).toEqual(names)

  expect(await cluster.murmur(...advice, '--api', api)).toMatchObject({ code: 0 })
  expect(await runHook(running)).toMatchObject({ code: 0 })
  expect(await listMembers()).toEqual(['it-r1-0', 'it-west-r1-0'])
})
