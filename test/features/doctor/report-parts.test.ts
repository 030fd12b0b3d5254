/** Tests what the report of `murmur doctor --report` takes from the findings. */
import { expect, test } from '@jest/globals'
import { toDiagnosis } from '../../../src/features/doctor/cli/report-parts.ts'
import { createFinding, type Finding } from '../../../src/reports/finding.ts'
import { HEALTHY_DOCTOR } from '../../cli/idle-responses.ts'

function diagnose(...reported: Finding[]) {
  const findings = reported.map((each) => ({ ...each, evidence: { ...each.evidence }, steps: [] }))
  return toDiagnosis({ ...HEALTHY_DOCTOR, findings })
}

test("the reason for blocked streaming is withheld, because a store's error may quote a row", () => {
  const reason = 'a retry after: Failing row contains (planted-in-a-row)'
  const evidence = { node: 'n4', move: 'm1', reason, cause: '', offersCancel: true } as const
  const finding = createFinding('copy.waits', evidence)
  const diagnosis = diagnose(finding)
  expect(JSON.stringify(diagnosis)).not.toContain('planted-in-a-row')
  expect(diagnosis.problems).toMatchObject([
    { findings: [{ code: 'copy.waits' }], steps: [{ says: finding.next }] },
  ])
})

test('the summary has the impact of its headline, and none of a lesser problem that it does not name', () => {
  const steps = [{ do: 'start', nodes: ['n2'] }] as const
  const down = createFinding('node.down', { node: 'n2', hostId: 'h2', isNameShared: false }, steps)
  const ranges = { total: 80, underReplicated: 48, unavailable: 0, atRisk: 26 }
  const evidence = { ...ranges, keyspace: 'shop', down: ['n2'], rejectingWrites: [] }
  const degraded = createFinding('ranges.degraded', evidence, steps)
  const behind = createFinding('node.behind', { node: 'n4', epoch: 1, ringEpoch: 2 })
  const { impact, problems } = diagnose(behind, degraded, down)
  expect(impact).toBe(degraded.impact)
  expect(problems.map((problem) => problem.impact)).toEqual([degraded.impact, behind.impact])
})
