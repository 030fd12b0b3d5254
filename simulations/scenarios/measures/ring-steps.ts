/** Finds the steps of a rebalance in a run. A step that did not happen is left out. */
import type { Millis } from '../../../src/base/machine.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { getRingVoters, type Move, type RingRecord } from '../../../src/cluster/record/record.ts'
import type { RebalanceStep } from '../../../src/features/common/core/rebalance-steps.ts'

/** One occurrence of a step. A change that takes several movements repeats them. */
export interface StepSpan {
  readonly step: RebalanceStep
  readonly from: Millis
  readonly to: Millis
}

/** A record, and when the first node applied it. */
export interface TimedRecord extends Pick<EncodedRecord, 'record' | 'digest'> {
  readonly at: Millis
}

interface StepEvidence {
  readonly records: readonly TimedRecord[]
  readonly proposals: readonly { readonly at: Millis; readonly epoch: number }[]
  /** When a voter computed a proposed record itself. */
  readonly verifications: readonly Omit<TimedRecord, 'record'>[]
  /** The epochs in which a proposer gave up waiting for the view of a voter. */
  readonly laggardEpochs: ReadonlySet<number>
  /** For each request, when each node learned of it, by name. */
  readonly receipts: readonly ReadonlyMap<string, Millis>[]
}

export function findSteps(evidence: StepEvidence): StepSpan[] {
  const spreads = evidence.receipts
    .filter(({ size }) => size > 0)
    .map((times) => createStep('request', [...times.values()]))
  return [...spreads, ...findMovementSteps(evidence)]
}

function findMovementSteps(evidence: StepEvidence): StepSpan[] {
  const { records, verifications } = evidence
  return records.flatMap((current, index) => {
    const previous = records[index - 1]
    if (previous === undefined) return []
    const { at, record, digest } = current
    const started = record.moves.filter((move) => !findMove(previous.record, move))
    const hasGrown = countOwners(record) > countOwners(previous.record)
    const relief = hasGrown ? [createStep('load', [at])] : []
    if (started.length === 0) return relief
    const verified = verifications.filter((each) => each.digest === digest).map((each) => each.at)
    return [
      ...findAgreement(previous, evidence),
      ...(verified.length > 0 ? [createStep('plan', verified)] : []),
      createStep('ratification', [at]),
      ...started.flatMap((move) => {
        const end = records
          .slice(index)
          .find((later) => findMove(later.record, move)?.stage !== 'prepare')
        return end === undefined ? [] : createStep('streaming', [at, end.at])
      }),
      ...relief,
    ]
  })
}

/** Lasts from the last news that reached a voter until the first proposal of the next record. */
function findAgreement(
  { at, record }: TimedRecord,
  { proposals, laggardEpochs, receipts }: StepEvidence,
): StepSpan[] {
  const proposal = proposals.find(({ epoch }) => epoch === record.epoch + 1)
  if (proposal === undefined || laggardEpochs.has(record.epoch)) return []
  const news = getRingVoters(record)
    .flatMap(({ name }) => receipts.flatMap((times) => times.get(name) ?? []))
    .filter((time) => time <= proposal.at)
  const since = news.reduce((latest, time) => Math.max(latest, time), at)
  return [createStep('views', [since, proposal.at])]
}

function createStep(step: RebalanceStep, times: readonly Millis[]): StepSpan {
  return { step, from: Math.min(...times), to: Math.max(...times) }
}

function findMove({ moves }: RingRecord, { id }: Move): Move | undefined {
  return moves.find((move) => move.id === id)
}

function countOwners({ members }: RingRecord): number {
  return members.filter(({ state }) => state !== 'joining').length
}
