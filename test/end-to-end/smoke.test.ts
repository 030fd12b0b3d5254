/**
 * The end-to-end test of the quick tier: the built command runs three agents as real processes.
 * Every step waits for a condition, so the test does not depend on the machine's speed.
 */
import { afterAll, expect, test } from '@jest/globals'
import type { ChildProcess } from 'node:child_process'
import { ensureBuilt, freeBasePort, LiveCluster, waitForExit } from '../harness/live-cluster.ts'
import { until } from '../harness/until.ts'

const NODES = ['n1', 'n2', 'n3']
const SURVIVORS = ['n1', 'n2']

const cluster = new LiveCluster()
let supervisor: ChildProcess | undefined
let supervisorExit: Promise<unknown> | undefined
afterAll(async () => {
  supervisor?.kill('SIGINT')
  await supervisorExit
  await cluster.close()
})

/** Runs a command that must succeed, and returns its output. */
async function murmur(command: string): Promise<string> {
  const result = await cluster.murmur(...command.split(' '))
  expect({ command, ...result }).toMatchObject({ code: 0 })
  return result.out
}

/** Waits until each observer sees the nodes n1 to n3 with the given liveness, all in the ring. */
function waitForView(observers: readonly string[], liveness: readonly string[]): Promise<void> {
  const expected = NODES.map((name, i) => `${name} ${liveness[i]} normal`).join()
  return until(async () => {
    const statuses = await Promise.allSettled(observers.map((name) => cluster.status(name)))
    return statuses.every((status) => {
      // An agent that is still starting does not respond.
      if (status.status === 'rejected') return false
      const view = status.value.nodes.map((node) => `${node.name} ${node.liveness} ${node.state}`)
      return view.sort().join() === expected
    })
  }, expected)
}

test('three agents form a ring, store a row, detect a killed node and still serve the row', async () => {
  await ensureBuilt()
  const up = `local up -n 3 --base-port ${await freeBasePort()} -- --kv`
  // In the foreground, so that Ctrl-C also stops the agents.
  supervisor = cluster.start(...up.split(' '))
  supervisorExit = waitForExit(supervisor)
  await waitForView(NODES, ['up', 'up', 'up'])
  await murmur('cluster bootstrap --wait')
  // With --wait, a ring that already exists is a success.
  await murmur('cluster bootstrap --wait')
  for (const mistake of ['status n2', 'ring n2', 'ring draw', 'status --replication 3']) {
    const result = await cluster.runInProcess(...mistake.split(' '))
    expect({ mistake, ...result }).toMatchObject({ code: 2, out: '' })
  }
  for (const keyspace of ['shop', 'api']) {
    const assumed = await cluster.runInProcess('status', keyspace)
    expect(assumed).toMatchObject({ code: 0, err: expect.stringContaining('--replication') })
  }
  await murmur('keyspace create shop --replication 3 --wait')
  expect(JSON.parse((await cluster.runInProcess('keyspace', 'list', '--json')).out)).toMatchObject([
    { name: 'shop', replication: 'NetworkTopologyStrategy {dc1=3}' },
  ])
  await waitForView(NODES, ['up', 'up', 'up'])
  await murmur('kv put shop apple 0.80')

  await murmur('local kill n3')
  await waitForView(SURVIVORS, ['up', 'up', 'down'])
  for (const name of SURVIVORS)
    expect((await murmur(`kv get shop apple --api ${name}`)).trim()).toBe('0.80')
})
