/** Findings about ranges that lack replicas. The dashboard words their sums, so this imports little. */
import { formatList } from '../../base/text/format-list.ts'
import { defineFinding, withVerb } from './definition.ts'

/** `the store of n1 is down`, `the stores of n1 and n2 are down`. */
export function describeDownStores(nodes: readonly string[]): string {
  return `the ${nodes.length === 1 ? 'store' : 'stores'} of ${withVerb(nodes)} down`
}

/** How many ranges lack replicas. */
export interface RangeCounts {
  readonly total: number
  /**
   * Ranges with at least one replica that is down or rejects writes, including unavailable ones.
   */
  readonly underReplicated: number
  /** Ranges without a quorum of replicas. */
  readonly unavailable: number
}

/** Which consistency levels work for all ranges of a keyspace that spans several datacenters. */
export interface DatacenterAvailability {
  /** The datacenters in which LOCAL_QUORUM works. */
  readonly withQuorum: readonly string[]
  /** The datacenters in which some range has no local quorum. */
  readonly withoutQuorum: readonly string[]
  /** Whether every range has a replica somewhere, as ONE requires. */
  readonly hasReplicas: boolean
}

/** Returns the sentences that follow the one about QUORUM. */
function describeOtherLevels({ datacenters, unavailable }: KeyspaceAvailability): string {
  if (datacenters === undefined) return ''
  const { withQuorum, withoutQuorum, hasReplicas } = datacenters
  const sentences = [
    withQuorum.length > 0 && `LOCAL_QUORUM still works in ${formatList(withQuorum)}.`,
    withoutQuorum.length > 0 &&
      `LOCAL_QUORUM fails in ${formatList(withoutQuorum)}, and EACH_QUORUM everywhere.`,
    unavailable > 0 && hasReplicas && 'ONE still works.',
  ]
  return sentences.map((sentence) => (sentence === false ? '' : ` ${sentence}`)).join('')
}

function describeQuorumMargin(evidence: KeyspaceAvailability): string {
  const { atRisk, total } = evidence
  const works = `Reads and writes at QUORUM still work in ${nameKeyspaces(evidence)}`
  return atRisk === 0
    ? `${works}, even if another node fails.`
    : `${works}. Another failure could stop up to ${atRisk} of ${total} ranges.`
}

function nameKeyspaces({ keyspace, isSum }: KeyspaceAvailability, noun = 'keyspace'): string {
  return `${noun}${isSum === true ? 's' : ''} ${keyspace}`
}

export interface KeyspaceAvailability extends RangeCounts {
  /** Absent unless the keyspace has replicas in several datacenters. */
  readonly datacenters?: DatacenterAvailability
  readonly keyspace: string
  /** Set only in a summary, in which `keyspace` lists several, and the counts are their sums. */
  readonly isSum?: true
  /** The most ranges that the failure of one more node would make unavailable. */
  readonly atRisk: number
  readonly down: readonly string[]
  readonly rejectingWrites: readonly string[]
  /** Running nodes whose external store is down. Absent if there are none. */
  readonly storesDown?: readonly string[]
}

export const RANGE_FINDINGS = {
  'ranges.degraded': defineFinding<KeyspaceAvailability>({
    summary: 'some ranges are under-replicated but still have a quorum',
    critical: false,
    cause: (evidence) =>
      `${nameKeyspaces(evidence, 'Keyspace')}: ${evidence.underReplicated} of ${evidence.total} ranges are under-replicated`,
    impact: (evidence) => describeQuorumMargin(evidence) + describeOtherLevels(evidence),
    runbook: {
      examples: [
        {
          keyspace: 'shop',
          total: 80,
          underReplicated: 48,
          unavailable: 0,
          atRisk: 24,
          down: ['n3'],
          rejectingWrites: [],
        },
      ],
      background:
        'A replica or [its store](#storedown) is down, or [rejects writes](#rowsrefused). ' +
        'Stop another node only with `murmur drain --if-safe --wait 600`.',
      check: '`murmur status` shows which.',
      fix: ['[Bring the node back](#nodedown)'],
    },
  }),

  'ranges.unavailable': defineFinding<KeyspaceAvailability>({
    summary: 'some ranges have no quorum of replicas',
    critical: true,
    cause: (evidence) => {
      const { unavailable, total, down, rejectingWrites, storesDown } = evidence
      const reasons = [
        ...(down.length === 0 ? [] : [`${withVerb(down)} down`]),
        ...(rejectingWrites.length === 0 ? [] : [`${withVerb(rejectingWrites)} rejecting writes`]),
        ...(storesDown === undefined ? [] : [describeDownStores(storesDown)]),
      ]
      return `${nameKeyspaces(evidence, 'Keyspace')}: ${unavailable} of ${total} ranges have no quorum because ${reasons.join(' and ')}`
    },
    impact: (evidence) => {
      const { unavailable, total, rejectingWrites } = evidence
      const ranges = `${unavailable} of ${total} ranges in ${nameKeyspaces(evidence)}`
      // A node whose disk is merely full still serves reads.
      const quorum =
        rejectingWrites.length === 0
          ? `Reads and writes at QUORUM fail for ${ranges}.`
          : `Writes at QUORUM fail for ${ranges}, and reads may fail too.`
      return quorum + describeOtherLevels(evidence)
    },
    runbook: {
      examples: [
        {
          keyspace: 'shop',
          total: 80,
          underReplicated: 72,
          unavailable: 24,
          atRisk: 24,
          down: ['n3', 'n4'],
          rejectingWrites: [],
        },
      ],
      background:
        'Nodes whose disks are full still serve reads. While a range moves, requests need a ' +
        'quorum of its old replicas and also a quorum of its new ones, so a joining node that ' +
        'is down can contribute to this finding.',
      check: "`murmur endpoints KEYSPACE KEY` lists a key's replicas.",
      fix: [
        'Start the nodes, as for [node.down](#nodedown). Starting one of them is often enough',
        {
          do: 'run',
          argv: ['murmur', 'remove', 'n3', 'n4', '--accept-data-loss'],
          when: 'all gone',
          loses: ['n3', 'n4'],
        },
      ],
    },
  }),
}
