/**
 * The kinds and states of nodes, the operations, and which pairs of the two a run has reached. A
 * feature is usually written with only the default node in mind, so its faults hide in these pairs.
 */
import { listMoveParts } from '../../../../src/cluster/record/batch.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Move } from '../../../../src/cluster/record/record.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { RingCheckContext } from '../checkers/ring-check-context.ts'

/** States in which a running node cannot serve all requests for its rows. */
export const REPLICA_FAULTS = [
  'lost rows',
  'stale disk',
  'unconfirmed rows',
  'full disk',
  'slow disk',
  'hanging disk',
  'store down',
  'store changed',
] as const
export type ReplicaFault = (typeof REPLICA_FAULTS)[number]

/** Whether only repair can end a fault. */
export function losesRows(fault: ReplicaFault | undefined): boolean {
  return fault === 'lost rows' || fault === 'stale disk'
}

const NODE_CONDITIONS = [
  ...REPLICA_FAULTS,
  'wrong clock',
  'tie-breaker',
  'weight',
  'ephemeral',
  'gossip-only',
] as const
type NodeCondition = (typeof NODE_CONDITIONS)[number]

export const MOVEMENTS = [
  'join',
  'rebalance',
  'alter',
  'leave',
  'remove',
  'replace',
] as const satisfies readonly Move['kind'][]

const OPERATIONS = [
  ...MOVEMENTS,
  'read',
  'write',
  'lock',
  'configure',
  'snapshot',
  'repair',
  'doctor',
  'stop',
] as const
export type Operation = (typeof OPERATIONS)[number]

/** The pairs that cannot occur, by reason. */
const IMPOSSIBLE_PAIRS: Readonly<
  Record<string, readonly [readonly NodeCondition[], readonly Operation[]]>
> = {
  'An ephemeral agent stores no rows, and a ring with a store admits no agent without one': [
    ['ephemeral'],
    ['read', 'write', 'snapshot', 'repair'],
  ],
  'A snapshot does not include the rows of an external store': [
    ['store down', 'store changed'],
    ['snapshot'],
  ],
}

/** A smaller offset is ordinary skew. */
const WRONG_CLOCK_MS: Millis = 60_000

type HasCondition = (host: VirtualHost, context: RingCheckContext) => boolean

const CONDITION_TESTS: Readonly<Record<NodeCondition, HasCondition>> = {
  'lost rows': ({ hostId }, context) => context.findRowStore(hostId)?.hasLostRows === true,
  'stale disk': ({ hostId }, context) =>
    context.findRowStore(hostId)?.isRepairingStaleDisk === true,
  'slow disk': ({ hostId }, context) => (context.findRowStore(hostId)?.extraSyncMs ?? 0) > 0,
  'unconfirmed rows': ({ node }) => node?.record !== undefined && !node.trusted,
  'full disk': ({ hostId }, context) => (context.findRowStore(hostId)?.diskFullFaults ?? 0) > 0,
  'hanging disk': ({ hostId }, context) =>
    (context.findRowStore(hostId)?.hangsUntil ?? 0) > context.now(),
  'store down': ({ hostId }, context) => context.findRowStore(hostId)?.storeOutage === 'down',
  'store changed': ({ hostId }, context) =>
    context.findRowStore(hostId)?.storeOutage === 'rejected',
  'wrong clock': ({ wallClockOffset }) => Math.abs(wallClockOffset) > WRONG_CLOCK_MS,
  'tie-breaker': ({ isTieBreaker }) => isTieBreaker,
  weight: ({ hostId }, { newest }) => {
    const owners = newest?.members.filter(({ tokens }) => tokens.length > 0) ?? []
    const own = owners.find((member) => member.hostId === hostId)
    return own !== undefined && owners.some(({ weight }) => weight !== own.weight)
  },
  ephemeral: (_, { isEphemeral }) => isEphemeral,
  'gossip-only': ({ isGossipOnly }) => isGossipOnly,
}

export class CombinationTracker {
  /** Bounded by the two lists. */
  readonly reached = new Set<string>()
  private readonly context: RingCheckContext

  constructor(context: RingCheckContext) {
    this.context = context
  }

  /** Records that an operation runs now, beside the conditions of all running nodes. */
  record(operation: Operation): void {
    const { context } = this
    const running = context.hosts().filter(({ node }) => node !== undefined)
    for (const condition of NODE_CONDITIONS) {
      const hasCondition = CONDITION_TESTS[condition]
      if (running.some((host) => hasCondition(host, context)))
        this.reached.add(formatPair(condition, operation))
    }
  }

  /** Records the movements of the newest ring record. */
  recordMovements(): void {
    for (const { kind } of listMoveParts({ moves: this.context.newest?.moves ?? [] }))
      this.record(kind)
  }
}

/** Lists the possible pairs that are not among `reached`, and the impossible ones that are. */
export function findCombinationGaps(reached: readonly string[]): string[] {
  const impossible = Object.values(IMPOSSIBLE_PAIRS).flatMap((lists) => listPairs(...lists))
  return listPairs(NODE_CONDITIONS, OPERATIONS).flatMap((pair) => {
    const isReached = reached.includes(pair)
    if (impossible.includes(pair)) return isReached ? `${pair} is listed as impossible` : []
    return isReached ? [] : `${pair} is not reached`
  })
}

function listPairs(
  conditions: readonly NodeCondition[],
  operations: readonly Operation[],
): string[] {
  return conditions.flatMap((condition) => operations.map((each) => formatPair(condition, each)))
}

function formatPair(condition: NodeCondition, operation: Operation): string {
  return `${operation} with ${condition}`
}
