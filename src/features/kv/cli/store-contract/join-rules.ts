/**
 * The rules that are tested while n5 joins. The proxies withhold all tasks, so the movement stays in
 * its first stage until a rule lets n5 stream. No store drops a range before a rule lets it.
 */
import { assertDefined } from '../../../../base/assert.js'
import type { StoreRule } from './store-rule.js'
import { FORBIDDEN_RESPONSE_TIMEOUT_MS, type MovingKey, type TestCluster } from './test-cluster.js'
import { KeyViolation } from './violation.js'
import { runUnderLoad } from './workload.js'

/** The node whose store is kept at an old epoch, and later drops its old ranges. */
const STALE_NODE = 'n3'
/** These rows are written before the join, while the store of this node is dead. */
const LAGGING_NODE = 'n2'
const LAGGING_KEYS = Array.from({ length: 60 }, (_, i) => `lagging-${i}`)

/** Returns the rules of one run, which share what they have prepared. */
export function createJoinRules(): StoreRule[] {
  const prepared: { epochBeforeJoin?: number; staleRead?: MovingKey } = {}
  return [
    {
      code: 'epoch.stale-write',
      name: "rejects a write whose epoch is before the range's last change",
      section: 'route-requests-by-epoch',
      async run(cluster) {
        prepared.epochBeforeJoin = await startJoin(cluster)
        const { key, staying, source, target } = await findKeyOfStaleNode(cluster, 'stale-write')
        const reason = `it has the routes from before the join, and ${staying[1].name} must reject their epoch`
        await cluster.expectWriteToFail(source, key, [staying[0], target], reason)
      },
    },
    {
      code: 'epoch.later',
      name: 'rejects a request whose epoch is later than its own',
      section: 'route-requests-by-epoch',
      async run(cluster) {
        const { key, staying, source } = await findKeyOfStaleNode(cluster, 'later-epoch')
        const reason = `${source.name} has not fetched the new routes, and must reject their epoch`
        await cluster.expectWriteToFail(staying[1], key, [staying[0]], reason)
        source.proxy.unpinRoutes()
        await cluster.awaitServing()
      },
    },
    {
      code: 'quorum.write',
      name: 'writes to a quorum of both the old and the new replicas',
      section: 'route-requests-by-epoch',
      async run(cluster) {
        const { key, staying, source, target } = await cluster.findMovingKey('two-quorums')
        const [paused, via] = staying
        await cluster.expectWriteToFail(
          via,
          key,
          [paused, target],
          'they are two of the three new replicas',
        )
        await cluster.expectWriteToFail(
          via,
          key,
          [paused, source],
          'they are two of the three old replicas',
        )
      },
    },
    {
      code: 'quorum.read',
      name: 'returns a version only once a quorum of the new replicas has it',
      section: 'route-requests-by-epoch',
      run: testWriteBack,
    },
    {
      code: 'stream',
      name: 'stores all streamed rows durably before it confirms, and keeps newer versions',
      section: 'copy',
      run: testStreaming,
    },
    {
      code: 'join',
      name: 'loses no write and returns no stale row while a node joins',
      section: 'route-requests-by-epoch',
      async run(cluster) {
        prepared.staleRead = await findKeyOfStaleNode(cluster, 'stale-read')
        const { key, source, staying } = prepared.staleRead
        await cluster.whilePaused([staying[0]], () => cluster.write(source, key, 'outdated'))
        await writeRowForHandover(cluster)
        await runUnderLoad(cluster, 'join', async () => {
          const { proxy } = cluster.node('n5')
          proxy.releaseConfirmations()
          proxy.releaseTasks()
          await cluster.awaitStableRing()
          await cluster.awaitServing()
        })
      },
    },
    {
      code: 'epoch.stale-read',
      name: "rejects a read whose epoch is before the range's last change",
      section: 'route-requests-by-epoch',
      run: (cluster) =>
        testStaleRead(
          cluster,
          assertDefined(prepared.staleRead, 'a key that has moved'),
          assertDefined(prepared.epochBeforeJoin, 'the epoch before the join'),
        ),
    },
    {
      code: 'drop',
      name: 'deletes only the rows that it no longer owns, and that all their owners have',
      section: 'drop',
      run: testDrop,
    },
  ]
}

/** @returns the epoch before the join, at which the stale node's store stays */
async function startJoin(cluster: TestCluster): Promise<number> {
  await cluster.whileKilled(cluster.node(LAGGING_NODE), async () => {
    for (const key of LAGGING_KEYS) await cluster.write(cluster.node('n1'), key, 'on two replicas')
  })
  const epoch = await cluster.awaitServing()
  const stale = cluster.node(STALE_NODE)
  stale.proxy.pinRoutes(epoch)
  for (const { proxy } of cluster.nodes) proxy.withholdTasks()
  const joining = await cluster.addAgent('n5')
  joining.proxy.withholdTasks()
  joining.proxy.holdConfirmations()
  await cluster.startStore(joining)
  await cluster.awaitMovement()
  await cluster.awaitServing(cluster.nodes.filter((node) => node !== stale))
  return epoch
}

function findKeyOfStaleNode(cluster: TestCluster, prefix: string): Promise<MovingKey> {
  return cluster.findMovingKey(prefix, ({ source }) => source.name === STALE_NODE)
}

/** Reads a row that is on a quorum of the old replicas, but on only one of the new. */
async function testWriteBack(cluster: TestCluster): Promise<void> {
  const lagging = cluster.node(LAGGING_NODE)
  const candidates = await cluster.filterMoving(LAGGING_KEYS)
  const { key, source, target } = assertDefined(
    candidates.find(({ staying }) => staying.includes(lagging)),
    'a moving row that a staying replica lacks',
  )
  await cluster.whilePaused([lagging], () => cluster.read(source, key))
  if (await cluster.hasRow(lagging, key)) return
  await cluster.expectRowOn(
    target,
    key,
    `after a read returned it, and ${lagging.name} lacks it too`,
  )
}

async function testStreaming(cluster: TestCluster): Promise<void> {
  const joining = cluster.node('n5')
  const overwritten = await writeNewerVersionToTarget(cluster)
  const streamed: string[] = []
  for (const { key, source } of await cluster.filterMoving(cluster.rows.keys()))
    if (await cluster.hasRow(source, key)) streamed.push(key)
  joining.proxy.releaseTasks()
  await cluster.until('n5 to send POST /v1/moves/ID/copied', () =>
    [...joining.proxy.confirmations].some((path) => path.endsWith('/copied')),
  )
  joining.proxy.withholdTasks()
  for (const key of streamed)
    await cluster.expectRowOn(joining, key, 'after it confirmed streaming')
  for (const key of overwritten)
    await cluster.expectRowOn(joining, key, 'after it streamed an older version')
  await cluster.killStore(joining)
  await cluster.startStore(joining)
  for (const key of streamed)
    await cluster.expectRowOn(joining, key, 'after it confirmed streaming and was killed')
}

/**
 * Leaves an old version of a row on the source, and a newer one on the target.
 * @returns the key, unless the store left the target out of the write, which its quorums allow
 */
async function writeNewerVersionToTarget(cluster: TestCluster): Promise<string[]> {
  const { key, staying, source, target } = await cluster.findMovingKey('live-write')
  await cluster.whilePaused([staying[0]], () => cluster.write(source, key, 'older'))
  await cluster.whileKilled(source, () => cluster.write(target, key, 'newer'))
  return (await cluster.hasRow(target, key)) ? [key] : []
}

/** Writes a row that one of its future owners lacks, so that the stale node must hand it over. */
async function writeRowForHandover(cluster: TestCluster): Promise<void> {
  const { key, staying, source } = await findKeyOfStaleNode(cluster, 'handover')
  await cluster.whileKilled(staying[0], () => cluster.write(source, key, 'handed over'))
}

/** Lets a former replica read with its old routes, from old replicas that missed the last write. */
async function testStaleRead(
  cluster: TestCluster,
  { key, staying, source, target }: MovingKey,
  oldEpoch: number,
): Promise<void> {
  const [current, outdated] = staying
  await cluster.whileKilled(outdated, () => cluster.write(target, key, 'current'))
  await cluster.killStore(source)
  source.proxy.pinRoutes(oldEpoch)
  await cluster.startStore(source)
  const value = await cluster.whilePaused([current], () =>
    source.tryRead('rows', key, FORBIDDEN_RESPONSE_TIMEOUT_MS),
  )
  if (value !== undefined && value !== 'current') {
    const reason = `it has the routes from before the join, and ${outdated.name} must reject their epoch`
    throw new KeyViolation(key, `${source.name} returned an overwritten value: ${reason}`)
  }
  await cluster.killStore(source)
  source.proxy.unpinRoutes()
  await cluster.startStore(source)
}

async function testDrop(cluster: TestCluster): Promise<void> {
  const node = cluster.node(STALE_NODE)
  const stored: string[] = []
  for (const key of cluster.rows.keys()) if (await cluster.hasRow(node, key)) stored.push(key)
  node.proxy.releaseTasks()
  await cluster.until(`${node.name} to send POST /v1/drops/EPOCH/dropped`, async () => {
    const { epoch, cleaned } = await node.agent.moves()
    return cleaned === epoch
  })
  for (const key of stored) {
    const owners = await cluster.getReplicas(key)
    if (owners.includes(node))
      await cluster.expectRowOn(node, key, 'after a drop, although it owns the row')
    else if (!(await cluster.hasRow(node, key)))
      for (const owner of owners)
        await cluster.expectRowOn(owner, key, `after ${node.name} dropped its copy`)
  }
  // Reads repair rows, so they come after the checks of the individual replicas.
  await cluster.expectAllRows()
}
