/** Tests which missed writes a replica's report of missing rows excuses. */
import { expect, test } from '@jest/globals'
import { Exemptions } from '../../simulations/checkers/exemptions.ts'
import { locateRow } from '../../simulations/swarm/ring/checkers/data-loss.ts'
import { MissedWriteChecks } from '../../simulations/swarm/ring/checkers/missed-write-checks.ts'
import { KEYSPACE } from '../../simulations/swarm/ring/keyspace.ts'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.ts'
import { assertDefined, at } from '../../src/base/assert.ts'
import { getOrCompute } from '../../src/base/collections/cache.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { decodeRowLocation, encodeRowEntry, getRangeSpans } from '../../src/features/kv/core/row.ts'
import {
  raiseWatermarksTo,
  WatermarkMap,
} from '../../src/features/kv/core/store/repair-watermarks.ts'
import type { HostId } from '../../src/gossip/identity.ts'
import { bootstrapRing, withKeyspace } from '../cluster/fixture.ts'

const LOST_AT = 1000

const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const { key, plan } = assertDefined(locateRow(record, 'cart'), 'a row')
const { keyspace, token } = assertDefined(decodeRowLocation(key), 'the location of a row')
const wholeRing = { left: token, right: token }
const live = plan.reads.members.map(({ id }) => id)
const coordinator = at(live, 0)

function encodeVersion(millis: number): Uint8Array {
  const stamp = { millis, counter: 0, hostId: coordinator }
  const row = { keyspace: KEYSPACE, key: encodeUtf8('cart'), value: encodeUtf8('milk'), stamp }
  return encodeRowEntry(row).value
}

/** Loses the repaired version of the row, and resets the watermarks as repair then does. */
function loseRow(rows: RowStore): void {
  rows.merge({ key, value: encodeVersion(LOST_AT) })
  const raise = raiseWatermarksTo({ writeBarrier: LOST_AT, purgeWatermark: LOST_AT })
  for (const span of getRangeSpans(keyspace, wholeRing))
    rows.watermarks = rows.watermarks.withUpdate(span, raise)
  rows.loseRows(1)
  rows.watermarks = WatermarkMap.fromEntries([])
}

test.each([
  { write: 'the version that it has lost', millis: LOST_AT, fault: 'loss', violations: 0 },
  { write: 'a later version of a lost row', millis: LOST_AT + 1, fault: 'loss', violations: 1 },
  { write: 'a row written after a stream', millis: LOST_AT, fault: 'stream', violations: 1 },
])(
  'a replica that reports missing rows and lacks $write causes $violations violations',
  ({ millis, fault, violations }) => {
    const disks = new Map<HostId, RowStore>()
    const getRowStore = (id: HostId): RowStore => getOrCompute(disks, id, () => new RowStore())
    const faulty = getRowStore(at(live, 2))
    if (fault === 'loss') loseRow(faulty)
    else faulty.recordStream(record.epoch)
    faulty.missedWrites.segmentsWithMissingRows.push({ keyspace, range: wholeRing })

    const version = encodeVersion(millis)
    for (const id of live.slice(0, 2)) getRowStore(id).merge({ key, value: version })
    const checks = new MissedWriteChecks()
    checks.add({ key: 'cart', version, coordinator, hints: undefined, record })

    const exemptions = new Exemptions()
    const found = checks.findUnreportedMisses(record, { live, getRowStore }, exemptions)
    expect(found).toHaveLength(violations)
    expect(Object.values(exemptions.counts)).toEqual(violations === 0 ? [1] : [])
  },
)
