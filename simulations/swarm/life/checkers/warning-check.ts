/**
 * Checks that every warning is true: it has a cause in the life, names only nodes that are subject to
 * that cause, has the severity of that cause, and ends soon after it. A status that is not settled is judged in the same way.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { LoggedLine } from '../../../../src/agent/events/log.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { RingChecks } from '../../ring/checkers/ring-checks.ts'
import type { WaitBounds } from '../../ring/checkers/wait-bounds.ts'
import type { Cause, Causes } from './causes.ts'
import { isTrueOfLayout } from './layout-findings.ts'
import { LogVolume } from './log-volume.ts'
import { hasLostQuorum } from './lost-quorums.ts'
import { FINDING_RULES, LOG_RULES, UNSETTLED_RULE, type WarningRule } from './warning-rules.ts'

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
  /** The number of jumps so far. */
  jumps = 0
  private readonly checks: RingChecks
  private readonly causes: Causes
  private readonly bounds: WaitBounds
  private readonly volume = new LogVolume()
  /** A false warning is reported only once, although every agent repeats it. */
  private readonly reported = new Set<string>()

  constructor(checks: RingChecks, causes: Causes, bounds: WaitBounds) {
    this.checks = checks
    this.causes = causes
    this.bounds = bounds
  }

  /** @returns whether the finding is about to end, because its causes have ended */
  checkFinding(host: VirtualHost, finding: Finding<string>): boolean {
    const { code, what, evidence, grave } = finding
    const label = `finding ${code}`
    const rule = FINDING_RULES[code]
    if (grave !== (rule?.lostQuorum !== undefined))
      this.report('warnings', host, `${label} is ${grave ? '' : 'not '}critical`, what)
    const record = host.node?.record?.record
    if (record !== undefined && isTrueOfLayout(finding, record)) {
      this.checks.exemptions.allow('planned changes have left the ring uneven')
      return false
    }
    const causes = this.judge('warnings', host, {
      label,
      text: what,
      rule,
      nodes: listBlamed(evidence),
    })
    return causes.length > 0 && causes.every(({ endedAt }) => endedAt < Infinity)
  }

  /** @param line of any level but debug */
  checkLogLine(host: VirtualHost, { level, message, fields }: LoggedLine): void {
    const event = typeof fields['event'] === 'string' ? fields['event'] : 'message'
    const label = `log ${event}`
    // An event that is not about one member has the reporting agent as its `node`.
    const subject = event === 'seed.silent' ? fields['address'] : fields['node']
    const nodes = event === 'ring.frozen' ? [] : listBlamed(fields['members'] ?? subject)
    if (level === 'error') this.report('warnings', host, `${label} is an error`, message)
    const warning = { label, text: message, rule: LOG_RULES[event], nodes }
    const cause =
      level === 'info' ? this.causes.latest : this.judge('warnings', host, warning).at(-1)
    const about = event === 'message' ? message.replaceAll(/\d+/g, '') : `${event} ${nodes.join()}`
    const topic = warning.rule?.recurs === true ? `${about} ${this.jumps}` : about
    if (cause !== undefined && !this.volume.add(cause, host, level, topic))
      this.report('warnings', host, `${label} is repeated for one ${cause.kind}`, message)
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
    else this.report(check, host, `${label} has no cause`, text)
    return causes
  }

  private report(
    check: 'warnings' | 'waits',
    host: VirtualHost,
    fault: string,
    text: string,
  ): void {
    if (!this.reported.has(fault)) this.checks.reportViolation(check, host, `${fault}: ${text}`)
    this.reported.add(fault)
  }

  private toName(node: string): string {
    return (
      this.checks.hosts().find(({ hostId, address }) => node === hostId || node === address)
        ?.name ?? node
    )
  }

  /** @returns them in the order in which they began */
  private findCauses(host: VirtualHost, rule: WarningRule, blamed: readonly string[]): Cause[] {
    const { minCauses = 1, seenFrom, lostQuorum } = rule
    const within: Millis = this.bounds[rule.lingers]
    const recent = this.causes.listRecent(rule.causes, within)
    const affects = ({ kind, nodes }: Cause, name: string): boolean =>
      nodes.includes(name) ||
      (kind === 'cut' &&
        (seenFrom === 'any agent' || (seenFrom === 'reporter' && nodes.includes(host.name))))
    const isTrue =
      blamed.every((name) => recent.filter((each) => affects(each, name)).length >= minCauses) &&
      (lostQuorum === undefined || hasLostQuorum(lostQuorum, host, recent))
    const causes = recent.filter(
      (cause) => blamed.length === 0 || blamed.some((name) => affects(cause, name)),
    )
    return isTrue && causes.length > 0 ? causes : []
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
