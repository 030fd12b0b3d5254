/**
 * Tests whom a node polls in order to catch up, and that reads at ONE avoid it meanwhile. The holder
 * of the hints is a coordinator that is no replica of the row.
 */
import { expect, test } from '@jest/globals'
import {
  CAUGHT_UP_METADATA_KEY,
  MISSED_WRITES_METADATA_KEY,
  REPAIR_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { nameOf } from './data-cluster/gossip.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'

const KEY = 'row'
const GOSSIP_STARTED = { kind: 'gossip.started', self: { generation: 7 } } as NodeEvent

const createEvent = (kind: NodeEvent['kind'], name: string, keys?: string[]): NodeEvent =>
  ({ kind, member: { hostId: hostIdFor(name) }, keys }) as unknown as NodeEvent

const isCaughtUp = ({ gossip }: DataCluster, name: string): boolean =>
  gossip.metadata.get(CAUGHT_UP_METADATA_KEY)?.has(hostIdFor(name)) === true

const listHintCalls = ({ network }: DataCluster) =>
  network.calls.filter(({ method }) => method.startsWith('hints/'))

async function startProcess(cluster: DataCluster, name: string): Promise<void> {
  cluster.restart(name)
  cluster.gossip.publish(hostIdFor(name), CAUGHT_UP_METADATA_KEY, null)
  const node = cluster.getNode(name)
  Object.assign(node.membership, {
    getStoreKind: () => 'kv',
    isUpToDate: (hostId: string) => isCaughtUp(cluster, nameOf(hostId)),
  })
  await node.startRowServices()
  node.services.handleEvent(GOSSIP_STARTED)
}

async function startCluster(size: number): Promise<DataCluster> {
  const cluster = await startWithRowServices({ dc1: size }, { dc1: 3 })
  for (const name of cluster.names) await startProcess(cluster, name)
  await cluster.advance(10_000)
  return cluster
}

/** Makes one replica miss a write. Its hint cannot be delivered until `allowReplay` is called. */
async function missWrite(cluster: DataCluster) {
  await cluster.clients.run({ key: KEY, value: 'old', level: 'ALL' })
  const replicas = await cluster.listHolders(KEY)
  const target = assertDefined(replicas[0], 'a replica')
  const others = cluster.names.filter((name) => !replicas.includes(name))
  const holder = assertDefined(others[0], 'a node that is no replica')
  cluster.markDown(target)
  await cluster.clients.run({ key: KEY, value: 'new', via: holder })
  await cluster.advance(1000)
  cluster.gossip.down.clear()
  const { hints } = cluster.getNode(holder)
  const readBatch = hints.readBatch.bind(hints)
  hints.readBatch = () => Promise.reject(new Error('the disk is busy'))
  return { target, holder, allowReplay: () => (hints.readBatch = readBatch) }
}

test.each([5, 20])('among %i, no start and no slow node causes a request', async (size) => {
  const cluster = await startCluster(size)
  await startProcess(cluster, 'n1')
  for (const name of cluster.names)
    cluster.getNode(name).services.handleEvent(createEvent('member.up', 'n1'))
  await cluster.advance(5000)
  for (const score of [1, 2, 3]) {
    cluster.getNode('n2').services.handleEvent({ kind: 'health.changed', score })
    await cluster.advance(5000)
  }
  expect(listHintCalls(cluster).length).toBe(0)
  expect(cluster.names.filter((name) => !isCaughtUp(cluster, name))).toEqual([])
})

const RETURNS = ['restart', 'member.up', 'member.refuted'] as const
const CHANNELS = ['metadata', 'notice'] as const

test.each(RETURNS.flatMap((how) => CHANNELS.map((channel) => [how, channel] as const)))(
  'after a %s, reads at ONE avoid a replica that learns of its hints only by %s',
  async (how, channel) => {
    const cluster = await startCluster(8)
    const { target, holder, allowReplay } = await missWrite(cluster)
    const { missedLog, services } = cluster.getNode(holder)
    if (channel === 'notice') {
      missedLog.connect(() => undefined)
      cluster.gossip.publish(hostIdFor(holder), MISSED_WRITES_METADATA_KEY, null)
    }
    if (how === 'restart') await startProcess(cluster, target)
    const returned = cluster.getNode(target).services
    returned.handleEvent({ kind: 'health.changed', score: 1 })
    if (channel === 'notice')
      services.handleEvent(createEvent(how === 'restart' ? 'member.up' : how, target))
    else returned.handleEvent(createEvent('member.facts', holder, [MISSED_WRITES_METADATA_KEY]))

    for (const pause of [100, 1000, 5000]) {
      await cluster.advance(pause)
      expect(isCaughtUp(cluster, target)).toBe(false)
      for (const via of cluster.names) {
        const { valueRead } = await cluster.clients.run({ key: KEY, level: 'ONE', via })
        expect(valueRead).toBe('new')
      }
    }
    allowReplay()
    services.hintReplayer.retryNow()
    expect(await cluster.runUntil(() => isCaughtUp(cluster, target), 10_000)).toBe(true)
    const read = await cluster.clients.run({ key: KEY, level: 'ONE', via: target })
    expect(read.valueRead).toBe('new')
    const contacted = new Set(listHintCalls(cluster).flatMap(({ from, to }) => [from, to]))
    expect(contacted).toEqual(new Set([target, holder]))
  },
)

test.each(['returns with its hints', 'returns without its report', 'leaves the ring'])(
  'reads at ONE avoid a replica whose hints are on a member that is down, until that %s',
  async (end) => {
    const cluster = await startCluster(5)
    const { target, holder, allowReplay } = await missWrite(cluster)
    cluster.markDown(holder)
    await startProcess(cluster, target)
    await cluster.advance(10_000)
    expect(isCaughtUp(cluster, target)).toBe(false)
    const read = await cluster.clients.run({ key: KEY, level: 'ONE', via: target })
    expect(read.valueRead).toBe('new')

    const { services } = cluster.getNode(target)
    if (end === 'leaves the ring') {
      const { record } = cluster.ring
      const members = record.members.filter(({ hostId }) => hostId !== hostIdFor(holder))
      cluster.setRecords({ ...cluster.ring, record: { ...record, members } })
      services.handleEvent(createEvent('ring.changed', holder))
    } else {
      cluster.gossip.down.clear()
      if (end === 'returns with its hints') allowReplay()
      else
        for (const key of [MISSED_WRITES_METADATA_KEY, REPAIR_METADATA_KEY])
          cluster.gossip.publish(hostIdFor(holder), key, null)
      services.handleEvent(createEvent('member.up', holder))
    }
    expect(await cluster.runUntil(() => isCaughtUp(cluster, target), 4000)).toBe(true)
  },
)

test.each(['its metadata arrives', 'it goes down'])(
  'a started node is behind while it knows nothing of a live member, until %s',
  async (end) => {
    const cluster = await startCluster(5)
    cluster.gossip.publish(hostIdFor('n2'), STORE_KIND_METADATA_KEY, null)
    await startProcess(cluster, 'n1')
    await cluster.advance(10_000)
    expect(isCaughtUp(cluster, 'n1')).toBe(false)
    if (end === 'it goes down') cluster.markDown('n2')
    else cluster.gossip.publish(hostIdFor('n2'), STORE_KIND_METADATA_KEY, encodeUtf8('kv'))
    await cluster.advance(3000)
    expect(isCaughtUp(cluster, 'n1')).toBe(true)
  },
)
