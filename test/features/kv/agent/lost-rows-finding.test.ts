/** Tests that `rows.lost` is critical for exactly as long as the node counts in no quorum. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { FindingReporter } from '../../../../src/agent/health/local-findings.ts'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import { createFinding } from '../../../../src/reports/finding.ts'
import { createLossMarkerFile } from '../../../../src/features/kv/agent/loss-marker-file.ts'
import { LostRowsTracker } from '../../../../src/features/kv/agent/lost-rows.ts'
import { until } from '../../../harness/until.ts'

let directory = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-lost-finding-'))
})

afterEach(() => rmSync(directory, { recursive: true }))

test('rows.lost follows the ring, and ends as a warning', async () => {
  let mustAwaitRepair = true
  const tracker = new LostRowsTracker(
    createLossMarkerFile(directory),
    jest.fn(),
    () => mustAwaitRepair,
  )
  const report = jest.fn<FindingReporter['report']>()
  const repair = deferred<boolean>()
  tracker.start({ report, clear: jest.fn(), flush: jest.fn() }, () => repair.promise)
  await tracker.onLogCorrupt('000003.log')
  for (mustAwaitRepair of [false, true]) tracker.updateFinding()

  repair.resolve(true)
  await until(() => !existsSync(join(directory, 'rows-were-lost')))
  tracker.updateFinding()
  expect(report.mock.calls.map(([{ grave }]) => grave)).toEqual([true, false, true, false])
})

test('a loss that repair has found is recovered again after a restart', async () => {
  const findings = {
    report: jest.fn<FindingReporter['report']>(),
    clear: jest.fn(),
    flush: jest.fn(),
  }
  const repairAll = jest.fn(() => deferred<boolean>().promise)
  const start = (): LostRowsTracker => {
    const tracker = new LostRowsTracker(createLossMarkerFile(directory), jest.fn(), () => true)
    tracker.start(findings, repairAll)
    return tracker
  }
  await start().onFoundByRepair(deferred<boolean>().promise)
  expect(repairAll).not.toHaveBeenCalled()
  start()
  expect(repairAll).toHaveBeenCalledTimes(1)
  const critical = createFinding('rows.lost', { detectedBy: 'repair', isBlocked: true })
  expect(findings.report.mock.calls).toEqual([[critical], [critical]])
})
