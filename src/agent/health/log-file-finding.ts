/** Reports a failing log file to the doctor, because the log itself cannot show the problem. */
import { createFinding } from '../../reports/finding.ts'
import type { Log } from '../events/log.ts'
import type { FindingReporter } from './local-findings.ts'

export function reportLogFileProblems(log: Log, findings: FindingReporter): void {
  log.onFileProblem?.((problem) => {
    if (problem === undefined) findings.clear('log.unwritable')
    else findings.report(createFinding('log.unwritable', problem))
  })
}
