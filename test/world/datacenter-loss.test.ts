/** Locks and ring changes keep working, without an operator, after one of three datacenters fails. */
import { expect, test } from '@jest/globals'
import { nth } from './cluster-helpers.js'
import { LockClients } from './lock-clients.js'
import {
  bootstrapCluster,
  listRingMembers,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.js'

const RECOVERY_LIMIT_MS = 15_000

test.each([
  { added: ['dc2', 'dc2', 'dc3', 'dc3'], lost: 'dc1' },
  { added: ['dc2', 'dc2', 'dc3', 'dc3'], lost: 'dc2' },
  { added: ['dc1', 'dc1', 'dc2', 'dc3'], lost: 'dc1' },
  { added: ['dc2', 'dc2', 'dc2', 'dc3'], lost: 'dc2' },
])(
  'three nodes in dc1, joined by nodes in $added, survive the loss of $lost',
  ({ added, lost }) => {
    const { world } = bootstrapCluster(3, { seed: 1 })
    for (const [index, dc] of added.entries()) {
      const host = world.add(`n${index + 4}`, { dc })
      world.start(host, world.seedsOf(host))
      waitForRingRecord(
        world,
        world.hosts,
        (record) =>
          listRingMembers(record).length === world.hosts.length &&
          record.locks?.before.length === 0,
      )
    }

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
