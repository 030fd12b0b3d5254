/**
 * Builds the response of `GET /v1/doctor`. Its field names are frozen: `well` means that no finding
 * is critical (`grave`) or may turn out to be, `mayFail` is the number of further node failures
 * that the ring tolerates, and `needed` lists the nodes that must not stop.
 */
import { isLiveMember } from '../../../gossip/member-status.ts'
import { collectFindings, getRecentActivity } from '../../../agent/api/responses/ring-reports.ts'
import type { AgentSources } from '../../../agent/feature.ts'
import { createAdvice, toApiStep } from '../../../base/text/advice.ts'
import { summarizeImpact } from '../../common/core/diagnosis/impact.ts'
import { describeQuorums } from '../../../reports/cluster-description.ts'
import type { Finding } from '../../../reports/finding.ts'
import { isStartAgentStep } from '../../../reports/start-flags.ts'
import { assessOutage } from '../../../reports/outage.ts'
import { countAllRanges } from '../core/range-counts.ts'
import { analyzeFailures, toClusterLayout } from '../../common/core/diagnosis/single-failures.ts'
import { computeFailureTolerance } from '../../../reports/stop-safety.ts'
import { listUnassessedNodes } from '../../../reports/unknown-members.ts'
import { getNodeName } from '../../../cluster/record/record.ts'

/** Reports the current findings, and how many further node failures the ring can tolerate. */
export function createDoctorReport(sources: AgentSources) {
  const view = sources.view()
  const ring = sources.ring()
  const findings = collectFindings(sources, view, ring).map((each) => {
    const finding = addTokensFile(each, sources.tokensFile)
    return { ...finding, steps: finding.steps.map(toApiStep) }
  })
  const record = ring.current?.record
  const tolerance =
    record && computeFailureTolerance(record, view, ring, getRecentActivity(sources))
  const outage = record && assessOutage(record, view, ring)
  const layout = record && toClusterLayout(record, describeQuorums(record, view, ring))
  const ownName = view.members.find((member) => member.self)?.name ?? view.self
  const unknown = listUnassessedNodes(view, ring).map((hostId) =>
    record ? getNodeName(record, hostId) : ownName,
  )
  const ranges = record && outage ? countAllRanges(record, outage.absentReplicas) : null
  const mayLackQuorum = outage?.quorumLoss !== 'nothing' || (ranges?.unavailable ?? 0) > 0
  return {
    well: findings.every(({ grave }) => !grave) && !(unknown.length > 0 && mayLackQuorum),
    ...(unknown.length > 0 && { unknown }),
    impact: summarizeImpact(findings),
    ranges: unknown.length > 0 ? null : ranges,
    findings,
    mayFail: tolerance?.mayFail ?? null,
    singleFailures: layout === undefined ? [] : analyzeFailures(layout).failures,
    removalLoses: outage !== undefined && outage.quorumLoss !== 'nothing',
    needed: view.members.filter(isLiveMember).flatMap(({ name, hostId }) => {
      const reasons = tolerance?.needed.get(hostId)
      return reasons === undefined ? [] : [{ name, hostId, reasons }]
    }),
  }
}

/**
 * Adds this agent's tokens file to the steps that start a new agent. Without it, that agent would
 * give the whole cluster to every user of its host.
 */
function addTokensFile(finding: Finding<string>, tokensFile: string | undefined): Finding<string> {
  if (tokensFile === undefined || !finding.steps.some(isStartAgentStep)) return finding
  const steps = finding.steps.map((step) =>
    isStartAgentStep(step)
      ? { ...step, more: [...(step.more ?? []), '--tokens-file', tokensFile] }
      : step,
  )
  return { ...finding, ...createAdvice(...steps) }
}
