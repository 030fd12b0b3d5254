/** Locks and ring changes keep working, without an operator, after one of three datacenters fails. */
import { expect, test } from '@jest/globals'
import type { World } from '../../../simulations/engine/world.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { LockClients } from './lock-clients.ts'
import {
  bootstrapCluster,
  getRingRecord,
  listRingMembers,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'

const RECOVERY_LIMIT_MS = 15_000

/** Bootstraps three nodes in dc1, and adds one node in each of the given datacenters. */
function growCluster(added: readonly string[]): World {
  const { world } = bootstrapCluster(3, { seed: 1 })
  for (const [index, dc] of added.entries()) {
    const host = world.add(`n${index + 4}`, { dc })
    world.start(host, world.seedsOf(host))
    waitForRingRecord(
      world,
      world.hosts,
      (record) =>
        listRingMembers(record).length === world.hosts.length && record.locks?.before.length === 0,
    )
  }
  return world
}

test.each([
  { added: ['dc2', 'dc2', 'dc3', 'dc3'], lost: 'dc1' },
  { added: ['dc2', 'dc2', 'dc3', 'dc3'], lost: 'dc2' },
  { added: ['dc1', 'dc1', 'dc2', 'dc3'], lost: 'dc1' },
  { added: ['dc2', 'dc2', 'dc2', 'dc3'], lost: 'dc2' },
])(
  'three nodes in dc1, joined by nodes in $added, survive the loss of $lost',
  ({ added, lost }) => {
    const world = growCluster(added)
    const survivors = world.hosts.filter(({ dc }) => dc !== lost)
    for (const host of world.hosts.filter(({ dc }) => dc === lost)) world.crash(host)
    const clients = new LockClients(world)
    const request = clients.acquire(nth(survivors, 0), 'job')
    submitChange(world, nth(survivors, 0), {
      kind: 'configure',
      name: 'app.mode',
      value: 'degraded',
    })

    const elapsedMs = clients.waitForGrant(request, RECOVERY_LIMIT_MS)
    expect(clients.getFencingToken(request)).toBeGreaterThan(0)
    waitForRingRecord(
      world,
      survivors,
      ({ config }) => config.length === 1,
      RECOVERY_LIMIT_MS - elapsedMs,
    )
  },
)

test('a committee member that is down is replaced only from its own datacenter', () => {
  const world = growCluster(['dc1', 'dc2', 'dc3'])
  const { committee } = getRingRecord(nth(world.hosts, 0))
  const voters = world.hosts.filter(({ node }) => committee.includes(node?.self ?? ''))
  expect(voters.map(({ dc }) => dc)).toEqual(['dc1', 'dc2', 'dc3'])

  const firstVoterId = nth(voters, 0).node?.self ?? ''
  world.crash(nth(voters, 0))
  const lastVoter = nth(voters, 2)
  waitForRingRecord(world, [lastVoter], (record) => !record.committee.includes(firstVoterId))
  const repaired = getRingRecord(lastVoter).committee

  world.crash(nth(voters, 1))
  world.until(() => false, RECOVERY_LIMIT_MS)
  submitChange(world, lastVoter, { kind: 'configure', name: 'app.mode', value: 'degraded' })
  waitForRingRecord(world, [lastVoter], ({ config }) => config.length === 1)
  expect(getRingRecord(lastVoter).committee).toEqual(repaired)
})

test.each([
  { added: ['dc2', 'dc2', 'dc2'], code: 'ranges.unavailable', withQuorum: ['dc1'] },
  { added: ['dc2', 'dc3', 'dc3'], code: 'ranges.degraded', withQuorum: ['dc1', 'dc3'] },
])(
  'with dc2 down, $code says that LOCAL_QUORUM works in $withQuorum',
  ({ added, code, withQuorum }) => {
    const world = growCluster(added)
    const first = nth(world.hosts, 0)
    const factors = Object.fromEntries(['dc1', ...added].map((dc) => [dc, 3]))
    submitChange(world, first, {
      kind: 'create',
      name: 'shop',
      replication: networkTopologyStrategy(factors),
    })
    waitForRingRecord(world, world.hosts, ({ keyspaces }) => keyspaces.length === 1)
    for (const host of world.hosts.filter(({ dc }) => dc === 'dc2')) world.crash(host)
    world.run(15_000)

    const findings = diagnoseAt(world, first)
    const finding = findings.find((each) => each.code === code)
    expect(finding?.evidence).toMatchObject({
      datacenters: { withQuorum, withoutQuorum: ['dc2'], hasReplicas: true },
    })
    expect(finding?.impact).toContain('LOCAL_QUORUM')
  },
)
