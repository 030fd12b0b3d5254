/** Reduces the findings to one for each root cause. */
import type { Finding, HostFinding } from '../../../reports/finding.ts'

/**
 * For each finding, the findings about the same node that follow from it. For example, a failing
 * disk keeps a node from voting and from receiving records and rows. Reporting all four would
 * suggest four fixes, of which only one helps.
 */
const SYMPTOMS_BY_CAUSE: Readonly<Record<string, readonly string[]>> = {
  'disk.failing': ['voter.mute', 'node.behind', 'replica.behind', 'rows.old-disk'],
  'voter.mute': ['node.behind', 'rows.old-disk', 'replica.behind'],
  'rows.old-disk': ['replica.behind', 'rows.lost'],
}

/**
 * Suppressed while nodes have mismatched keys: no port is actually blocked, and a key rotation must
 * not proceed.
 */
const KEY_MISMATCH_SYMPTOMS: readonly string[] = [
  'encryption.partial',
  'key.rotation',
  'udp.blocked',
]

/**
 * Drops findings that another finding explains. Key mismatches come first, because they make nodes
 * appear down to each other.
 */
export function keepRootCauses(findings: readonly HostFinding<string>[]): HostFinding<string>[] {
  const isCause = ({ code, grave }: Finding<string>): boolean => code === 'key.unknown' && grave
  const hasKeyMismatch = findings.some(isCause)
  const rootCauses = findings.filter(({ code, hostId }) => {
    if (hasKeyMismatch && KEY_MISMATCH_SYMPTOMS.includes(code)) return false
    return !findings.some(
      (other) =>
        hostId !== undefined &&
        other.hostId === hostId &&
        SYMPTOMS_BY_CAUSE[other.code]?.includes(code),
    )
  })
  return [...rootCauses.filter(isCause), ...rootCauses.filter((each) => !isCause(each))]
}
