/** A drop leaves no member behind that could acknowledge rows at a quorum level. */
import { afterEach, expect, test } from '@jest/globals'
import { World } from '../../simulations/engine/world.ts'
import { refuseUnsafeDrop } from '../../src/operations/guards/drop-guard.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { STORE_KIND_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { Random } from '../../src/base/random.ts'
import { Client } from '../../src/client/client.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { AckTally, getAckRequirements } from '../../src/features/kv/core/requests/consistency.ts'
import { Node } from '../../src/node/node.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { getRingRecord, getRingView } from '../cluster/simulated/ring-helpers.ts'
import { ScriptedCluster } from './scripted-cluster.ts'
import { readClusterState } from '../../src/agent/operator/operator-sources.ts'
import { encodeRecord } from '../../src/cluster/record/record-codec.ts'
import { createVirtualAgentSources } from '../agent/virtual-agent.ts'

let cluster = new ScriptedCluster(new World({ seed: 1 }))
afterEach(() => cluster.close())

const REFUSED = { exit: 1, code: 'keyspace.replicas-down' }
const FLAG = '--accept-data-loss'

const listKeyspaces = () =>
  getRingRecord(cluster.world.host('n1')).keyspaces.map(({ name }) => name)

/** Beside `shop` with three replicas, the ring has `logs` with one. The nodes `last` are in `lastDc`. */
async function createCluster({
  storeKind = 'kv',
  lastDc = 'dc1',
  last = ['n5'],
  tokens = 4,
} = {}): Promise<void> {
  cluster = ScriptedCluster.create({
    make: (node, now) =>
      new Node({ ...node, tokens, dc: last.includes(node.name) ? lastDc : 'dc1' }, now),
  })
  const value = Buffer.from(storeKind)
  for (const host of cluster.world.hosts)
    cluster.world.sendCommand(host, { kind: 'publish', key: STORE_KIND_METADATA_KEY, value })
  await cluster.run('n1', `keyspace create logs --replication ${lastDc}=1`)
  cluster.settle()
}

test('a drop is refused exactly if the members that are down meet a quorum level', async () => {
  await createCluster({ lastDc: 'dc2' })
  const host = cluster.world.host('n1')
  const state = readClusterState(createVirtualAgentSources(cluster.world, host))
  const { view } = state
  const ring = getRingRecord(host)
  const random = Random.from(1)
  const verdicts = new Set<boolean>()
  for (let run = 0; run < 200; run++) {
    const replication = networkTopologyStrategy({ dc1: 1 + random.int(4), dc2: random.int(3) })
    const keyspaces = ring.keyspaces.map((each) =>
      each.name === 'shop' ? { ...each, replication } : each,
    )
    const down = ring.members.filter(() => random.int(4) === 0)
    const placement = getPlacement(getTokenRing(ring), replication)
    const canAcknowledge = Array.from({ length: placement.ring.size }).some((_, range) =>
      down.some(({ dc }) =>
        (['QUORUM', 'LOCAL_QUORUM'] as const).some((level) => {
          const replicas = { members: placement.replicasAt(range), replication }
          const tally = new AckTally(getAckRequirements(level, replicas, dc))
          for (const { hostId } of down) tally.accept(hostId)
          return tally.isMet
        }),
      ),
    )
    const members = view.members.map((member) =>
      down.some(({ hostId }) => hostId === member.hostId)
        ? { ...member, liveness: 'down' as const }
        : member,
    )
    const refusal = refuseUnsafeDrop(
      { kind: 'drop', name: 'shop' },
      {
        ...state,
        current: assertDefined(encodeRecord({ ...ring, keyspaces }), 'a record'),
        view: { ...view, members },
      },
      {},
    )
    expect(refusal !== undefined).toBe(canAcknowledge)
    verdicts.add(canAcknowledge)
  }
  expect(verdicts.size).toBe(2)
})

test('a refused drop submits nothing, as its dry run says, and passes once the member is back', async () => {
  await createCluster()
  cluster.crash('n5')
  expect(await cluster.run('n1', 'keyspace drop logs --dry-run')).toMatchObject({
    verdict: 'refused',
    code: REFUSED.code,
    values: { replicas: ['n5'] },
  })
  for (const flags of ['', ' --wait', ' --if-needed'])
    expect(await cluster.run('n1', `keyspace drop logs${flags}`)).toMatchObject(REFUSED)
  expect(getRingView(cluster.world.host('n1')).pendingRequests).toEqual([])
  const host = cluster.world.host('n5')
  cluster.world.start(host, cluster.world.seedsOf(host))
  cluster.advance(5000)
  const dropped = await cluster.finish(cluster.run('n1', 'keyspace drop logs'))
  expect(dropped).toMatchObject({ exit: 0, unreached: [] })
})

test.each([
  ['shop', ''],
  ['shop', ' --wait'],
  ['logs', ` ${FLAG}`],
  ['logs', ` ${FLAG} --wait`],
])('keyspace drop %s%s names the member that it did not reach', async (name, flags) => {
  await createCluster()
  cluster.crash('n5')
  const dropped = await cluster.finish(cluster.run('n1', `keyspace drop ${name}${flags}`))
  expect(dropped).toMatchObject({ exit: 0, unreached: ['n5'] })
  expect(listKeyspaces()).not.toContain(name)
})

test('the dry run of a drop warns of a member that is down', async () => {
  await createCluster()
  const line = 'keyspace drop shop --dry-run'
  expect(await cluster.run('n1', line)).not.toMatchObject({ warnings: [{ code: 'node-down' }] })
  cluster.crash('n5')
  expect(await cluster.run('n1', line)).toMatchObject({
    warnings: [{ code: 'node-down', node: 'n5' }],
  })
})

test('a drop that is pending or done can be repeated without the override', async () => {
  await createCluster()
  cluster.crash('n5')
  const client = new Client({ agents: await cluster.open('n1') })
  const first = await cluster.start('n1', `keyspace drop logs ${FLAG} --wait`)
  const repeats = [
    await cluster.start('n1', 'keyspace drop logs --wait'),
    await cluster.start('n1', 'keyspace drop logs --wait --if-needed'),
  ]
  for (const { result } of [first, ...repeats])
    expect(await cluster.finish(result)).toMatchObject({ exit: 0 })
  expect(await client.changeIfNeeded({ kind: 'drop', keyspace: 'logs' })).toEqual({
    changed: false,
    ids: [],
    unreached: ['n5'],
  })
})

test('a ring that stores no rows holds up no drop', async () => {
  await createCluster({ storeKind: '' })
  cluster.crash('n5')
  expect(await cluster.finish(cluster.run('n1', 'keyspace drop logs'))).toMatchObject({ exit: 0 })
})

test.each([
  ['decommission n5 --force --dry-run', [], []],
  ['decommission n5 --force --dry-run', ['n4'], []],
  ['decommission n5 --force --dry-run', ['n5'], [FLAG]],
  ['datacenter remove dc2 --dry-run', ['n5'], [FLAG]],
])('%s with %j down advises a drop that passes', async (line, down, flags) => {
  await createCluster({ lastDc: 'dc2' })
  cluster.crash(...down)
  const argv = ['keyspace', 'drop', 'logs', ...flags]
  expect(await cluster.run('n1', line)).toMatchObject({
    steps: expect.arrayContaining([expect.objectContaining({ argv: ['murmur', ...argv] })]),
  })
  expect(await cluster.finish(cluster.run('n1', argv.join(' ')))).toMatchObject({ exit: 0 })
})

test('a decommission that pending ones rule out advises a drop that passes', async () => {
  await createCluster({ lastDc: 'dc2', last: ['n3', 'n4', 'n5'], tokens: 1 })
  await cluster.finish(cluster.run('n1', 'config set batchWindow 60 --wait'))
  // The member that is down must not be the one that inherits n5's range, or the dry run only waits.
  const ring = getTokenRing(getRingRecord(cluster.world.host('n1')))
  const placement = getPlacement(ring, networkTopologyStrategy({ dc2: 2 }))
  const [, heir] = assertDefined(
    Array.from({ length: ring.size }, (_, range) => placement.replicasAt(range)).find(
      ([owner]) => owner?.id === cluster.world.host('n5').hostId,
    ),
    'a range of n5',
  )
  cluster.crash(heir?.id === cluster.world.host('n3').hostId ? 'n4' : 'n3')
  for (const name of ['n3', 'n4'])
    expect(await cluster.run('n1', `decommission ${name} --force`)).toMatchObject({ exit: 0 })
  const argv = ['keyspace', 'drop', 'logs', FLAG]
  expect(await cluster.run('n1', 'decommission n5 --force --dry-run')).toMatchObject({
    code: 'move.no-replica',
    steps: expect.arrayContaining([expect.objectContaining({ argv: ['murmur', ...argv] })]),
  })
  expect(await cluster.run('n1', `${argv.join(' ')} --dry-run`)).toMatchObject({ verdict: 'done' })
})

test('a name whose drop has missed a replica is reused only with the override, or once it is back', async () => {
  await createCluster()
  cluster.crash('n5')
  const code = 'keyspace.drop-unreached'
  const create = 'keyspace create logs --replication 1'
  const drop = () => cluster.finish(cluster.run('n1', `keyspace drop logs ${FLAG}`))
  const client = new Client({ agents: await cluster.open('n1') })
  const ensure = (options: object) =>
    cluster.finish(
      client.ensureKeyspace('logs', { dc1: 1 }, options).then(() => ({ exit: 0, ids: [] })),
    )
  await drop()
  expect(await cluster.run('n1', create)).toMatchObject({ exit: 1, code })
  await expect(ensure({ wait: 0 })).rejects.toMatchObject({ code })
  expect(await cluster.finish(cluster.run('n1', `${create} ${FLAG} --wait`))).toMatchObject({
    exit: 0,
  })
  await drop()
  await ensure({ acceptDataLoss: true })
  await drop()

  let isReturned = false
  const ensured = ensure({}).then(() => isReturned)
  await cluster.run('n1', `${create} --dry-run`)
  const host = cluster.world.host('n5')
  cluster.world.start(host, cluster.world.seedsOf(host))
  isReturned = true
  expect(await ensured).toBe(true)
  expect(listKeyspaces()).toContain('logs')
})
