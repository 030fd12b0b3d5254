/**
 * The rules that are tested while n5 joins. The proxies withhold all tasks, so the movement stays in
 * its first stage until a rule lets n5 stream. No store drops a range before a rule lets it.
 */
import { assertDefined } from '../../../../base/assert.ts'
import { FORBIDDEN_RESPONSE_TIMEOUT_MS } from './limits.ts'
import type { StoreRule } from './store-rule.ts'
import { STREAM_RULES } from './stream-rules.ts'
import type { TestCluster } from './test-cluster.ts'
import { numberKeys } from './test-data.ts'
import type { TestNode } from './test-node.ts'
import type { MovingKey } from './test-routes.ts'
import { RuleViolation } from './violation.ts'
import { runUnderLoad } from './workload.ts'

/** The node whose store is kept at an old epoch, and later drops its old ranges. */
const STALE_NODE = 'n3'
/** These rows are written before the join, while the store of this node is dead. */
const LAGGING_NODE = 'n2'
const LAGGING_KEYS = numberKeys('lagging', 40)
/** With these tokens, n5 gains every range, and each other node is the source of some. */
const JOINING_FLAGS = ['--tokens', '3']

/** Two rows that the stale node has, and whose last changes `owner` has missed. */
interface Handover {
  readonly owner: TestNode
  readonly writtenKey: string
  readonly deletedKey: string
}

/** Returns the rules of one run, which share what they have prepared. */
export function createJoinRules(): StoreRule[] {
  const prepared: { epochBeforeJoin?: number; staleRead?: MovingKey; handover?: Handover } = {}
  return [
    {
      code: 'epoch.stale-write',
      name: "rejects a write whose epoch is before the range's last change",
      likelyCause: "A replica does not compare a write's epoch with the range's `since`.",
      section: 'route-requests-by-epoch',
      async run(cluster) {
        prepared.epochBeforeJoin = await startJoin(cluster)
        const { key, staying, source, target } = await findKeyOfStaleNode(cluster, 'stale-write')
        const reason = `it has the routes from before the join, and ${staying[1].name} must reject their epoch`
        await cluster.rows.expectWriteToFail(source, key, [staying[0], target], reason)
      },
    },
    {
      code: 'epoch.later',
      name: 'rejects a request whose epoch is later than its own',
      likelyCause: 'A replica serves a request without first fetching the routes of its epoch.',
      section: 'route-requests-by-epoch',
      async run(cluster) {
        const { key, staying, source } = await findKeyOfStaleNode(cluster, 'later-epoch')
        const reason = `${source.name} has not fetched the new routes, and must reject their epoch`
        await cluster.rows.expectWriteToFail(staying[1], key, [staying[0]], reason)
        source.proxy.unpinRoutes()
        await cluster.awaitServing()
      },
    },
    {
      code: 'quorum.write',
      name: 'writes to a quorum of both the old and the new replicas',
      likelyCause:
        'The coordinator counts one quorum over all replicas, or uses only one set of `writes`.',
      section: 'route-requests-by-epoch',
      async run(cluster) {
        const { key, staying, source, target } = await cluster.rows.findMovingKey('two-quorums')
        const [paused, via] = staying
        await cluster.rows.expectWriteToFail(
          via,
          key,
          [paused, target],
          'they are two of the three new replicas',
        )
        await cluster.rows.expectWriteToFail(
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
      likelyCause: 'A read does not write its result back to every set of `writes`.',
      section: 'route-requests-by-epoch',
      run: testWriteBack,
    },
    ...STREAM_RULES,
    {
      code: 'join',
      name: 'loses no write and returns no stale row while a node joins',
      likelyCause:
        'A replica does not check the epoch again once a write is durable, or a read does not write back.',
      section: 'route-requests-by-epoch',
      affectsAllRows: true,
      async run(cluster) {
        prepared.staleRead = await findKeyOfStaleNode(cluster, 'stale-read')
        const { key, source, staying } = prepared.staleRead
        await cluster.whilePaused([staying[0]], () => cluster.rows.write(source, key, 'outdated'))
        prepared.handover = await prepareHandover(cluster)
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
      likelyCause: 'A replica checks the epochs of writes, but not of reads.',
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
      likelyCause:
        'The store deletes other ranges or keyspaces than the event names, or deletes before the owners have the rows.',
      section: 'drop',
      affectsAllRows: true,
      run: (cluster) => testDrop(cluster, assertDefined(prepared.handover, 'rows to hand over')),
    },
    {
      code: 'keyspace.dropped',
      name: 'forgets a dropped keyspace, and no other',
      likelyCause: "Rows are stored under the keyspace's name instead of its NAME@EPOCH.",
      section: 'drop',
      affectsAllRows: true,
      run: testDroppedKeyspace,
    },
  ]
}

/** @returns the epoch before the join, at which the stale node's store stays */
async function startJoin(cluster: TestCluster): Promise<number> {
  await cluster.writeWithout(
    cluster.node(LAGGING_NODE),
    cluster.node('n1'),
    LAGGING_KEYS.map((key) => [key, 'on two replicas']),
  )
  const epoch = await cluster.awaitServing()
  const stale = cluster.node(STALE_NODE)
  stale.proxy.pinRoutes(epoch)
  for (const { proxy } of cluster.nodes) proxy.withholdTasks()
  const joining = await cluster.addAgent('n5', JOINING_FLAGS)
  joining.proxy.withholdTasks()
  joining.proxy.holdConfirmations()
  await cluster.startStore(joining)
  await cluster.awaitMovement()
  await cluster.awaitServing(cluster.nodes.filter((node) => node !== stale))
  return epoch
}

function findKeyOfStaleNode(cluster: TestCluster, prefix: string): Promise<MovingKey> {
  return cluster.rows.findMovingKey(prefix, ({ source }) => source.name === STALE_NODE)
}

/** Reads a row that is on a quorum of the old replicas, but on only one of the new. */
async function testWriteBack(cluster: TestCluster): Promise<void> {
  const lagging = cluster.node(LAGGING_NODE)
  const candidates = (await cluster.rows.fetchRoutes()).filterMoving(LAGGING_KEYS)
  const { key, source, target } = assertDefined(
    candidates.find(({ staying }) => staying.includes(lagging)),
    'a moving row that a staying replica lacks',
  )
  await cluster.whilePaused([lagging], () => cluster.rows.read(source, key))
  if (await cluster.rows.isCurrentOn(lagging, key)) return
  await cluster.rows.expectRowOn(
    target,
    key,
    `after a read returned it, and ${lagging.name} lacks it too`,
  )
}

/** Writes a value and a tombstone that one owner lacks, so that the stale node must hand them over. */
async function prepareHandover(cluster: TestCluster): Promise<Handover> {
  const { rows } = cluster
  const { key: writtenKey, staying, source } = await findKeyOfStaleNode(cluster, 'handover')
  const [owner, other] = staying
  const { key: deletedKey } = await rows.findMovingKey(
    'handover-deleted',
    (moving) => moving.source === source && moving.staying[0] === owner,
  )
  await cluster.whilePaused([other], () => rows.write(source, deletedKey, 'deleted later'))
  await cluster.writeWithout(owner, source, [
    [writtenKey, 'handed over'],
    [deletedKey, null],
  ])
  return { owner, writtenKey, deletedKey }
}

/** Lets a former replica read with its old routes, from old replicas that missed the last write. */
async function testStaleRead(
  cluster: TestCluster,
  { key, staying, source, target }: MovingKey,
  oldEpoch: number,
): Promise<void> {
  const [current, outdated] = staying
  await cluster.writeWithout(outdated, target, [[key, 'current']])
  await cluster.killStore(source)
  source.proxy.pinRoutes(oldEpoch)
  await cluster.startStore(source)
  const value = await cluster.whilePaused([current], () =>
    source.tryRead(cluster.rows.name, 'rows', key, FORBIDDEN_RESPONSE_TIMEOUT_MS),
  )
  if (value !== undefined && value !== 'current') {
    const reason = `it has the routes from before the join, and ${outdated.name} must reject their epoch`
    throw new RuleViolation(`${source.name} returned an overwritten value: ${reason}`, { key })
  }
  await cluster.killStore(source)
  source.proxy.unpinRoutes()
  await cluster.startStore(source)
}

/** The check of the replicas that follows every rule finds the rows that were deleted although owned. */
async function testDrop(cluster: TestCluster, handover: Handover): Promise<void> {
  const { rows } = cluster
  const node = cluster.node(STALE_NODE)
  const routes = await rows.fetchRoutes()
  const obsolete = await rows.filterCurrent(
    rows.sampledKeys.filter((key) => rows.getExpectedValue(key) !== null),
    (key) => (routes.find(key).reads.includes(node) ? undefined : node),
  )
  node.proxy.releaseTasks()
  await awaitCleanup(cluster, node)
  const kept = await rows.filterCurrent(obsolete, () => node)
  for (const key of obsolete.filter((each) => !kept.includes(each)))
    for (const owner of routes.find(key).reads)
      await rows.expectRowOn(owner, key, `after ${node.name} dropped its copy`)
  // A read cannot tell a tombstone from no row, so the other row shows whether the store has cleaned up.
  const { owner, writtenKey, deletedKey } = handover
  if (kept.includes(writtenKey) || (await rows.isCurrentOn(owner, deletedKey))) return
  throw new RuleViolation(`${owner.name} still has a deleted row after ${node.name} cleaned up`, {
    key: deletedKey,
    likelyCause: 'Cleanup leaves out tombstones.',
  })
}

/** Only one store is told to delete the old keyspace, so the others still have its rows. */
async function testDroppedKeyspace(cluster: TestCluster): Promise<void> {
  const { secondRows } = cluster
  const { keys } = secondRows
  await secondRows.drop()
  await secondRows.create(3)
  await cluster.awaitServing()
  await awaitCleanup(cluster, cluster.node(STALE_NODE))
  for (const key of keys) secondRows.expectValue(key, null)
  await secondRows.expectReads()
  await secondRows.writeAll(keys.map((key, i) => [key, `recreated ${i}`]))
}

async function awaitCleanup(cluster: TestCluster, node: TestNode): Promise<void> {
  const isClean = async (): Promise<boolean> => {
    const { epoch, cleaned } = await node.agent.moves()
    return cleaned === epoch
  }
  await cluster.until(`${node.name} to send POST /v1/drops/EPOCH/dropped`, isClean, { store: node })
}
