/**
 * The rules that are tested while nodes leave or restart. The first decommission of n5 is cancelled,
 * and the second completes. Then n6 replaces n4.
 */
import { assertDefined } from '../../../../base/assert.ts'
import { FORBIDDEN_TASK_TIMEOUT_MS, TASK_START_TIMEOUT_MS } from './limits.ts'
import type { StoreRule } from './store-rule.ts'
import type { TestCluster } from './test-cluster.ts'
import { numberKeys } from './test-data.ts'
import type { TestNode } from './test-node.ts'
import { RuleSkipped, RuleViolation } from './violation.ts'
import { runUnderLoad } from './workload.ts'

/** These rows are written while n5 is a full member, so they are only on its ring's replicas. */
const RECENT_KEYS = numberKeys('recent', 30)

/** Returns the rules of one run, which share what they have prepared. */
export function createDepartureRules(): StoreRule[] {
  const prepared: { drop?: { epoch: number } } = {}
  return [
    {
      code: 'drop.interrupted',
      name: 'keeps the rows of a range that moves back during its cleanup',
      likelyCause: 'A cleanup goes on after the epoch has changed, and deletes rows written since.',
      section: 'drop',
      affectsAllRows: true,
      async run(cluster) {
        const { agent } = cluster
        prepared.drop = await cluster.until(
          'the agent to allow a drop',
          async () => (await agent.moves()).drop,
        )
        await testInterruptedDrop(cluster, prepared.drop.epoch)
      },
    },
    {
      code: 'drop.stale',
      name: 'ignores a drop whose epoch has passed',
      likelyCause: 'The store deletes without checking that it is still at the epoch of the drop.',
      section: 'drop',
      affectsAllRows: true,
      run: (cluster) => testStaleDrop(cluster, assertDefined(prepared.drop, 'an earlier drop')),
    },
    {
      code: 'stream.cancelled',
      name: 'stops streaming when a movement is cancelled',
      likelyCause: 'The store ignores the event `over`, or stores a page that arrives after it.',
      section: 'over',
      run: testCancelledStream,
    },
    {
      code: 'decommission',
      name: 'loses no write and returns no stale row while a node is decommissioned',
      likelyCause:
        'A cleanup that was still running deleted rows that had moved back, or the store skipped a range that it had streamed before.',
      section: 'route-requests-by-epoch',
      affectsAllRows: true,
      async run(cluster) {
        const leaving = cluster.node('n5')
        await runUnderLoad(cluster, 'decommission', async () => {
          // The cleanup starts now, so the ranges move back while it runs.
          for (const { proxy } of cluster.nodes) proxy.releaseTasks()
          leaving.mayExit = true
          await cluster.agent.change({ kind: 'leave', node: leaving.name })
          await cluster.awaitStableRing(cluster.nodes.filter((node) => node !== leaving))
          await cluster.removeNode(leaving)
        })
      },
    },
    {
      code: 'epoch.unreported',
      name: 'serves nothing after a start until the agent has accepted its epoch',
      likelyCause:
        'The store serves before PUT /v1/store has succeeded, or does not repeat that request.',
      section: 'report-the-serving-epoch',
      run: testUnreportedEpoch,
    },
    {
      code: 'replace',
      name: "merges a quorum of a dead node's replicas into its replacement",
      likelyCause:
        'Without a source, the store streams from fewer replicas than `quorums` asks for.',
      section: 'copy',
      affectsAllRows: true,
      run: testReplacement,
    },
    {
      code: 'reads',
      name: 'returns the last value of every row after all these changes',
      likelyCause: 'A read does not return the newest version of a quorum.',
      section: 'route-requests-by-epoch',
      // Reads repair rows, so they come after the last check of the individual replicas.
      async run({ keyspaces }) {
        for (const keyspace of keyspaces) await keyspace.expectReads()
      },
    },
  ]
}

/** Stalls the cleanup of n2 at its first handover, and starts to decommission n5 meanwhile. */
async function testInterruptedDrop(cluster: TestCluster, epoch: number): Promise<void> {
  const { rows } = cluster
  const node = cluster.node('n2')
  const leaving = cluster.node('n5')
  const earlierKeys = rows.keys
  await rows.writeAll(RECENT_KEYS.map((key) => [key, 'recent']))
  const written = await cluster.whilePaused([leaving], async () => {
    node.proxy.releaseTasks()
    await cluster.sleep(TASK_START_TIMEOUT_MS)
    for (const { proxy } of cluster.nodes) proxy.withholdTasks()
    await cluster.agent.change({ kind: 'leave', node: leaving.name })
    await cluster.awaitMovement()
    await cluster.awaitServing(cluster.nodes.filter((each) => each !== leaving))
    const keys = (await rows.fetchRoutes())
      .filterMoving([...earlierKeys, ...numberKeys('new-in-cleanup', 40)])
      .filter(({ target }) => target === node)
      .map(({ key }) => key)
      .filter((_, i, { length }) => i % 10 === 0 || i === length - 1)
    await Promise.all(keys.map((key) => rows.write(node, key, 'written during the cleanup')))
    return rows.filterCurrent(keys, () => node)
  })
  await awaitForbiddenDrop(cluster, node, epoch)
  for (const key of written) await rows.expectRowOn(node, key, 'after its cleanup went on')
}

async function awaitForbiddenDrop(cluster: TestCluster, { proxy }: TestNode, epoch: number) {
  const path = `/v1/drops/${epoch}/dropped`
  await cluster.poll(FORBIDDEN_TASK_TIMEOUT_MS, () => proxy.confirmations.has(path))
}

/** Delivers the drop that followed the join only once the range is moving back. */
async function testStaleDrop(cluster: TestCluster, drop: { epoch: number }): Promise<void> {
  const node = cluster.node('n1')
  await cluster.awaitServing()
  const { key, staying } = await cluster.rows.findMovingKey(
    'moving-back',
    ({ target }) => target === node,
  )
  await cluster.whilePaused([staying[0]], () => cluster.rows.write(node, key, 'written since'))
  await sendTask(cluster, node, 'drop', drop)
  await awaitForbiddenDrop(cluster, node, drop.epoch)
  await cluster.rows.expectRowOn(
    node,
    key,
    `after a late drop of epoch ${drop.epoch}, while the range moves back`,
  )
}

/** Starts a stream whose sources are paused, and resumes them after the cancellation. */
async function testCancelledStream(cluster: TestCluster): Promise<void> {
  const recent = (await cluster.rows.fetchRoutes()).filterMoving(RECENT_KEYS)
  const getTarget = (key: string) => recent.find((each) => each.key === key)?.target
  // A store may have fetched some of them by itself.
  const fetched = await cluster.rows.filterCurrent(RECENT_KEYS, getTarget)
  const moving = recent.find(({ key }) => !fetched.includes(key))
  if (moving === undefined) throw new RuleSkipped('cancelling (the targets had all rows already)')
  const { key, target } = moving
  const copy = await cluster.until(
    'a streaming task',
    async () => (await target.agent.moves()).mine[0],
  )
  await cluster.agent.change({ kind: 'cancel', id: await cluster.awaitMovement() })
  await cluster.awaitStableRing()
  await cluster.awaitServing()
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
        () => target.proxy.hasConfirmedStreaming(move),
      )
    },
  )
  if (await cluster.poll(FORBIDDEN_TASK_TIMEOUT_MS, () => cluster.rows.isCurrentOn(target, key)))
    throw new RuleViolation(`${target.name} stored the row after its movement was cancelled`, {
      key,
    })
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
  const key = await cluster.rows.findKeyOn('unreported', [via, paused, restarted])
  const { proxy } = restarted
  await cluster.killStore(restarted)
  proxy.rejectsReports = true
  restarted.startStore()
  await cluster.until('n3 to send PUT /v1/store', () => proxy.reports.rejected > 0)
  await cluster.rows.expectWriteToFail(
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
    const key = await cluster.rows.findKeyOn(`not-on-${survivor.name}`, [dead, ...survivors])
    await cluster.writeWithout(survivor, dead, [[key, 'on one survivor']])
    keys.push(key)
  }
  await runUnderLoad(cluster, 'replace', async () => {
    await cluster.removeNode(dead)
    const replacement = await cluster.addAgent('n6', ['--replace', dead.name, '--tokens', '1'])
    await cluster.startStore(replacement)
    await cluster.awaitStableRing()
    for (const key of keys)
      await cluster.rows.expectRowOn(replacement, key, `after it replaced ${dead.name}`)
  })
}
