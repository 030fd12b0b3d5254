/**
 * Checks that every warning is true: it has a cause in the life, names only nodes that are subject to
 * that cause, and ends soon after it. A status that is not settled is judged in the same way.
 */
import type { Millis } from '../../../../src/base/machine.js'
import type { LoggedLine } from '../../../../src/agent/events/log.js'
import type { Finding } from '../../../../src/reports/finding.js'
import type { VirtualHost } from '../../../engine/host.js'
import type { RingChecks } from '../../ring/checkers/ring-checks.js'
import type { WaitBounds } from '../../ring/checkers/wait-bounds.js'
import type { Cause, Causes } from './causes.js'
import { isTrueOfLayout } from './layout-findings.js'
import { FINDING_RULES, LOG_RULES, UNSETTLED_RULE, type WarningRule } from './warning-rules.js'

interface RaisedWarning {
  /** Where it appeared, and its code. */
  readonly label: string
  readonly text: string
  readonly rule: WarningRule | undefined
  /** The nodes that it blames, each by its name, host ID or address. */
  readonly nodes: readonly string[]
}

/** The fields of a finding's evidence, and of a log line, that hold nodes at fault. */
const BLAMING_FIELDS = new Set([
  ...['node', 'nodes', 'down', 'unavailable', 'rejectingWrites', 'waitingFor'],
  ...['links', 'between', 'name'],
])

export class WarningCheck {
  /** How often each true warning was seen. */
  readonly counts: Record<string, number> = {}
  private readonly checks: RingChecks
  private readonly causes: Causes
  private readonly bounds: WaitBounds
  /** A false warning is reported only once, although every agent repeats it. */
  private readonly reported = new Set<string>()

  constructor(checks: RingChecks, causes: Causes, bounds: WaitBounds) {
    this.checks = checks
    this.causes = causes
    this.bounds = bounds
  }

  /** @returns whether the finding is about to end, because its causes have ended */
  checkFinding(host: VirtualHost, finding: Finding<string>): boolean {
    const record = host.node?.record?.record
    if (record !== undefined && isTrueOfLayout(finding, record)) {
      this.checks.exemptions.allow('planned changes have left the ring uneven')
      return false
    }
    const { code, what, evidence } = finding
    const rule = FINDING_RULES[code]
    const warning = { label: `finding ${code}`, text: what, rule, nodes: listBlamed(evidence) }
    const causes = this.judge('warnings', host, warning)
    if (causes.length > 0 && causes.every(({ kind }) => kind === 'stop'))
      this.checks.exemptions.allow('a finding says that a stopped node is away')
    return causes.length > 0 && causes.every(({ endedAt }) => endedAt < Infinity)
  }

  /** @param line a warning or an error */
  checkLogLine(host: VirtualHost, { message, fields }: LoggedLine): void {
    const event = typeof fields['event'] === 'string' ? fields['event'] : 'message'
    // An event that is not about one member has the reporting agent as its `node`.
    const subject = event === 'seed.silent' ? fields['address'] : fields['node']
    const nodes = event === 'ring.frozen' ? [] : listBlamed(fields['members'] ?? subject)
    const warning = { label: `log ${event}`, text: message, rule: LOG_RULES[event], nodes }
    this.judge('warnings', host, warning)
  }

  /** @param waitingFor what the status names as the reasons */
  checkUnsettled(host: VirtualHost, waitingFor: string): void {
    const warning = { label: 'status not settled', text: waitingFor, rule: UNSETTLED_RULE }
    this.judge('waits', host, { ...warning, nodes: [] })
  }

  /** @returns the causes that make the warning true; none if it is false */
  private judge(check: 'warnings' | 'waits', host: VirtualHost, warning: RaisedWarning): Cause[] {
    const { label, text, rule, nodes } = warning
    const names = nodes.map((node) => this.toName(node))
    const causes = rule === undefined ? [] : this.findCauses(host, rule, names)
    if (causes.length > 0) this.counts[label] = (this.counts[label] ?? 0) + 1
    else if (!this.reported.has(label)) {
      this.reported.add(label)
      this.checks.reportViolation(check, host, `${label} has no cause: ${text}`)
    }
    return causes
  }

  private toName(node: string): string {
    return (
      this.checks.hosts().find(({ hostId, address }) => node === hostId || node === address)
        ?.name ?? node
    )
  }

  private findCauses(host: VirtualHost, rule: WarningRule, blamed: readonly string[]): Cause[] {
    const { minNodes = 1, minCauses = 1, followsIsolation } = rule
    const within: Millis = this.bounds[rule.lingers]
    const recent = this.causes.listRecent(rule.causes, within)
    const listOf = (name: string): Cause[] => recent.filter(({ nodes }) => nodes.includes(name))
    const affected = Math.max(new Set(recent.flatMap(({ nodes }) => nodes)).size, 1)
    if (affected >= minNodes && blamed.every((name) => listOf(name).length >= minCauses))
      return blamed.length > 0 ? blamed.flatMap(listOf) : recent
    const observed = followsIsolation === 'everywhere' ? recent : listOf(host.name)
    const isolations = observed.filter(({ kind }) => kind === 'cut')
    if (followsIsolation === undefined) return []
    const { exemptions } = this.checks
    if (isolations.length > 0) {
      exemptions.allow('an agent that is cut off reports the others as away')
      return isolations
    }
    const starts = this.causes
      .listRecent(['start'], this.bounds.spread)
      .filter(({ nodes }) => nodes.includes(host.name))
    if (starts.length > 0)
      exemptions.allow('an agent that has just started has heard from no other')
    return starts
  }
}

function listBlamed(value: unknown): string[] {
  if (typeof value === 'string') return [value]
  if (Array.isArray(value)) return value.flatMap(listBlamed)
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([field, each]) =>
    BLAMING_FIELDS.has(field) ? listBlamed(each) : [],
  )
}
