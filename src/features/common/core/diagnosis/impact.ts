/** Combines the impact of several findings. The CLI and the dashboard use it too. */
import { formatList } from '../../../../base/text/format-list.ts'
import { sumOverKeyspaces, type SummableFinding } from './keyspace-sums.ts'

interface WithImpact extends SummableFinding {
  /** The node that the finding is about. */
  readonly node?: string | undefined
  /** Whether the finding is critical. */
  readonly grave: boolean
}

/** Maximum number of findings whose impact is included in the summary. */
const MAX_IMPACTS = 3

/** Lower sorts first: critical findings before others, and findings about data before the rest. */
function computePriority({ code = '', grave }: WithImpact): number {
  return (grave ? 0 : 2) + (code.startsWith('ranges.') ? 0 : 1)
}

/** Returns the impact of the most important findings, one for each code; '' if there is none. */
export function summarizeImpact(findings: readonly WithImpact[]): string {
  const isCritical = findings.some(({ grave }) => grave)
  // "Reads and writes still work" would mislead next to a critical finding.
  const relevant = findings.filter(({ grave, impact }) => impact && grave === isCritical)
  // Any other finding describes the impact of an outage better than these do.
  const specific = relevant.filter(({ code }) => code !== 'node.down' && code !== 'datacenter.down')
  const ranked = [...(specific.length > 0 ? specific : relevant)].sort(
    (a, b) => computePriority(a) - computePriority(b),
  )
  return ranked
    .filter(({ code }, index) => ranked.findIndex((other) => other.code === code) === index)
    .slice(0, MAX_IMPACTS)
    .map((finding) => nameSubject(sumOverKeyspaces(finding, findings), findings))
    .join(' ')
}

/** An impact that speaks of "the node" names it if other findings are about other nodes. */
function nameSubject({ code, node, impact = '' }: WithImpact, all: readonly WithImpact[]): string {
  const isAmbiguous = all.some((other) => other.code !== code && (other.node ?? node) !== node)
  if (node === undefined || !isAmbiguous) return impact
  const nodes = all.flatMap((other) => (other.code === code ? (other.node ?? []) : []))
  return `${formatList([...new Set(nodes)])}: ${impact}`
}
