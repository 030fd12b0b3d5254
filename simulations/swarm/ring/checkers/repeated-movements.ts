/**
 * Checks that no movement starts again and again while the dead stay dead. The recovery phase cannot
 * see such a loop, because its operator ends it by removing the dead nodes.
 */
import { formatMoveLabel } from '../../../../src/cluster/plan/stages.ts'
import type { RingChecks } from './ring-checks.ts'

/** Once for the removals that were pending, and once for those that a policy requests later. */
const MAX_ROLLBACKS = 2

/** @param since the epoch at which the faults and the operator's requests ended */
export function checkRepeatedMovements(checks: RingChecks, since: number): void {
  const { newest } = checks
  if (newest === undefined) return
  const rolledBack: string[] = []
  for (let epoch = since; epoch < newest.epoch; epoch++) {
    const record = checks.findAncestor(newest, epoch)
    const next = checks.findAncestor(newest, epoch + 1)
    if (record === undefined || next === undefined) continue
    for (const move of record.moves)
      if (move.stage !== 'read-new' && next.moves.every(({ id }) => id !== move.id))
        rolledBack.push(formatMoveLabel(record, move))
  }
  const violations = [...Map.groupBy(rolledBack, (label) => label)]
    .filter(([, { length }]) => length > MAX_ROLLBACKS)
    .map(([label, { length }]) => `${label} has started and was rolled back ${length} times`)
  checks.reportClusterViolations('repeats', violations)
}
