/** The step of a restore that keeps new fencing tokens above those of the cluster that was saved. */
import { escapeText } from '../../../../base/escape-text.js'
import { msg } from '../../../../base/message.js'
import { callAgent } from '../../../../cli/client/api.js'
import { printLine, type CommandContext } from '../../../../cli/command-context.js'
import { CommandFailure } from '../../../../cli/failure.js'
import type { ClusterResponse } from '../../../../client/change-schemas.js'
import type { LockPage } from '../../../../client/lock-schemas.js'
import { toClockBallot } from '../../../../locks/clock-ballot.js'
import type { SnapshotHeader } from './file.js'

/** Longer than the agent waits for the lock voters. */
const FLOOR_TIMEOUT_MS = 55_000
/** The JSON output has all names. */
const MAX_PRINTED_LOCKS = 20
const FLOOR_ADVICE = 'POST /v1/fencing-floor; see docs/fencing.md'

/** --json prints this, so the field names are frozen. */
export interface FencingFloor {
  /** Every new fencing token is above this one. */
  readonly token: number
  /** The locks that are still held with lower tokens, or null if they could not be listed. */
  readonly heldBelow: readonly string[] | null
}

/**
 * Raises the floor if the snapshot is of another ring. A failure is only a warning, because the
 * rest of a restore needs neither this role nor these quorums.
 *
 * @param cluster the state of the cluster before the restore
 * @returns null unless a majority of the lock voters has stored a new floor
 */
export async function raiseFloorIfNeeded(
  url: string,
  header: SnapshotHeader,
  cluster: ClusterResponse,
  { err }: CommandContext,
): Promise<FencingFloor | null> {
  if (header.clusterId === cluster.clusterId) return null
  if (header.clusterId === undefined && hasAllKeyspaces(cluster, header)) {
    printLine(
      err,
      `This snapshot does not name its ring, so fencing tokens were not raised. If this cluster replaces a lost one, raise them with ${FLOOR_ADVICE}.`,
    )
    return null
  }
  const options = { timeoutMs: FLOOR_TIMEOUT_MS }
  const response = await callAgent(url, 'POST /v1/fencing-floor', {}, options).catch(keepFailure)
  if (response instanceof CommandFailure) {
    printLine(
      err,
      msg`Warning: new fencing tokens are not confirmed to be above those of the saved cluster.
        Cause: ${response.unrendered} Before you start lock holders, raise the tokens with ${FLOOR_ADVICE}.`,
    )
    return null
  }
  const token = response.floor
  printLine(err, describeFloor(token, header))
  const heldBelow = await listLocksBelow(url, token).catch(keepFailure)
  if (heldBelow instanceof CommandFailure) {
    printLine(err, msg`Warning: the held locks could not be listed. ${heldBelow.unrendered}`)
    return { token, heldBelow: null }
  }
  if (heldBelow.length > 0) printLine(err, formatHeldLocks(heldBelow))
  return { token, heldBelow }
}

/** The floor derives from the new cluster's clocks, so one below the snapshot's time disproves them. */
function describeFloor(token: number, { at }: SnapshotHeader): string {
  return token < toClockBallot(Date.parse(at))
    ? `Warning: the clocks of this cluster are behind the time of the snapshot (${escapeText(at)}), so new fencing tokens may be below those of the saved cluster. Before you start lock holders, correct the clocks, and raise the tokens with ${FLOOR_ADVICE}.`
    : `New fencing tokens are above ${token}, and so above those of the saved cluster.`
}

/** Whether the cluster has keyspaces, and all those of the snapshot, as the saved one has. */
function hasAllKeyspaces({ keyspaces }: ClusterResponse, header: SnapshotHeader): boolean {
  const existing = new Set(keyspaces.map(({ name }) => name))
  return existing.size > 0 && header.keyspaces.every(({ name }) => existing.has(name))
}

function keepFailure(error: unknown): CommandFailure {
  if (error instanceof CommandFailure) return error
  throw error
}

async function listLocksBelow(url: string, floor: number): Promise<string[]> {
  const names: string[] = []
  for (let after: string | null = ''; after !== null;) {
    const page: LockPage = await callAgent(url, 'GET /v1/locks', { after })
    for (const { name, token } of page.locks) if (token <= floor) names.push(name)
    after = page.next
  }
  return names
}

function formatHeldLocks(names: readonly string[]): string {
  const others = names.length - MAX_PRINTED_LOCKS
  const list =
    names.slice(0, MAX_PRINTED_LOCKS).join(', ') + (others > 0 ? ` and ${others} more` : '')
  return `Warning: these locks are held with lower tokens, so their holders must acquire them again: ${escapeText(list)}.`
}
