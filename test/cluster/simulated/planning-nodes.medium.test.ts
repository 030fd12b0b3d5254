/** Tests which nodes run the planner, which takes long because it allocates tokens. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { RequestSelector } from '../../../src/cluster/changes/proposals/request-selector.ts'
import { isVoter } from '../../../src/cluster/record/record.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  startJoiningHost,
  waitForRingRecord,
} from './ring-helpers.ts'

afterEach(() => {
  jest.restoreAllMocks()
})

test.each([3, 52])(
  'while a join to %i members is blocked only voters plan, and any node that is asked gives their reason',
  (size) => {
    const { world, hosts } = bootstrapCluster(size, { seed: 1 })
    createShopKeyspace(world, hosts, 1)
    const record = getRingRecord(nth(hosts, 0))
    const [voter, ...others] = hosts.toSorted(
      (a, b) => Number(isVoter(record, b.hostId)) - Number(isVoter(record, a.hostId)),
    )
    // A joiner takes ranges from some of these, which have no other replica.
    for (const host of others.slice(-Math.floor(size / 2))) world.crash(host)
    world.run(15_000)
    const select = jest.spyOn(RequestSelector.prototype, 'select')
    startJoiningHost(world, 'joiner')
    world.run(15_000)
    const getOwner = (selector: unknown): unknown => Reflect.get(Object(selector), 'self')
    const planners = new Set(select.mock.contexts.map(getOwner))
    const liveVoters = world.live.filter(({ hostId }) => isVoter(record, hostId))
    expect(planners).toEqual(new Set(liveVoters.map(({ hostId }) => hostId)))

    const { blockedChanges } = getRingView(voter ?? nth(hosts, 0))
    expect(blockedChanges.map(({ reason }) => reason?.code)).toEqual(['wait.nodes-down'])
    for (const host of world.live) expect(getRingView(host).blockedChanges).toEqual(blockedChanges)
  },
)

test('joins that arrive within one debounce window are planned only together', () => {
  const { world, hosts } = bootstrapCluster(9, { seed: 1 })
  createShopKeyspace(world, hosts)
  const select = jest.spyOn(RequestSelector.prototype, 'select')
  for (const name of ['j1', 'j2', 'j3', 'j4']) {
    startJoiningHost(world, name)
    world.run(300)
  }
  waitForRingRecord(world, hosts, ({ members }) => members.length === 13)
  const planned = select.mock.calls
    .filter(([{ record }]) => record.members.length === 9)
    .map(([, pending]) => pending.length)
  expect(new Set(planned)).toEqual(new Set([4]))
})
