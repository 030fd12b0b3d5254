/** Reports the conflicts among the settings in force, and the agent's own values that the ring overrides. */
import { command, msg, type MessageText } from '../../base/text/message.ts'
import { isDetectorSetting, parseDetectorOverrides } from '../../cluster/detector-overrides.ts'
import type { RingRecord } from '../../cluster/record/record.ts'
import { createFinding } from '../../reports/finding.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { describeConflicts } from '../configuration/conflicts.ts'
import { isExplicitlySet } from '../configuration/origins.ts'
import type { LocalFindings } from '../health/local-findings.ts'

export class SettingsInForce {
  /** The overrides that were last reported, as JSON. */
  private reported: string | undefined

  /** Call it at the start, and after each new record. It returns the warnings to log. */
  update(
    configuration: Configuration,
    record: RingRecord | undefined,
    findings: Pick<LocalFindings, 'report' | 'clear'>,
  ): MessageText[] {
    const overrides = parseDetectorOverrides(record?.config ?? [])
    if (JSON.stringify(overrides) === this.reported) return []
    this.reported = JSON.stringify(overrides)
    const { gossip, origins } = configuration
    const conflicts = describeConflicts({ ...configuration, gossip: { ...gossip, ...overrides } })
    if (conflicts.length > 0) findings.report(createFinding('settings.conflict', { conflicts }))
    else findings.clear('settings.conflict')
    return Object.entries(overrides).flatMap(([name, value]) =>
      isDetectorSetting(name) && isExplicitlySet(origins, name) && gossip[name] !== value
        ? msg`The cluster-wide ${name} of ${value} overrides this agent's own ${gossip[name]}, until
            ${command('config reset', name)}.`
        : [],
    )
  }
}
