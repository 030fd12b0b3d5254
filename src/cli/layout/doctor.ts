/** The output of `murmur doctor`: for each problem its impact, causes, steps and runbook link. */
import { groupBy } from '../../base/group-by.js'
import type { DoctorResponse } from '../../client/change-schemas.js'
import { summarizeImpact } from '../../cluster/reports/impact.js'
import { describeFailures } from '../../cluster/reports/single-failures.js'
import { wrapParagraph } from '../terminal/clip.js'
import { formatSteps, type TextFormat } from './advice.js'
import { formatTolerance } from './headline.js'

type Finding = DoctorResponse['findings'][number]

/** @param url the URL of the agent, which serves the runbook */
export function formatDoctorReport(
  doctor: DoctorResponse,
  url: string,
  format: TextFormat,
): string[] {
  if (doctor.findings.length === 0) {
    // These assume that all other nodes are up, so they are shown only for a healthy cluster.
    const risks = describeFailures(doctor.singleFailures ?? [])
    return ['No problems found.', ...risks.flatMap((risk) => wrapParagraph(risk, format.columns))]
  }
  return [
    ...formatProblems(doctor.findings, url, format),
    ...(doctor.mayFail === null
      ? []
      : ['', ...wrapParagraph(formatTolerance(doctor), format.columns)]),
  ]
}

/** Findings with the same steps are one problem: a node that is down causes several findings. */
export function formatProblems(
  findings: readonly Finding[],
  url: string,
  format: TextFormat,
): string[] {
  const criticalFirst = [...findings].sort((a, b) => Number(b.grave) - Number(a.grave))
  return [...groupBy(criticalFirst, ({ next }) => next).values()].flatMap((problem, index) => [
    ...(index === 0 ? [] : ['']),
    ...formatProblem(problem, url, format),
  ])
}

function formatProblem(findings: readonly Finding[], url: string, format: TextFormat): string[] {
  const { columns } = format
  const [first] = findings
  if (first === undefined) return []
  const impact = summarizeImpact(findings)
  const steps = formatSteps(first, format)
  const datacenter = findings.find((each) => each.code === 'datacenter.down')
  // A datacenter's finding names its nodes.
  const causes = findings.filter((each) => datacenter === undefined || each.code !== 'node.down')
  // Unless a finding is critical, link to the runbook section on a down node, which has the
  // procedure.
  const { code } =
    datacenter ??
    (first.grave ? undefined : findings.find((each) => each.code === 'node.down')) ??
    first
  return [
    ...(impact === '' ? [] : wrapParagraph(impact, columns, 'Impact: ')),
    'Cause:',
    ...causes.flatMap((each) =>
      wrapParagraph(
        `${each.what}${each.code === undefined ? '' : ` (${each.code})`}`,
        columns,
        each.grave ? '!! ' : ' - ',
      ),
    ),
    ...(steps.length === 0 ? [] : ['Steps:', ...steps]),
    `Runbook: ${getRunbookLink(url, code)}`,
  ]
}

/** A browser cannot open the runbook of an agent that listens on a Unix socket. */
function getRunbookLink(url: string, code = ''): string {
  const page = url.startsWith('http') ? `${url.replace(/\/$/, '')}/runbook` : 'docs/runbook.md'
  return `${page}#${code.replaceAll('.', '')}`
}
