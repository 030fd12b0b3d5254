/** Combines the impact of several findings. The CLI and the dashboard use it too. */

interface WithImpact {
  readonly code?: string | undefined
  readonly grave: boolean
  readonly impact?: string | undefined
}

/** Most findings whose impact is spelled out. */
const MAX_IMPACTS = 3

/** What users notice first comes first: critical before other findings, and data before the rest. */
function rank({ code = '', grave }: WithImpact): number {
  return (grave ? 0 : 2) + (code.startsWith('ranges.') ? 0 : 1)
}

/** Returns the impact of the most important findings, one for each code; '' if there is none. */
export function summarizeImpact(findings: readonly WithImpact[]): string {
  const isCritical = findings.some(({ grave }) => grave)
  // "Reads and writes still work" would mislead next to a critical finding.
  const relevant = findings.filter(({ grave, impact }) => impact && grave === isCritical)
  // Every other finding says more about a node that is down than `node.down` itself.
  const specific = relevant.filter(({ code }) => code !== 'node.down')
  const ranked = [...(specific.length > 0 ? specific : relevant)].sort((a, b) => rank(a) - rank(b))
  return ranked
    .filter(({ code }, index) => ranked.findIndex((other) => other.code === code) === index)
    .slice(0, MAX_IMPACTS)
    .map(({ impact }) => impact)
    .join(' ')
}
