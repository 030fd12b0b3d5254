/** The rules for a ring in which nothing moves. They leave n1 to n4 running. */
import { existsSync, readFileSync } from 'node:fs'
import { TRANSPORT_CHECK_SUFFIX } from '../../../../store/builder-checks.ts'
import { PROGRESS_TIMEOUT_MS } from './limits.ts'
import type { StoreRule } from './store-rule.ts'
import type { TestCluster } from './test-cluster.ts'
import { createUnusualValues, numberKeys, SIMILAR_KEYS } from './test-data.ts'
import { formatValue, RuleSkipped, RuleViolation } from './violation.ts'

/** A store that lacks a route may fail in any way, so a few failures count as "not offered". */
const OPTIONAL_ROUTE_ATTEMPTS = 3

export const STABLE_RING_RULES: readonly StoreRule[] = [
  {
    code: 'start',
    name: 'starts, and reports its epoch',
    likelyCause: 'The store does not listen on STORE_PORT, or does not report to MURMUR_API.',
    section: 'report-the-serving-epoch',
    run: (cluster) => cluster.start(),
  },
  {
    code: 'storage',
    name: "passes the library's own check of its storage",
    likelyCause: "The storage's scan, merge or delete does not do what the library relies on.",
    section: 'test-your-store',
    run: ({ checkPath }) =>
      expectNoProblem(
        checkPath,
        'scan, merge and delete alone (no library answered STORE_CHECK_FILE)',
      ),
  },
  {
    code: 'transport',
    name: "passes the library's own check of its transport",
    likelyCause:
      'The transport decodes each chunk of a message by itself, reads only a part of it, limits its size, or mixes up concurrent calls.',
    section: 'test-your-store',
    run: ({ checkPath }) =>
      expectNoProblem(
        checkPath + TRANSPORT_CHECK_SUFFIX,
        "send alone (no library checked it, or it does not reach the store's own address)",
      ),
  },
  {
    code: 'rows',
    name: 'writes, reads and deletes rows through any node',
    likelyCause:
      'A stored row is not found again, or is not replaced. A scan must include both ends of its interval.',
    section: 'test-your-store',
    async run({ nodes, rows }) {
      for (const node of nodes) {
        for (const kind of ['written', 'overwritten', 'deleted', 'revived'])
          await rows.write(node, `${kind}-${node.name}`, 'first')
        await rows.write(node, `overwritten-${node.name}`, 'second')
        await rows.write(node, `deleted-${node.name}`, null)
        await rows.write(node, `revived-${node.name}`, null)
        await rows.write(node, `revived-${node.name}`, 'again')
      }
      await rows.expectReads()
    },
  },
  {
    code: 'tokens',
    name: 'stores each row on the replicas of its token',
    likelyCause: "The store's hash differs from Cassandra's, whose last bytes are signed.",
    section: 'compute-a-keys-token',
    async run({ nodes, rows }) {
      // The keys cover every length of the hash's last block, with bytes above 127 in it.
      const keys = Array.from({ length: 32 }, (_, length) => `${'k'.repeat(length)}é`)
      await rows.writeAll(keys.map((key) => [key, 'placed']))
      const routes = await rows.fetchRoutes()
      for (const key of keys)
        for (const node of nodes.filter((each) => !routes.find(key).reads.includes(each)))
          if (await rows.isCurrentOn(node, key))
            throw new RuleViolation(`${node.name} has the row, but is not one of its replicas`, {
              key,
            })
    },
  },
  {
    code: 'keys',
    name: 'keeps similar keys apart',
    likelyCause:
      'Keys are not compared byte for byte: a collation ignores case, accents or spaces, or rows are indexed by token alone.',
    section: 'store-rows',
    async run({ rows }) {
      const keys = SIMILAR_KEYS.flat()
      await rows.writeAll(keys.map((key, i) => [key, `row ${i}`]))
      await rows.expectReads(keys)
    },
  },
  {
    code: 'values',
    name: 'keeps binary, empty and large values unchanged',
    likelyCause: 'Values are stored or sent as text, are cut short, or count as deleted if empty.',
    section: 'store-rows',
    async run({ rows }) {
      const values = createUnusualValues()
      await rows.writeAll(values)
      await rows.expectReads(values.keys())
    },
  },
  {
    code: 'versions',
    name: 'agrees on one of several concurrent writes',
    likelyCause:
      'A write replaces a newer version, two writes get the same version, or comparing and storing are not one atomic step.',
    section: 'store-rows',
    run: testConcurrentWrites,
  },
  {
    code: 'keyspaces',
    name: 'keeps the rows of two keyspaces apart',
    likelyCause: 'Storage or routing ignores the keyspace.',
    section: 'store-rows',
    affectsAllRows: true,
    async run(cluster) {
      if (!(await offersSecondKeyspace(cluster)))
        throw new RuleSkipped(
          'rows in a second keyspace (the store has no routes under /keyspaces)',
        )
      const keys = cluster.rows.keys.filter((_, i) => i % 3 === 0)
      await cluster.secondRows.writeAll(keys.map((key, i) => [key, `other ${i}`]))
      await cluster.secondRows.expectReads()
    },
  },
  {
    code: 'crash',
    name: 'keeps acknowledged writes when all stores are killed',
    likelyCause:
      'A write is acknowledged before it is durable, or a restart does not load all rows.',
    section: 'store-rows',
    async run(cluster) {
      const { nodes, rows } = cluster
      const keys = numberKeys('before-crash', 24)
      await rows.writeAll(keys.map((key) => [key, 'earlier']))
      await rows.writeAll(keys.map((key, i) => [key, i % 2 === 0 ? null : 'durable']))
      await Promise.all(nodes.map((node) => cluster.killStore(node)))
      await Promise.all(nodes.map((node) => cluster.startStore(node)))
      await cluster.checkReplicas()
      await rows.expectReads(keys)
    },
  },
  {
    code: 'tombstones',
    name: 'keeps a row deleted although one replica missed the delete',
    likelyCause:
      'A delete erases the row instead of storing a tombstone, or tombstones do not survive a restart.',
    section: 'store-rows',
    async run(cluster) {
      const { rows } = cluster
      const keys = numberKeys('missed-delete', 12)
      const lagging = cluster.node('n2')
      await rows.writeAll(keys.map((key) => [key, 'deleted later']))
      await cluster.killStore(lagging)
      await rows.writeAll(keys.map((key) => [key, null]))
      const restarted = ['n2', 'n3', 'n4'].map((name) => cluster.node(name))
      await Promise.all(restarted.map((node) => cluster.killStore(node)))
      await Promise.all(restarted.map((node) => cluster.startStore(node)))
      await cluster.whilePaused([cluster.node('n1')], () =>
        Promise.all(keys.map((key) => rows.expectRead(lagging, key))),
      )
    },
  },
]

/** @param untested what is not tested if no library has written the file */
function expectNoProblem(path: string, untested: string): void {
  if (!existsSync(path)) throw new RuleSkipped(untested)
  const problem = readFileSync(path, 'utf8')
  if (problem !== '') throw new RuleViolation(problem, {})
}

async function testConcurrentWrites({ nodes, rows }: TestCluster): Promise<void> {
  for (const key of numberKeys('contended', 12)) {
    await Promise.all(nodes.map((node) => rows.write(node, key, node.name)))
    const values = new Set(await Promise.all(nodes.map((node) => rows.read(node, key))))
    const winner = nodes.find(({ name }) => values.has(name))
    if (winner === undefined || values.size > 1) {
      const found = [...values].map(formatValue).join(' and ')
      throw new RuleViolation(`after all writes had ended, reads returned ${found}`, { key })
    }
    rows.expectValue(key, winner.name)
  }
}

async function offersSecondKeyspace(cluster: TestCluster): Promise<boolean> {
  const node = cluster.node('n1')
  for (let attempt = 0; attempt < OPTIONAL_ROUTE_ATTEMPTS; attempt++)
    if (await node.tryWrite(cluster.secondRows.name, 'probe', '', PROGRESS_TIMEOUT_MS)) return true
  return false
}
