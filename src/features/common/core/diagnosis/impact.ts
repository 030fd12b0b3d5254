/** Combines the impact of several findings. The CLI and the dashboard use it too. */

interface WithImpact {
  readonly code?: string | undefined
  /** Whether the finding is critical. */
  readonly grave: boolean
  readonly impact?: string | undefined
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
    .map(({ impact }) => impact)
    .join(' ')
}
