/** What the tests of storage engines and of external stores have in common. */
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { errorMessage } from '../../../base/text/error-details.ts'
import { usageError } from '../../../cli/failure.ts'

export interface RuleResult {
  readonly rule: string
  /** How the rule was violated, or null if it passed. */
  readonly problem: string | null
}

export function formatRuleResult({ rule, problem }: RuleResult): string {
  return problem === null ? `PASS  It ${rule}.` : `FAIL  It ${rule}: ${problem}.`
}

export function createContractDirectory(): Promise<string> {
  return mkdtemp(join(tmpdir(), 'murmur-contract-')).catch((error: unknown) => {
    throw usageError(
      `Cannot create a temporary directory (${errorMessage(error)}). Set TMPDIR to a writable directory.`,
    )
  })
}
