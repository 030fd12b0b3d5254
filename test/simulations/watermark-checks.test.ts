/** Tests what a replica may hold in place of a version below its purge watermark. */
import { expect, test } from '@jest/globals'
import { locateRow } from '../../simulations/swarm/ring/checkers/data-loss.ts'
import { findWatermarkViolations } from '../../simulations/swarm/ring/checkers/replica-convergence.ts'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.ts'
import { assertDefined, at } from '../../src/base/assert.ts'
import { getOrCompute } from '../../src/base/collections/cache.ts'
import { ALL_ROWS } from '../../src/features/kv/core/row.ts'
import { raiseWatermarksTo } from '../../src/features/kv/core/store/repair-watermarks.ts'
import { withPresentedToken } from '../../src/features/kv/core/store/row-fence.ts'
import { encodeRowVersion } from '../../src/features/kv/core/version.ts'
import type { HostId } from '../../src/gossip/identity.ts'
import { bootstrapRing, withKeyspace } from '../cluster/fixture.ts'

const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const { key, plan } = assertDefined(locateRow(record, 'cart'), 'a row')
const replicas = plan.reads.members.map(({ id }) => id)
const stampAt = (millis: number) => ({ millis, counter: 0, hostId: at(replicas, 0) })

const STORED = {
  nothing: null,
  'only a fencing token': withPresentedToken(null, { lock: 'till', token: 4, stamp: stampAt(30) }),
  'an older value': encodeRowVersion({ stamp: stampAt(5), value: Uint8Array.of(1) }),
  'a value': encodeRowVersion({ stamp: stampAt(10), value: Uint8Array.of(2) }),
  'a tombstone': encodeRowVersion({ stamp: stampAt(10), value: null }),
}

test.each([
  { others: 'a tombstone', third: 'nothing', violations: 0 },
  { others: 'a tombstone', third: 'only a fencing token', violations: 0 },
  { others: 'a tombstone', third: 'an older value', violations: 1 },
  { others: 'a value', third: 'nothing', violations: 1 },
  { others: 'a value', third: 'only a fencing token', violations: 1 },
  { others: 'a value', third: 'an older value', violations: 0 },
] as const)(
  'a replica that has $third where the others have $others causes $violations violations',
  ({ others, third, violations }) => {
    const disks = new Map<HostId, RowStore>()
    const getRowStore = (id: HostId): RowStore => getOrCompute(disks, id, () => new RowStore())
    const raise = raiseWatermarksTo({ writeBarrier: 20, purgeWatermark: 20 })
    for (const [i, id] of replicas.entries()) {
      const rows = getRowStore(id)
      const value = STORED[i < 2 ? others : third]
      if (value !== null) rows.merge({ key, value })
      rows.watermarks = rows.watermarks.withUpdate(ALL_ROWS, raise)
    }
    const found = findWatermarkViolations(record, { getRowStore }, false, () => false)
    expect(found).toHaveLength(violations)
  },
)
