/**
 * Runs both libraries in one ring, on storage that delays and so reorders its calls. The clients'
 * history must pass the swarm's check of linearizability, and no replica may lose a row.
 */
import { expect, test } from '@jest/globals'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { TestCluster } from '../../src/features/kv/cli/store-contract/test-cluster.ts'
import { numberKeys } from '../../src/features/kv/cli/store-contract/test-data.ts'
import { runUnderLoad } from '../../src/features/kv/cli/store-contract/workload.ts'
import { ensureBuilt } from '../harness/built.ts'
import { hasGo, setUpContractRuns } from './contract-runs.ts'

const testWithGo = hasGo ? test : test.skip

const { folder, buildNodeStore, buildGoExample, withStores } = setUpContractRuns()

function buildDelayedGoStore(): Promise<string> {
  const main = resolve('go/store/example/main.go')
  const source = readFileSync(main, 'utf8').replace(/(?<=Storage: +)engine/, 'delayed{engine}')
  expect(source).toContain('delayed{')
  writeFileSync(join(folder, 'main.go'), source)
  const replacements = {
    [main]: join(folder, 'main.go'),
    [resolve('go/store/example/delayed.go')]: resolve('test/store/programs/delayed.go'),
  }
  writeFileSync(join(folder, 'overlay.json'), JSON.stringify({ Replace: replacements }))
  return buildGoExample('-overlay', join(folder, 'overlay.json'))
}

/** The node leaves as soon as it has joined, so the ranges move back while they are being deleted. */
async function joinAndLeave(cluster: TestCluster, name: string): Promise<void> {
  const staying = cluster.nodes
  const node = await cluster.addAgent(name, ['--tokens', '3'])
  await cluster.startStore(node)
  await cluster.awaitStableRing()
  await cluster.until('the cleanup to start', async () => (await cluster.agent.moves()).drop)
  await cluster.sleep(500)
  node.mayExit = true
  await cluster.agent.change({ kind: 'leave', node: name })
  await cluster.awaitStableRing(staying)
  await cluster.removeNode(node)
}

testWithGo(
  'both libraries stay linearizable and lose no row on storage that reorders calls (needs Go)',
  async () => {
    await ensureBuilt()
    const nodeStore = await buildNodeStore('test/store/programs/store.ts')
    const goStore = await buildDelayedGoStore()
    const command = `case $STORE_DIR in */n[135]-store) ${nodeStore} delayed ;; *) ${goStore} ;; esac`
    const run = withStores(command, async (cluster) => {
      await cluster.start()
      await cluster.rows.writeAll(numberKeys('row', 100).map((key) => [key, key]))
      await cluster.checkReplicas()
      const load = { sharesKeys: true }
      await runUnderLoad(cluster, 'without-repair', () => joinAndLeave(cluster, 'n5'), load)
      await cluster.checkReplicas()

      const changeWithRepair = async (): Promise<void> => {
        for (const { proxy } of cluster.nodes) proxy.allowRepair()
        for (const node of [cluster.node('n2'), cluster.node('n3')]) {
          await cluster.killStore(node)
          await cluster.sleep(1000)
          await cluster.startStore(node)
        }
        await joinAndLeave(cluster, 'n6')
      }
      await runUnderLoad(cluster, 'with-repair', changeWithRepair, load)
      await cluster.checkReplicas()
    })
    await expect(run).resolves.toBeUndefined()
  },
)
