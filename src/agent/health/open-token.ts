/** Reports a member's join token that all users can read, until they no longer can. */
import type { Millis } from '../../base/machine.ts'
import { createFinding, describeFinding } from '../../reports/finding.ts'
import type { Host } from '../feature.ts'
import { findOpenTokenFile, isReadableByAll } from '../configuration/token-file.ts'

const CHECK_INTERVAL_MS: Millis = 1000

export function watchOpenToken(host: Host): void {
  const file = findOpenTokenFile(host.configuration)
  if (file === undefined) return
  const finding = createFinding('join.open', { file })
  host.findings.report(finding)
  host.warn(describeFinding(finding))
  const stop = host.scope.every(CHECK_INTERVAL_MS, () => {
    if (isReadableByAll(file)) return
    host.findings.clear('join.open')
    stop()
  })
}
