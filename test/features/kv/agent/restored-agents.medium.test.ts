/**
 * All agents are restored from a backup, while the rows stay as they are. Whatever the ring does
 * afterwards, a store deletes exactly the keyspaces that it is told were dropped.
 */
import { expect, test } from '@jest/globals'
import { toEntry } from '../../../../simulations/swarm/ring/simulated-parts/store-storage.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { Random } from '../../../../src/base/random.ts'
import type { RingChange } from '../../../../src/cluster/change-request.ts'
import { DROPPED_KEYSPACES_SETTING } from '../../../../src/cluster/cluster-settings.ts'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.ts'
import { computeKeyToken } from '../../../../src/store/token-intervals.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { sample } from '../../../harness/soak.ts'
import { AssembledRing } from './assembled-ring.ts'

const NODES = ['n1', 'n2']
const NAMES = ['orders', 'users']
const STORES = {
  'built-in': {},
  external: { repairInterval: 1e6, storeFailureInterval: 1e9 },
}
const ROW = {
  token: computeKeyToken('apple'),
  key: 'apple',
  version: `${'1'.padStart(20, '0')}-${hostIdFor('n1')}`,
  value: Uint8Array.of(1),
}
/** Longer than the grace period of a cleanup, and the reports after it. */
const CLEANUP_MS = 25_000

const getRecord = (ring: AssembledRing) =>
  assertDefined(ring.agent('n1').node.record, 'a ring').record
const listLabels = (ring: AssembledRing) => getRecord(ring).keyspaces.map(getKeyspaceLabel)
const listHolders = (ring: AssembledRing, label: string): string[] =>
  NODES.filter((name) => ring.disk(name).listKeyspace(label).length > 0)
const listFindings = (ring: AssembledRing, code: string) =>
  NODES.map((name) => ring.finding(name, code))

async function apply(ring: AssembledRing, change: RingChange): Promise<void> {
  const { epoch } = getRecord(ring)
  ring.world.sendCommand(ring.host('n1'), { kind: 'intend', change })
  await ring.until(() => getRecord(ring).epoch > epoch && ring.isConverged())
}

/** Drops the keyspace if it exists, and otherwise creates it. */
function toggle(ring: AssembledRing, name: string): Promise<void> {
  const exists = getRecord(ring).keyspaces.some((each) => each.name === name)
  const replication = { kind: 'simple', factor: { all: 2, transient: 0 } } as const
  return apply(ring, exists ? { kind: 'drop', name } : { kind: 'create', name, replication })
}

function configure(ring: AssembledRing, name: string, value: string): Promise<void> {
  return apply(ring, { kind: 'configure', name, value })
}

/** Gives every store a row in each keyspace, and returns their labels. */
async function fill(ring: AssembledRing): Promise<string[]> {
  const labels = listLabels(ring).filter((label) => NAMES.some((name) => label.startsWith(name)))
  for (const name of NODES)
    for (const label of labels)
      ring.call(
        name,
        (agent) =>
          agent.applyReplicaWrite(toEntry(label, ROW)) ||
          ring.disk(name).runningStore?.store.library.replica.local.merge(label, [ROW]),
      )
  // A store's report of its epoch can be seconds late.
  await ring.advance(10_000)
  return labels
}

const CASES = Object.entries(STORES).flatMap(([kind, scenario]) =>
  Array.from({ length: sample(40, 3) }, (_, i) => ({ kind, scenario, seed: i + 1 })),
)

test.each(CASES)(
  'after a restore of the agents, $kind stores delete only dropped keyspaces (seed $seed)',
  async ({ kind, scenario, seed }) => {
    const random = Random.from(seed)
    const ring = await AssembledRing.start(scenario)
    if (random.int(2) === 0) await toggle(ring, 'users')
    const restoredLabels = await fill(ring)
    const backups = NODES.map((name) => [ring.host(name), new Map(ring.host(name).disk)] as const)
    await configure(ring, 'app.lost', '1')
    await toggle(ring, 'orders')
    const lost = (await fill(ring)).filter((label) => !restoredLabels.includes(label))

    for (const [host] of backups) ring.world.crash(host)
    for (const [host, disk] of backups) {
      host.disk = disk
      ring.disk(host.name).runningStore = undefined
      ring.startHost(host)
    }
    await ring.advance(CLEANUP_MS)
    const ahead = kind === 'external' ? 'critical' : undefined
    expect(listFindings(ring, 'store.ahead')).toEqual([ahead, ahead])

    await toggle(ring, random.pick(NAMES))
    // To create `orders` at this epoch would bring its label and its rows back.
    await configure(ring, 'app.restored', '1')
    const written = new Set([...restoredLabels, ...(await fill(ring))])
    for (let left = random.int(4); left > 0; left--) await toggle(ring, random.pick(NAMES))
    await ring.advance(CLEANUP_MS)
    for (const label of written)
      expect([label, listHolders(ring, label)]).toEqual([
        label,
        listLabels(ring).includes(label) ? NODES : [],
      ])
    expect(lost.map((label) => listHolders(ring, label))).toEqual([NODES])
    expect(listFindings(ring, 'store.ahead')).toEqual([undefined, undefined])
    expect(listFindings(ring, 'keyspace.unlisted')).toEqual(['warning', 'warning'])

    await configure(ring, DROPPED_KEYSPACES_SETTING, lost.join())
    await ring.advance(CLEANUP_MS)
    expect(lost.map((label) => listHolders(ring, label))).toEqual([[]])
    expect(listFindings(ring, 'keyspace.unlisted')).toEqual([undefined, undefined])
  },
)

test('an external store that was off during a drop deletes the keyspace, even after its agent has restarted', async () => {
  const ring = await AssembledRing.start(STORES.external)
  await toggle(ring, 'orders')
  const [label = ''] = await fill(ring)
  ring.disk('n2').storeOutage = 'down'
  ring.call('n2', ({ storeRoutes }) => storeRoutes?.stopStore())
  await toggle(ring, 'orders')
  await toggle(ring, 'orders')
  await ring.advance(CLEANUP_MS)
  expect(listHolders(ring, label)).toEqual(['n2'])
  ring.restart('n2', () => (ring.disk('n2').storeOutage = undefined))
  await ring.until(() => listHolders(ring, label).length === 0)
})
