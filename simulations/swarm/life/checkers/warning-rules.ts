/** What makes each warning true. A warning without a rule here is never true in an ordinary life. */
import type { WaitBounds } from '../../ring/checkers/wait-bounds.ts'
import type { CauseKind } from './causes.ts'
import type { QuorumKind } from './lost-quorums.ts'

export interface WarningRule {
  /** Each node that the warning names must be subject to one of these. */
  readonly causes: readonly CauseKind[]
  /** The bound for which the warning may outlast its cause. */
  readonly lingers: keyof WaitBounds
  /** The number of such causes for each named node; by default one. */
  readonly minCauses?: number
  /**
   * From where a cut counts. By default, a node is subject to it only if it is the one that is cut off.
   * Otherwise it also is if the reporting agent, or any agent, is cut off and so cannot reach it.
   */
  readonly seenFrom?: 'reporter' | 'any agent'
  /** Whether the log omits it only while it keeps recurring, which it does not within a jump. */
  readonly recurs?: true
  /** The quorum that must have been lost. Only these findings are critical. */
  readonly lostQuorum?: QuorumKind
}

const FAULTS: readonly CauseKind[] = ['failure', 'cut', 'pause']
/** A finding may state that a stopped node is away. The log must not warn of it. */
const ABSENCES: readonly CauseKind[] = [...FAULTS, 'stop']

const FAULT: WarningRule = { causes: FAULTS, lingers: 'settling', seenFrom: 'reporter' }
const ABSENCE: WarningRule = { ...FAULT, causes: ABSENCES }
const INSTABILITY: WarningRule = { causes: FAULTS, lingers: 'stability', minCauses: 2 }

/** By the code of the finding. Each alert on the cluster's state has a finding as its condition. */
export const FINDING_RULES: Readonly<Record<string, WarningRule>> = {
  'node.down': ABSENCE,
  'node.expiring': ABSENCE,
  'ranges.degraded': ABSENCE,
  'ranges.unavailable': { ...ABSENCE, lostQuorum: 'replicas' },
  'voters.few': ABSENCE,
  'ring.frozen': { ...ABSENCE, lostQuorum: 'ring voters' },
  'locks.frozen': { ...ABSENCE, lostQuorum: 'lock voters' },
  'policy.waits': ABSENCE,
  // Once it has started, the removal of a dead member does not wait for that member.
  'movement.waits': { causes: ['failed join'], lingers: 'settling' },
  'intent.waits': FAULT,
  // The others do miss the writes that a coordinator accepts while it is cut off.
  'replica.behind': {
    causes: [...ABSENCES, 'flaky link'],
    lingers: 'catchUp',
    seenFrom: 'any agent',
  },
  'copies.unproved': { causes: ['failure', 'stop'], lingers: 'repair' },
  'node.outside': { causes: ['failure'], lingers: 'stability' },
  'node.unstable': INSTABILITY,
  'node.stalled': { ...INSTABILITY, causes: ['pause'] },
  'member.suspected': INSTABILITY,
  'member.silent': { ...FAULT, causes: [...ABSENCES, 'flaky link'] },
  'link.broken': { causes: ['flaky link'], lingers: 'detection' },
}

/** By the event of the log line. None of them is an error. */
export const LOG_RULES: Readonly<Record<string, WarningRule>> = {
  'member.down': FAULT,
  'cut.detected': FAULT,
  'seed.silent': { ...FAULT, recurs: true },
  'member.removed': { causes: ['failure', 'failed join'], lingers: 'settling' },
  'ring.frozen': { ...ABSENCE, lostQuorum: 'ring voters' },
  'node.stalled': { causes: ['pause'], lingers: 'spread' },
}

/** For a status that is not settled. It may name any node, because all take part in agreeing. */
export const UNSETTLED_RULE: WarningRule = {
  causes: [...ABSENCES, 'flaky link', 'start', 'change'],
  lingers: 'settling',
}
