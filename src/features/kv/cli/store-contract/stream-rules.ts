/**
 * The rules for streaming, which n5 follows while it joins. Its proxy holds back its confirmation, so
 * the movement stays in its first stage.
 */
import { assertDefined } from '../../../../base/assert.ts'
import { TASK_START_TIMEOUT_MS } from './limits.ts'
import type { StoreRule } from './store-rule.ts'
import type { TestCluster } from './test-cluster.ts'
import { createBulkRows, numberKeys } from './test-data.ts'
import type { TestKeyspace } from './test-keyspace.ts'
import type { TestNode } from './test-node.ts'
import { computeToken, type RouteSpan, type TestRoutes } from './test-routes.ts'
import { RuleViolation } from './violation.ts'

/** A stream on loopback takes only a moment, in which the store must be killed. */
const KILL_POLL_INTERVAL_MS = 5
/** The store of this node is dead while n5 streams the first ranges. */
const DEAD_SOURCE = 'n1'
/** Starts the keys of which n5 has an older version. */
const OUTDATED_PREFIX = 'outdated-on-target'

export const STREAM_RULES: readonly StoreRule[] = [
  {
    code: 'stream',
    name: 'stores all streamed rows durably before it confirms, and keeps newer versions',
    likelyCause:
      'A range counts as done too early: before its rows are stored, after its first page, or although its source failed.',
    section: 'copy',
    run: testStreaming,
  },
  {
    code: 'stream.pages',
    name: 'streams ranges of many pages, and resumes after it is killed',
    likelyCause:
      'Rows are lost between pages. A scan must return all of the first `limit` rows in token order, and the stream must go on to the last page, also after a restart or under a new ID.',
    section: 'copy',
    run: testManyPages,
  },
]

/** Streams the rows so far, which are few, under an ID that the agent does not know. */
async function testStreaming(cluster: TestCluster): Promise<void> {
  const { rows } = cluster
  const joining = cluster.node('n5')
  const { proxy } = joining
  const real = await cluster.awaitMovement()
  const move = '1'.repeat(real.length)
  proxy.moveAlias = { real, shown: move }
  const overwritten = await writeNewerVersionToTarget(cluster)
  const outdated = numberKeys(OUTDATED_PREFIX, 12)
  await rows.writeAll(outdated.map((key) => [key, 'older']))
  await stallAndKill(cluster, move)
  await rows.writeAll(outdated.map((key, i) => [key, i % 2 === 0 ? null : 'newer']))
  const streams = await Promise.all(cluster.keyspaces.map(listSourceRows))

  // The store may stream from the other replicas, or wait for the source. It may not skip the range.
  const source = cluster.node(DEAD_SOURCE)
  await cluster.killStore(source)
  await cluster.startStore(joining)
  await cluster.poll(TASK_START_TIMEOUT_MS, () => proxy.hasConfirmedStreaming(move))
  await Promise.all([restartOnConfirmation(cluster, move), cluster.startStore(source)])
  proxy.moveAlias = undefined
  for (const key of overwritten)
    if (!(await rows.isCurrentOn(joining, key)))
      throw new RuleViolation('n5 lost a newer version when it streamed an older one', {
        key,
        likelyCause: 'Merging does not compare versions.',
      })
  for (const stream of streams) await expectStreamed(joining, stream)
}

/** Kills n5 in its first range, and so with whatever progress it has recorded for that. */
async function stallAndKill(cluster: TestCluster, move: string): Promise<void> {
  const joining = cluster.node('n5')
  const { proxy } = joining
  const sources = cluster.nodes.filter((node) => node !== joining)
  await cluster.whilePaused(sources, async () => {
    proxy.releaseTasks()
    if (await cluster.poll(TASK_START_TIMEOUT_MS, () => proxy.hasConfirmedStreaming(move)))
      throw new RuleViolation('n5 confirmed streaming with all other stores paused', {
        likelyCause: 'The store confirms a task before it has finished it.',
      })
    await cluster.killStore(joining)
  })
}

/** Streams the same ranges under their real ID, after they have been filled. */
async function testManyPages(cluster: TestCluster): Promise<void> {
  const { rows } = cluster
  const joining = cluster.node('n5')
  const routes = await rows.fetchRoutes()
  // n4 is replaced later, so this range is then streamed from a quorum too.
  const large = assertDefined(
    routes.spans.find((span) => !span.wrapsAround && span.reads.includes(cluster.node('n4'))),
    'a range of n4',
  )
  const bulk = createBulkRows(routes, large)
  await cluster.killStore(joining)
  await rows.writeAll(bulk, { isBulk: true })
  const stream = await listSourceRows(rows)
  const firstKeys = [...stream.keysBySpan.values()]
    .flat()
    .filter((key) => bulk.has(key) && routes.find(key) === large)
    .slice(0, 1)
  await cluster.startStore(joining)
  joining.proxy.releaseTasks()
  await cluster.poll(
    TASK_START_TIMEOUT_MS,
    async () => (await rows.filterCurrent(firstKeys, () => joining)).length > 0,
    KILL_POLL_INTERVAL_MS,
  )
  await cluster.killStore(joining)
  await cluster.startStore(joining)
  await restartOnConfirmation(cluster, await cluster.awaitMovement())
  await expectStreamed(joining, stream)
}

/** Kills n5 as soon as it confirms, and starts it without tasks. It keeps only what was durable. */
async function restartOnConfirmation(cluster: TestCluster, move: string): Promise<void> {
  const joining = cluster.node('n5')
  const { proxy } = joining
  await cluster.until(
    'n5 to send POST /v1/moves/ID/copied',
    () => proxy.hasConfirmedStreaming(move),
    {
      store: joining,
      intervalMs: KILL_POLL_INTERVAL_MS,
      likelyCause: 'Streaming fails each time, for example at a limit on the size of a message.',
    },
  )
  await cluster.killStore(joining)
  proxy.withholdTasks()
  await cluster.startStore(joining)
}

/**
 * Leaves an old version of a row on the source, and a newer one on the target.
 * @returns the key, unless the store left the target out of the write, which its quorums allow
 */
async function writeNewerVersionToTarget(cluster: TestCluster): Promise<string[]> {
  const { rows } = cluster
  const { key, staying, source, target } = await rows.findMovingKey(
    'live-write',
    (moving) => moving.source.name !== DEAD_SOURCE,
  )
  await cluster.whilePaused([staying[0]], () => rows.write(source, key, 'older'))
  await cluster.writeWithout(source, target, [[key, 'newer']])
  return rows.filterCurrent([key], () => target)
}

/** The rows of one keyspace that the sources have, and that n5 must therefore get. */
interface Stream {
  readonly keyspace: TestKeyspace
  readonly routes: TestRoutes
  /** In the order of their tokens. */
  readonly keysBySpan: ReadonlyMap<RouteSpan, readonly string[]>
}

async function listSourceRows(keyspace: TestKeyspace): Promise<Stream> {
  const routes = await keyspace.fetchRoutes()
  const rows = (await keyspace.filterCurrent(keyspace.keys, (key) => routes.findSource(key)))
    .map((key) => ({ key, token: computeToken(key), span: routes.find(key) }))
    .sort((a, b) => Number(a.token - b.token))
  const getKeys = (span: RouteSpan) => rows.filter((row) => row.span === span).map(({ key }) => key)
  return { keyspace, routes, keysBySpan: new Map(routes.spans.map((s) => [s, getKeys(s)])) }
}

async function expectStreamed(target: TestNode, stream: Stream): Promise<void> {
  const { keyspace, keysBySpan } = stream
  const keys = [...keysBySpan.values()].flat()
  const current = new Set(await keyspace.filterCurrent(keys, () => target))
  const missing = keys.filter((key) => !current.has(key))
  if (missing.length === 0) return
  const problem = `${target.name} lacks ${missing.length} of the ${keys.length} rows of ${keyspace.name} that its sources have, after it confirmed streaming`
  const likelyCause = await explainMissingRows(target, stream, missing)
  throw new RuleViolation(problem, { key: missing[0], likelyCause })
}

/** Names a mistake that explains why exactly these rows are missing, if there is one. */
async function explainMissingRows(
  target: TestNode,
  { keyspace, routes }: Stream,
  missing: readonly string[],
): Promise<string | undefined> {
  const values = new Set(missing.map((key) => keyspace.getExpectedValue(key)))
  if (values.size === 1 && values.has(null)) return 'Streaming leaves out tombstones.'
  if (values.size === 1 && values.has('')) return 'Streaming takes an empty value for a tombstone.'
  if (missing.every((key) => key.startsWith(OUTDATED_PREFIX)))
    return 'A streamed row does not replace an older version.'
  const found = await Promise.all(missing.slice(0, 8).map((key) => keyspace.readLocal(target, key)))
  if (!found.includes(null)) return 'Streaming changes values, for example by sending them as text.'
  // One task can cover the adjacent ranges that have the same source.
  const sources = new Set(missing.map((key) => routes.findSource(key)))
  if (sources.size === 1 && missing.some((key) => routes.find(key).wrapsAround))
    return 'Only the range that wraps around the ring lacks rows. It is not split at the end of the ring, or it was recorded as done or ended too early.'
  return undefined
}
