/** The output of `murmur doctor`: for each problem its causes, impact, steps and runbook link. */
import { at } from '../../../base/assert.ts'
import type { DoctorResponse } from '../../../client/api/change-schemas.ts'
import { summarizeImpact } from '../core/diagnosis/impact.ts'
import { describeFailures } from '../core/diagnosis/single-failures.ts'
import { wrapParagraph } from '../../../cli/terminal/clip.ts'
import { formatSteps, type TextFormat } from '../../../cli/layout/advice.ts'
import { formatTolerance, formatUnknownNodes } from './headline.ts'

type Finding = DoctorResponse['findings'][number]

/** @param url the URL of the agent, which serves the runbook */
export function formatDoctorReport(
  doctor: DoctorResponse,
  url: string,
  format: TextFormat,
): string[] {
  if (doctor.unknown) {
    const problems = formatProblems(doctor.findings, url, format)
    const note = `${formatUnknownNodes(doctor.unknown)} Ask again in a few seconds.`
    return [
      ...problems,
      ...(problems.length > 0 ? [''] : []),
      ...wrapParagraph(note, format.columns),
    ]
  }
  if (doctor.findings.length === 0) {
    // They are shown only for a healthy cluster, where they do not distract from a problem.
    const risks = describeFailures(doctor.singleFailures)
    return ['No problems found.', ...risks.flatMap((risk) => wrapParagraph(risk, format.columns))]
  }
  return [
    ...formatProblems(doctor.findings, url, format),
    ...(doctor.mayFail === null
      ? []
      : ['', ...wrapParagraph(formatTolerance(doctor), format.columns)]),
  ]
}

export function formatProblems(
  findings: readonly Finding[],
  url: string,
  format: TextFormat,
): string[] {
  return listProblems(findings).flatMap((problem, index) => [
    ...(index === 0 ? [] : ['']),
    ...formatProblem(problem, url, format),
  ])
}

/**
 * Findings with the same remedy are one problem: a node that is down causes several findings, and
 * so does a batch of changes.
 */
export function listProblems(findings: readonly Finding[]): Problem[] {
  const criticalFirst = [...findings].sort((a, b) => Number(b.grave) - Number(a.grave))
  return [...Map.groupBy(criticalFirst, getRemedy).values()].map(toProblem)
}

interface Problem {
  readonly causes: readonly Finding[]
  readonly impact: string
  readonly next: string
  readonly steps: Step[]
  /** The finding whose section of the runbook has the procedure. */
  readonly code: string
}

type Step = NonNullable<Finding['steps']>[number]

function isCancellation(step: Step): boolean {
  return step['when'] === 'unwanted'
}

/** Leaves out the cancellation, which is different for each change. */
function getRemedy({ next, steps = [] }: Finding): string {
  const remedies = steps.filter((step) => !isCancellation(step))
  return remedies.length === 0 ? next : remedies.map(({ says }) => says).join(' ')
}

/** The common remedy, followed by the cancellation of each change. */
function mergeSteps(first: Finding, findings: readonly Finding[]): Step[] {
  const cancellations = findings.flatMap(({ steps = [] }) => steps.filter(isCancellation))
  return [
    ...new Map([...(first.steps ?? []), ...cancellations].map((it) => [it.says, it])).values(),
  ]
}

function toProblem(findings: readonly Finding[]): Problem {
  const first = at(findings, 0)
  const datacenter = findings.find((each) => each.code === 'datacenter.down')
  // An outage causes the other findings, so it comes first. A datacenter's finding names its nodes.
  const outages = findings.filter((each) => each.code === (datacenter?.code ?? 'node.down'))
  const causes = [
    ...outages,
    ...findings.filter((each) => !outages.includes(each) && each.code !== 'node.down'),
  ]
  // Unless a finding is critical, link to the runbook section on a down node, which has the
  // procedure.
  const { code } =
    datacenter ??
    (first.grave ? undefined : findings.find((each) => each.code === 'node.down')) ??
    first
  const impact = summarizeImpact(findings)
  return { causes, impact, next: first.next, steps: mergeSteps(first, findings), code }
}

function formatProblem(problem: Problem, url: string, format: TextFormat): string[] {
  const { columns } = format
  const { causes, impact, code } = problem
  const steps = formatSteps(problem, format)
  return [
    'Problem:',
    ...causes.flatMap((each) =>
      wrapParagraph(`${each.what} (${each.code})`, columns, each.grave ? '!! ' : ' - '),
    ),
    ...(impact === '' ? [] : wrapParagraph(impact, columns, 'Impact: ')),
    ...(steps.length === 0 ? [] : ['Steps:', ...steps]),
    `Runbook: ${getRunbookLink(url, code)}`,
  ]
}

/** A browser cannot open the runbook of an agent that listens on a Unix socket. */
function getRunbookLink(url: string, code = ''): string {
  const page = url.startsWith('http') ? `${url.replace(/\/$/, '')}/runbook` : 'docs/runbook.md'
  return `${page}#${code.replaceAll('.', '')}`
}
