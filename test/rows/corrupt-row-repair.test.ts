/**
 * Checks that the counts of corrupt and repaired rows stay consistent when a client write races
 * with a repair.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../src/base/utf8.js'
import type { Finding } from '../../src/cluster/reports/finding.js'
import type { RowOperationOutcome } from '../../src/features/kv/core/requests/coordinator.js'
import { CorruptRowRepairer } from '../../src/features/kv/core/requests/corrupt-row-repair.js'
import { encodeRowKey } from '../../src/features/kv/core/row.js'

const apple = encodeRowKey('shop@1', encodeUtf8('apple'))
const pear = encodeRowKey('shop@1', encodeUtf8('pear'))
const found: RowOperationOutcome = { kind: 'row', value: null, repaired: [], attempts: 1, epoch: 1 }
const lost: RowOperationOutcome = { kind: 'failed', trouble: 'lost', epoch: 1, short: [], said: [] }

test('a corrupt row that a client overwrites during its repair counts as repaired once', async () => {
  let resolveRead: (outcome: RowOperationOutcome) => void = () => undefined
  const findings: Finding[] = []
  const mender = new CorruptRowRepairer({
    store: { replace: () => Promise.resolve({ kind: 'written' }) },
    fetchFromReplicas: () => new Promise((resolve) => (resolveRead = resolve)),
    warn: () => undefined,
    time: () => 0,
  })
  mender.reportFinding = (finding) => findings.push(finding)
  const mending = mender.restore(apple)
  mender.onOverwritten(apple)
  resolveRead(found)
  expect(await mending).toBe('restored')
  expect(mender.counts).toEqual({ corrupt: 1, repaired: 1, lost: 0 })
  const other = mender.restore(pear)
  resolveRead(lost)
  expect(await other).toBe('lost')
  expect(findings.at(-1)).toMatchObject({ grave: true })
})
