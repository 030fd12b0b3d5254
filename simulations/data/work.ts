/**
 * Limits the work that a node may do. Endless retries exceed a budget long before they violate a
 * guarantee: for example ballots on an undecidable record, or rows that are requested, scanned or
 * streamed repeatedly.
 */
import type { Millis } from '../../src/base/machine.js'
import type { VirtualHost } from '../host.js'

/** A per-node limit within a time window. */
interface Budget {
  readonly most: number
  readonly span: Millis
}

/** Ballots for the successor of one record. Even runs with every fault need fewer than ten. */
const BALLOTS: Budget = { most: 60, span: 60_000 }
/**
 * Data-plane messages for clients, streaming and repair. With the few clients of a run, 200 is
 * already high.
 */
const MESSAGES: Budget = { most: 2000, span: 1000 }
/** Rows read by scans and digests. Even with continuous repair, 2000 is already high. */
const SCANNED: Budget = { most: 5000, span: 10_000 }
/** Transfers of the same rows from one source, per movement and process. Two is already high. */
const COPIED: Budget = { most: 20, span: 60_000 }

interface Done {
  readonly since: Millis
  readonly of: number
  count: number
}

export class WorkBudget {
  /** Bounded by the hosts. */
  private readonly ballots = new Map<VirtualHost, Done>()
  /** Bounded by the hosts. */
  private readonly messages = new Map<VirtualHost, Done>()
  /** Bounded by the hosts. */
  private readonly scanned = new Map<VirtualHost, Done>()
  /** By streamed chunk; bounded by the movements of a run and their rows. */
  private readonly copied = new Map<string, Done>()

  /**
   * Counts a ballot for the successor of this epoch.
   * @returns a violation if that exhausts the budget
   */
  begins(host: VirtualHost, epoch: number, now: Millis): string | undefined {
    if (!exceeds(this.ballots, host, { of: epoch, now }, BALLOTS)) return undefined
    return `begins ${BALLOTS.most} ballots after epoch ${epoch} within ${BALLOTS.span} ms`
  }

  /**
   * Counts a data-plane message.
   * @returns a violation if that exhausts the budget
   */
  sends(host: VirtualHost, now: Millis): string | undefined {
    if (!exceeds(this.messages, host, { now }, MESSAGES)) return undefined
    return `sends ${MESSAGES.most} messages about rows within ${MESSAGES.span} ms`
  }

  /**
   * Counts scanned rows.
   * @returns a violation if that exhausts the budget
   */
  scans(host: VirtualHost, rows: number, now: Millis): string | undefined {
    if (!exceeds(this.scanned, host, { now }, SCANNED, rows)) return undefined
    return `reads ${SCANNED.most} rows in scans within ${SCANNED.span} ms`
  }

  /**
   * Counts a received chunk.
   * @param rows identifies the rows, their source and the movement
   * @returns a violation if that exhausts the budget
   */
  copies(host: VirtualHost, rows: string, now: Millis): string | undefined {
    const what = `${host.name} ${host.life} ${rows}`
    if (!exceeds(this.copied, what, { now }, COPIED)) return undefined
    return `is sent the same rows of a copy ${COPIED.most} times within ${COPIED.span} ms`
  }
}

/**
 * Adds to the usage of the current window.
 * @returns true only for the call that reaches the limit
 */
function exceeds<Of>(
  all: Map<Of, Done>,
  by: Of,
  { of = 0, now }: { readonly of?: number; readonly now: Millis },
  { most, span }: Budget,
  more = 1,
): boolean {
  const held = all.get(by)
  const isSame = held?.of === of && now - held.since < span
  const done = isSame ? held : { since: now, of, count: 0 }
  all.set(by, done)
  const before = done.count
  done.count += more
  return before < most && done.count >= most
}
