/**
 * Merges the steps of a batch. Rows that have the same replicas and take the same step share one
 * `Coordinator`, which runs as if for the first row, while its requests carry all of them.
 *
 * A row shares the outcome if every replica that responded stored it, or returned the same version
 * of it. Any other row repeats the step alone, because the reply to a batch gives no reasons. That
 * is safe for every step: a repeated write keeps its timestamp. Rows also share a failure that only
 * full disks have caused.
 */
import { at } from '../../../../base/assert.js'
import type { ConsistencyLevel } from '../../../../base/consistency-level.js'
import { isSameReplicaPlan, type ReplicaPlan } from '../../../../cluster/plan/replica-plan.js'
import type { RingRecord } from '../../../../cluster/record/record.js'
import { compareVersions, hasGuardOrToken } from '../version.js'
import { AckTally, getAckRequirements } from './consistency.js'
import { findReplicaPlan } from './coordinator.js'
import type { ReplicaOperation, RingReader, RowOperationOutcome } from './coordinator.js'
import { MAX_KEYS_PER_READ_BATCH } from './request-codec.js'
import {
  getCommandKey,
  isDiskFullRejection,
  type BatchResults,
  type ReplicaCommand,
  type ReplicaResponse,
} from './request.js'

/** A row with the step that it takes next. */
interface RowStep {
  readonly step: ReplicaOperation
}

/** Rows whose replicas are `plan` under `record`. */
export interface RowGroup<Row> {
  readonly record: RingRecord | undefined
  readonly plan: ReplicaPlan | undefined
  readonly rows: readonly Row[]
}

/** Groups rows by their replicas under the current ring record. */
export function groupByReplicas<Row extends RowStep>(
  rows: readonly Row[],
  ring: RingReader,
): RowGroup<Row>[] {
  const { record } = ring
  const groups: (RowGroup<Row> & { rows: Row[] })[] = []
  for (const row of rows) {
    const plan = findReplicaPlan(ring, getCommandKey(row.step.command))
    const group = groups.find((each) => isSameReplicaPlan(each.plan, plan))
    if (group === undefined) groups.push({ record, plan, rows: [row] })
    else group.rows.push(row)
  }
  return groups
}

/** Splits rows with the same replicas into those that can share a step. */
export function groupBySteps<Row extends RowStep>(
  { plan, rows }: RowGroup<Row>,
  ring: RingReader,
): (readonly Row[])[] {
  const groups: Row[][] = []
  /** The groups that can take more rows. */
  const open: Row[][] = []
  for (const row of rows) {
    const { step } = row
    const group = isShareable(step, plan)
      ? open.find((each) => isSameStep(at(each, 0).step, step))
      : undefined
    if (group !== undefined) {
      group.push(row)
      if (group.length === MAX_KEYS_PER_READ_BATCH && step.command.kind === 'read')
        open.splice(open.indexOf(group), 1)
      continue
    }
    const alone = [row]
    groups.push(alone)
    if (isShareable(step, plan) && (step.command.kind !== 'read' || canBatchReads(ring, plan)))
      open.push(alone)
  }
  return groups
}

/**
 * Whether concurrent client reads of these replicas should share requests. Those that need another
 * datacenter do not, because a single read spares the link with a digest.
 */
export function shouldBatchReads(
  ring: RingReader,
  plan: ReplicaPlan,
  level: ConsistencyLevel,
): boolean {
  if (plan.writes.length > 1 || !canBatchReads(ring, plan)) return false
  const local = plan.reads.members.filter(({ dc }) => dc === ring.dc)
  if (local.length === plan.reads.members.length) return true
  const tally = new AckTally(getAckRequirements(level, plan.reads, ring.dc))
  for (const { id } of local) if (ring.isPresent(id)) tally.accept(id)
  return tally.isMet
}

/** A batch of reads cannot be forwarded around a broken link. */
function canBatchReads(ring: RingReader, plan: ReplicaPlan | undefined): boolean {
  return plan?.reads.members.every(({ id }) => ring.findRelays?.(id) === undefined) === true
}

function isShareable({ command, isPreWrite }: ReplicaOperation, plan?: ReplicaPlan): boolean {
  switch (command.kind) {
    case 'moment':
      return true
    case 'write':
      return command.repairs !== true && !hasGuardOrToken(command.entry.value)
    case 'read':
      // While a range moves, a read may have to copy its version to the other replica set.
      return isPreWrite === true || plan?.writes.length === 1
    case 'bid':
      return false
  }
}

function isSameStep(a: ReplicaOperation, b: ReplicaOperation): boolean {
  return (
    a.command.kind === b.command.kind &&
    a.level === b.level &&
    a.alsoGlobal === b.alsoGlobal &&
    a.isPreWrite === b.isPreWrite
  )
}

/** The rows of a shared read or write, and what the replicas have reported for each. */
export class MergedStep {
  readonly commands: readonly ReplicaCommand[]
  /** The results on which all responses so far agree; undefined before the first response. */
  private agreed: BatchResults | undefined
  /** Whether a replica may have refused the whole batch because of some of its rows. */
  private mayHaveRefusedRows = false

  constructor(rows: readonly RowStep[]) {
    this.commands = rows.map(({ step }) => step.command)
  }

  /** @param response undefined if none arrived, or if a forwarding node dropped a refusal */
  recordResponse(response: ReplicaResponse | undefined, results: BatchResults | undefined): void {
    if (results === undefined) {
      this.mayHaveRefusedRows ||= !isDiskFullRejection(response)
      return
    }
    this.agreed =
      this.agreed?.map((result, index) => {
        const other = results[index]
        if (result === undefined || other === undefined) return undefined
        return compareVersions(result, other) === 0 ? result : undefined
      }) ?? results
  }

  /** Returns a row's share of the step's outcome; undefined if it must repeat the step alone. */
  getOutcome(index: number, outcome: RowOperationOutcome): RowOperationOutcome | undefined {
    const value = this.agreed?.[index]
    if (outcome.kind === 'failed') {
      const isRowRejected = this.agreed !== undefined && value === undefined
      const mayDifferAlone = this.mayHaveRefusedRows || isRowRejected
      return outcome.trouble === 'refused' && mayDifferAlone ? undefined : outcome
    }
    const command = at(this.commands, index)
    if (value === undefined) return undefined
    const { epoch, attempts } = outcome
    return outcome.kind === 'written' && command.kind === 'write'
      ? { kind: 'written', missed: outcome.missed, version: command.entry.value, epoch, attempts }
      : { kind: 'row', value, repaired: [], epoch, attempts }
  }

  /**
   * For a write that has succeeded: returns the keys of the written rows that a late replica lacks.
   * @param results undefined if the replica failed
   */
  listMissedKeys(results: BatchResults | undefined): Uint8Array[] {
    return this.commands
      .filter((_, index) => this.agreed?.[index] !== undefined && results?.[index] === undefined)
      .map(getCommandKey)
  }
}
