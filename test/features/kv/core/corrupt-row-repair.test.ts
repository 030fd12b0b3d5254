/**
 * Checks that the counts of corrupt and repaired rows stay consistent when a client write races
 * with a repair.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.js'
import type { Finding } from '../../../../src/cluster/reports/finding.js'
import type { RowOperationOutcome } from '../../../../src/features/kv/core/requests/coordinator.js'
import { CorruptRowRepairer } from '../../../../src/features/kv/core/requests/corrupt-row-repair.js'
import { encodeRowKey } from '../../../../src/features/kv/core/row.js'

const apple = encodeRowKey('shop@1', encodeUtf8('apple'))
const pear = encodeRowKey('shop@1', encodeUtf8('pear'))
const rowOutcome: RowOperationOutcome = {
  kind: 'row',
  value: null,
  repaired: [],
  attempts: 1,
  epoch: 1,
}
const lostOutcome: RowOperationOutcome = {
  kind: 'failed',
  trouble: 'lost',
  epoch: 1,
  short: [],
  said: [],
}

test('a corrupt row that a client overwrites during its repair counts as repaired once', async () => {
  let resolveRead: (outcome: RowOperationOutcome) => void = () => undefined
  const findings: Finding[] = []
  const repairer = new CorruptRowRepairer({
    store: { replace: () => Promise.resolve({ kind: 'written' }) },
    fetchFromReplicas: () => new Promise((resolve) => (resolveRead = resolve)),
    warn: () => undefined,
    time: () => 0,
  })
  repairer.reportFinding = (finding) => findings.push(finding)
  const restoring = repairer.restore(apple)
  repairer.onOverwritten(apple)
  resolveRead(rowOutcome)
  expect(await restoring).toBe('restored')
  expect(repairer.counts).toEqual({ corrupt: 1, repaired: 1, lost: 0 })
  const restoringPear = repairer.restore(pear)
  resolveRead(lostOutcome)
  expect(await restoringPear).toBe('lost')
  expect(findings.at(-1)).toMatchObject({ grave: true })
})
