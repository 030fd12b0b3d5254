/** The rules for a ring in which nothing moves. They leave n1 to n4 running. */
import type { StoreRule } from './store-rule.js'
import type { TestCluster } from './test-cluster.js'
import { TEST_KEYSPACE } from './test-node.js'
import { KeyViolation } from './violation.js'

/** One more node than replicas, so that a wrong token puts a row on a wrong node. */
const FIRST_NODES = ['n1', 'n2', 'n3', 'n4']

export const STABLE_RING_RULES: readonly StoreRule[] = [
  {
    code: 'start',
    name: 'starts, and reports its epoch',
    section: 'report-the-serving-epoch',
    async run(cluster) {
      await bootstrap(cluster)
      await Promise.all(cluster.nodes.map((node) => cluster.startStore(node)))
      await cluster.awaitServing()
    },
  },
  {
    code: 'rows',
    name: 'writes, reads and deletes rows through any node',
    section: 'test-your-store',
    async run(cluster) {
      for (const node of cluster.nodes) {
        for (const kind of ['written', 'overwritten', 'deleted'])
          await cluster.write(node, `${kind}-${node.name}`, 'first')
        await cluster.write(node, `overwritten-${node.name}`, 'second')
        await cluster.write(node, `deleted-${node.name}`, null)
      }
      await cluster.expectAllRows()
    },
  },
  {
    code: 'tokens',
    name: 'stores each row on the replicas of its token',
    section: 'compute-a-keys-token',
    async run(cluster) {
      // The keys cover every length of the hash's last block, with bytes above 127 in it.
      for (let length = 0; length < 32; length++) {
        const key = `${'k'.repeat(length)}é`
        await cluster.write(cluster.node('n1'), key, 'placed')
        const replicas = await cluster.getReplicas(key)
        let copies = 0
        for (const node of cluster.nodes) {
          if (!(await cluster.hasRow(node, key))) continue
          if (!replicas.includes(node))
            throw new KeyViolation(key, `${node.name} has the row, but is not one of its replicas`)
          copies++
        }
        if (copies < 2)
          throw new KeyViolation(key, `only ${copies} of 3 replicas have the acknowledged row`)
      }
    },
  },
  {
    code: 'crash',
    name: 'keeps acknowledged writes when all stores are killed',
    section: 'route-requests-by-epoch',
    async run(cluster) {
      await cluster.write(cluster.node('n1'), 'last-before-crash', 'durable')
      await Promise.all(cluster.nodes.map((node) => cluster.killStore(node)))
      await Promise.all(cluster.nodes.map((node) => cluster.startStore(node)))
      await cluster.expectAllRows()
    },
  },
]

async function bootstrap(cluster: TestCluster): Promise<void> {
  const flags = ['--expect', String(FIRST_NODES.length)]
  await Promise.all(FIRST_NODES.map((name) => cluster.addAgent(name, flags)))
  const { agent } = cluster
  await cluster.until('the agents to form a ring', async () => (await agent.moves()).epoch)
  // A rebalance would start movements that no rule controls.
  await agent.change({ kind: 'configure', name: 'autoRebalance', value: 'false' })
  await agent.change({ kind: 'create', keyspace: TEST_KEYSPACE, replication: { dc1: 3 } })
  for (const node of cluster.nodes)
    await cluster.until(
      'the keyspace to be created',
      async () => (await node.agent.ranges(TEST_KEYSPACE)).label,
    )
  await cluster.awaitStableRing()
}
