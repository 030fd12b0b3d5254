/** Tests that `rows.lost` is critical for exactly as long as the node counts in no quorum. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { FindingReporter } from '../../../../src/agent/health/local-findings.js'
import { deferred } from '../../../../src/agent/system/deferred.js'
import { createFinding } from '../../../../src/cluster/reports/finding.js'
import { LostRowsTracker } from '../../../../src/features/kv/agent/lost-rows.js'
import { until } from '../../../harness/until.js'

let directory = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-lost-finding-'))
})

afterEach(() => rmSync(directory, { recursive: true }))

test('rows.lost follows the ring, outranks the finding of repair, and ends as a warning', async () => {
  let mustAwaitRepair = true
  const tracker = new LostRowsTracker(directory, jest.fn(), () => mustAwaitRepair)
  const report = jest.fn<FindingReporter['report']>()
  const repair = deferred<boolean>()
  const fromRepair = createFinding('rows.lost', { detectedBy: 'repair' })
  tracker.start({ report, clear: jest.fn(), flush: jest.fn() }, () => repair.promise)
  await tracker.onLogCorrupt('000003.log')
  expect(tracker.supersedes(fromRepair)).toBe(true)
  for (mustAwaitRepair of [false, true]) tracker.updateFinding()

  repair.resolve(true)
  await until(() => !existsSync(join(directory, 'rows-were-lost')))
  tracker.updateFinding()
  expect(report.mock.calls.map(([{ grave }]) => grave)).toEqual([true, false, true, false])
  expect(tracker.supersedes(fromRepair)).toBe(false)
})
