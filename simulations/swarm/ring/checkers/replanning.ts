/**
 * Checks invariant I9: the same inputs produce the same plan on every node. Each proposal is
 * replanned from cloned inputs in reverse order. Simulated nodes cannot detect a difference
 * themselves, because they share a plan cache.
 */
import { computePlan, type PlannerInputs } from '../../../../src/cluster/plan/plan.ts'
import type { RingMessage } from '../../../../src/cluster/changes/wire/message.ts'
import { digestHex } from '../../../../src/cluster/record/digest.ts'
import { encodeRecord, type EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'

export class PlanDeterminismCheck {
  /** A proposal is sent to several voters in a row, and needs only one check. */
  private lastBallot = ''

  /**
   * Checks a Paxos message.
   * @param parent the agreed record that the proposal extends
   * @returns a description of the violation, if any
   */
  findViolation({ head, body }: RingMessage, parent: EncodedRecord): string | undefined {
    // An accept without inputs re-proposes a value that was validated when it was first sent with
    // its inputs.
    if (body.kind !== 'accept' || body.inputs === null) return undefined
    const name = `${head.epoch} ${body.ballot.round} ${body.ballot.proposer}`
    if (name === this.lastBallot) return undefined
    this.lastBallot = name
    const replanned = computeReplannedDigest(parent, body.inputs)
    return replanned === digestHex(body.value)
      ? undefined
      : `another plan follows from the inputs of a proposal of epoch ${head.epoch + 1}`
  }
}

function computeReplannedDigest(parent: EncodedRecord, inputs: PlannerInputs): string | undefined {
  const { requests, applied, streamed } = structuredClone(inputs)
  const reversed = {
    requests: requests.toReversed(),
    applied: applied.toReversed(),
    streamed: streamed.toReversed(),
  }
  const replanned = computePlan(structuredClone(parent), reversed)
  return replanned.kind === 'next' ? encodeRecord(replanned.record)?.digest : undefined
}
