/** Tests which shard groups an agent rejoins after the ring has refused its decommission. */
import { expect, test } from '@jest/globals'
import { until } from '../../harness/until.ts'
import { FakeShardCluster } from './fake-shard-cluster.ts'

const REQUEST = Uint8Array.of(1)
const MOMENTS = ['before the handover', 'after the handover', 'after the refusal'] as const

async function setUp() {
  const cluster = new FakeShardCluster()
  const groups = cluster.addAgent('a')
  const join = () => cluster.joinGroup('a', 'rooms', { parts: 2, answer: () => REQUEST })
  const rooms = join()
  await until(() => rooms.own.length === 2)
  /** Hands the groups over and takes them back, and runs the application's action in between. */
  const refuse = async (moment?: (typeof MOMENTS)[number], act?: () => unknown): Promise<void> => {
    if (moment === 'before the handover') act?.()
    await groups.close(Infinity)
    if (moment === 'after the handover') act?.()
    groups.reopen()
    if (moment === 'after the refusal') act?.()
  }
  return { cluster, groups, join, rooms, refuse }
}

test('a group serves its shards after each refusal, with higher fencing tokens', async () => {
  const { cluster, rooms, refuse } = await setUp()
  for (let i = 0; i < 2; i++) {
    await refuse()
    expect(await rooms.ask('lobby', REQUEST)).toEqual(REQUEST)
    await until(() => rooms.own.length === 2)
  }
  expect([cluster.fencingTokens.get('rooms/0'), cluster.warnings]).toEqual([[1, 2, 3], []])
})

test.each(MOMENTS)('a group that the application closes %s stays closed', async (moment) => {
  const { groups, rooms, refuse } = await setUp()
  await refuse(moment, () => rooms.close())
  expect(groups.joinedGroups).toEqual([])
  await expect(rooms.ask('lobby', REQUEST)).rejects.toMatchObject({ code: 'share.closed' })
})

test.each(MOMENTS.slice(1))(
  'a group that the application joins again %s replaces the old one',
  async (moment) => {
    const { join, rooms, refuse } = await setUp()
    let successor = rooms
    await refuse(moment, () => (successor = join()))
    await until(() => successor.own.length === 2)
    await expect(rooms.ask('lobby', REQUEST)).rejects.toMatchObject({ code: 'share.closed' })
    expect(join).toThrow(expect.objectContaining({ code: 'share.twice' }))
  },
)

test('a group that has got another shard count since the handover stays closed, with a warning', async () => {
  const { cluster, groups, refuse } = await setUp()
  cluster.addAgent('b')
  await refuse('after the handover', () => cluster.joinGroup('b', 'rooms', { parts: 4 }))
  expect([groups.joinedGroups, cluster.warnings.length]).toEqual([[], 1])
})
