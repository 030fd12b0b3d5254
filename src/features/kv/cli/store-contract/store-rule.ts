/** The form of a rule that an external store must follow. */
import type { TestCluster } from './test-cluster.ts'

/** The headings of docs/own-data.md that state the rules. */
type ManualSection =
  | 'test-your-store'
  | 'store-rows'
  | 'stay-in-one-ring'
  | 'compute-a-keys-token'
  | 'route-requests-by-epoch'
  | 'report-the-serving-epoch'
  | 'copy'
  | 'over'
  | 'drop'

export interface StoreRule {
  /** A stable identifier, for scripts. */
  readonly code: string
  /** Completes the sentence "It ...". */
  readonly name: string
  /** The mistake that most often breaks the rule. */
  readonly likelyCause: string
  readonly section: ManualSection
  /** Whether a mistake can harm rows that the rule does not write, so that all are checked after it. */
  readonly affectsAllRows?: true
  /** Continues from the state in which the previous rule left the cluster. */
  run(cluster: TestCluster): Promise<void> | void
}
