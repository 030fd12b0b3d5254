/**
 * The rules that are tested while nodes leave or restart. The first decommission of n5 is cancelled,
 * and the second completes. Then n6 replaces n4.
 */
import { assertDefined } from '../../../../base/assert.js'
import type { StoreRule } from './store-rule.js'
import type { TestCluster } from './test-cluster.js'
import type { TestNode } from './test-node.js'
import { KeyViolation } from './violation.js'
import { runUnderLoad } from './workload.js'

/** How long a store gets to finish a task that it must not perform. */
const FORBIDDEN_TASK_TIMEOUT_MS = 3000
/** These rows are written while n5 is a full member, so they are only on its ring's replicas. */
const RECENT_KEYS = Array.from({ length: 30 }, (_, i) => `recent-${i}`)

export const DEPARTURE_RULES: readonly StoreRule[] = [
  {
    code: 'drop.stale',
    name: 'ignores a drop whose epoch has passed',
    section: 'drop',
    run: testStaleDrop,
  },
  {
    code: 'stream.cancelled',
    name: 'stops streaming when a movement is cancelled',
    section: 'over',
    run: testCancelledStream,
  },
  {
    code: 'decommission',
    name: 'loses no write and returns no stale row while a node is decommissioned',
    section: 'route-requests-by-epoch',
    async run(cluster) {
      const leaving = cluster.node('n5')
      for (const { proxy } of cluster.nodes) proxy.releaseTasks()
      await runUnderLoad(cluster, 'decommission', async () => {
        leaving.isLeaving = true
        await cluster.agent.change({ kind: 'leave', node: leaving.name })
        await cluster.awaitStableRing(cluster.nodes.filter((node) => node !== leaving))
        await cluster.removeNode(leaving)
      })
      await cluster.expectAllRows()
    },
  },
  {
    code: 'epoch.unreported',
    name: 'serves nothing after a start until the agent has accepted its epoch',
    section: 'report-the-serving-epoch',
    run: testUnreportedEpoch,
  },
  {
    code: 'replace',
    name: "merges a quorum of a dead node's replicas into its replacement",
    section: 'copy',
    run: testReplacement,
  },
]

/** Delivers the drop that followed the join only once the range is moving back. */
async function testStaleDrop(cluster: TestCluster): Promise<void> {
  const node = cluster.node('n1')
  for (const key of RECENT_KEYS) await cluster.write(node, key, 'recent')
  const drop = await cluster.until(
    'the agent to allow a drop',
    async () => (await node.agent.moves()).drop,
  )
  for (const { proxy } of cluster.nodes) proxy.withholdTasks()
  await cluster.agent.change({ kind: 'leave', node: 'n5' })
  await cluster.awaitMovement()
  await cluster.awaitServing()
  const { key, staying } = await cluster.findMovingKey(
    'moving-back',
    ({ target }) => target === node,
  )
  await cluster.whilePaused([staying[0]], () => cluster.write(node, key, 'written since'))
  await sendTask(cluster, node, 'drop', drop)
  await cluster.poll(FORBIDDEN_TASK_TIMEOUT_MS, () =>
    node.proxy.confirmations.has(`/v1/drops/${drop.epoch}/dropped`),
  )
  await cluster.expectRowOn(
    node,
    key,
    `after a late drop of epoch ${drop.epoch}, while the range moves back`,
  )
}

/** Starts a stream whose sources are paused, and resumes them after the cancellation. */
async function testCancelledStream(cluster: TestCluster): Promise<void> {
  const [moving] = await cluster.filterMoving(RECENT_KEYS)
  const { key, target } = assertDefined(moving, 'a recent row that moves')
  const copy = await cluster.until(
    'a streaming task',
    async () => (await target.agent.moves()).mine?.[0],
  )
  await cluster.agent.change({ kind: 'cancel', id: await cluster.awaitMovement() })
  await cluster.awaitStableRing()
  await cluster.awaitServing()
  const { confirmations } = target.proxy
  await cluster.whilePaused(
    cluster.nodes.filter((node) => node !== target),
    async () => {
      await sendTask(cluster, target, 'copy', copy)
      await sendTask(cluster, target, 'over', { move: copy.move, why: 'cancelled' })
      // Events arrive in order, so confirming an empty task shows that the store has read `over`.
      const move = '0'.repeat(copy.move.length)
      await sendTask(cluster, target, 'copy', { ...copy, move, tasks: [] })
      await cluster.until(
        `${target.name} to handle further events while its sources do not respond`,
        () => confirmations.has(`/v1/moves/${move}/copied`),
      )
    },
  )
  if (await cluster.poll(FORBIDDEN_TASK_TIMEOUT_MS, () => cluster.hasRow(target, key)))
    throw new KeyViolation(key, `${target.name} stored the row after its movement was cancelled`)
}

async function sendTask(
  cluster: TestCluster,
  { name, proxy }: TestNode,
  kind: 'copy' | 'over' | 'drop',
  task: unknown,
): Promise<void> {
  await cluster.until(`${name} to subscribe to GET /v1/moves/events`, () =>
    proxy.sendTask(kind, task),
  )
}

async function testUnreportedEpoch(cluster: TestCluster): Promise<void> {
  const via = cluster.node('n1')
  const paused = cluster.node('n2')
  const restarted = cluster.node('n3')
  const key = await findKeyOn(cluster, 'unreported', [via, paused, restarted])
  const { proxy } = restarted
  await cluster.killStore(restarted)
  proxy.rejectsReports = true
  restarted.startStore()
  await cluster.until('n3 to send PUT /v1/store', () => proxy.reports.rejected > 0)
  await cluster.expectWriteToFail(
    via,
    key,
    [paused],
    'the agent of n3 has accepted no epoch since its store started',
  )
  const { accepted } = proxy.reports
  proxy.rejectsReports = false
  await cluster.until(
    'n3 to repeat PUT /v1/store after a 503',
    () => proxy.reports.accepted > accepted,
  )
}

/** Each surviving replica lacks one of two rows, so streaming from either alone loses a row. */
async function testReplacement(cluster: TestCluster): Promise<void> {
  const dead = cluster.node('n4')
  const survivors = [cluster.node('n2'), cluster.node('n3')]
  const keys: string[] = []
  for (const survivor of survivors) {
    const key = await findKeyOn(cluster, `not-on-${survivor.name}`, [dead, ...survivors])
    await cluster.whileKilled(survivor, () => cluster.write(dead, key, 'on one survivor'))
    keys.push(key)
  }
  await runUnderLoad(cluster, 'replace', async () => {
    await cluster.removeNode(dead)
    const replacement = await cluster.addAgent('n6', ['--replace', dead.name])
    await cluster.startStore(replacement)
    await cluster.awaitStableRing()
    for (const key of keys)
      await cluster.expectRowOn(replacement, key, `after it replaced ${dead.name}`)
  })
  await cluster.expectAllRows()
}

function findKeyOn(
  cluster: TestCluster,
  prefix: string,
  replicas: readonly TestNode[],
): Promise<string> {
  return cluster.findKey(prefix, async (key) =>
    (await cluster.getReplicas(key)).every((node) => replicas.includes(node)) ? key : undefined,
  )
}
