/**
 * Limits the work that a node may do. Endless retries exceed a budget long before they violate a
 * guarantee: for example ballots on an undecidable record, or rows that are requested, scanned or
 * streamed repeatedly.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { VirtualHost } from '../../../engine/host.ts'

/** A per-node limit within a time window. */
interface Budget {
  readonly limit: number
  readonly window: Millis
}

/** Ballots for the successor of one record. Even runs with every fault need fewer than ten. */
const BALLOT_BUDGET: Budget = { limit: 15, window: 60_000 }
/**
 * Data-plane messages for clients, streaming and repair. With the few clients of a run, 200 is
 * already high.
 */
const MESSAGE_BUDGET: Budget = { limit: 2000, window: 1000 }
/** Rows read by scans and digests. Even with continuous repair, 2000 is already high. */
const SCAN_BUDGET: Budget = { limit: 5000, window: 10_000 }
/** Transfers of the same rows from one source, per movement and process. Two is already high. */
const RESTREAM_BUDGET: Budget = { limit: 20, window: 60_000 }

interface BudgetUsage {
  readonly since: Millis
  readonly scope: number
  count: number
}

export class WorkBudget {
  /** Bounded by the hosts. */
  private readonly ballots = new Map<VirtualHost, BudgetUsage>()
  /** The epoch and round of each host's last ballot. */
  private readonly lastBallots = new Map<VirtualHost, string>()
  /** Bounded by the hosts. */
  private readonly messages = new Map<VirtualHost, BudgetUsage>()
  /** Bounded by the hosts. */
  private readonly scanned = new Map<VirtualHost, BudgetUsage>()
  /** By streamed chunk; bounded by the movements of a run and their rows. */
  private readonly streamed = new Map<string, BudgetUsage>()

  /**
   * Counts a ballot for the successor of this epoch, once however many voters it prepares.
   * @returns a violation if that exhausts the budget
   */
  recordBallot(host: VirtualHost, epoch: number, round: number, now: Millis): string | undefined {
    const ballot = `${epoch} ${round}`
    if (this.lastBallots.get(host) === ballot) return undefined
    this.lastBallots.set(host, ballot)
    if (!consumeBudget(this.ballots, host, { scope: epoch, now }, BALLOT_BUDGET)) return undefined
    return `begins ${BALLOT_BUDGET.limit} ballots after epoch ${epoch} within ${BALLOT_BUDGET.window} ms`
  }

  /**
   * Counts a data-plane message.
   * @returns a violation if that exhausts the budget
   */
  recordMessage(host: VirtualHost, now: Millis): string | undefined {
    if (!consumeBudget(this.messages, host, { now }, MESSAGE_BUDGET)) return undefined
    return `sends ${MESSAGE_BUDGET.limit} messages about rows within ${MESSAGE_BUDGET.window} ms`
  }

  /**
   * Counts scanned rows.
   * @returns a violation if that exhausts the budget
   */
  recordScan(host: VirtualHost, rows: number, now: Millis): string | undefined {
    if (!consumeBudget(this.scanned, host, { now }, SCAN_BUDGET, rows)) return undefined
    return `reads ${SCAN_BUDGET.limit} rows in scans within ${SCAN_BUDGET.window} ms`
  }

  /**
   * Counts a received chunk.
   * @param rows identifies the rows, their source and the movement
   * @returns a violation if that exhausts the budget
   */
  recordChunk(host: VirtualHost, rows: string, now: Millis): string | undefined {
    const key = `${host.name} ${host.startCount} ${rows}`
    if (!consumeBudget(this.streamed, key, { now }, RESTREAM_BUDGET)) return undefined
    return `is sent the same rows of a copy ${RESTREAM_BUDGET.limit} times within ${RESTREAM_BUDGET.window} ms`
  }
}

/**
 * Adds to the usage of the current window.
 * @returns true only for the call that reaches the limit
 */
function consumeBudget<Key>(
  usages: Map<Key, BudgetUsage>,
  key: Key,
  { scope = 0, now }: { readonly scope?: number; readonly now: Millis },
  { limit, window }: Budget,
  amount = 1,
): boolean {
  const existing = usages.get(key)
  const isSame = existing?.scope === scope && now - existing.since < window
  const usage = isSame ? existing : { since: now, scope, count: 0 }
  usages.set(key, usage)
  const before = usage.count
  usage.count += amount
  return before < limit && usage.count >= limit
}
