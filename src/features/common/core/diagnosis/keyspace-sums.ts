/** An outage has a finding for each keyspace. A summary that has room for one shows their sum. */
import { formatList } from '../../../../base/text/format-list.ts'
import {
  RANGE_FINDINGS,
  type KeyspaceAvailability,
} from '../../../../reports/findings/range-findings.ts'

export interface SummableFinding {
  readonly code?: string | undefined
  readonly what: string
  readonly impact?: string | undefined
  readonly evidence?: object | undefined
}

/** Returns the finding, with texts that cover all keyspaces which have a finding of its code. */
export function sumOverKeyspaces<F extends SummableFinding>(finding: F, all: readonly F[]): F {
  const { code } = finding
  if (code !== 'ranges.degraded' && code !== 'ranges.unavailable') return finding
  const parts = all.flatMap((each) => (each.code === code ? each.evidence : [])).filter(hasCounts)
  const [first] = parts
  if (first === undefined || parts.length === 1) return finding
  const sum = (field: 'total' | 'underReplicated' | 'unavailable' | 'atRisk'): number =>
    parts.reduce((total, part) => total + part[field], 0)
  const { datacenters, ...shared } = first
  const isAlike = parts.every(
    (it) => JSON.stringify(it.datacenters) === JSON.stringify(datacenters),
  )
  const evidence = {
    ...shared,
    ...(isAlike && datacenters && { datacenters }),
    keyspace: formatList(parts.map(({ keyspace }) => keyspace)),
    isSum: true,
    total: sum('total'),
    underReplicated: sum('underReplicated'),
    unavailable: sum('unavailable'),
    atRisk: sum('atRisk'),
  } as const
  const { cause, impact } = RANGE_FINDINGS[code]
  return {
    ...finding,
    what: cause(evidence),
    impact: typeof impact === 'string' ? impact : impact(evidence),
  }
}

/** The code of a finding decides the shape of its evidence, if it has any. */
function hasCounts(evidence: object | undefined): evidence is KeyspaceAvailability {
  return evidence !== undefined && 'atRisk' in evidence
}
