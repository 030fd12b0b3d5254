/**
 * Checks invariant I9, that the same inputs give the same plan on every node. It plans each proposal again, from copies
 * of its inputs and with these in another order. The nodes of a simulation cannot check that themselves, because they
 * share a cache of plans.
 */
import { computePlan, type PlannerInputs } from '../../src/cluster/plan/plan.js'
import type { RingMessage } from '../../src/cluster/changes/message.js'
import { digestHex } from '../../src/cluster/record/digest.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'

export class Replanning {
  /** The last proposal checked. Each goes to several voters one after the other, and needs only one check. */
  private last = ''

  /** Checks a message. @param parent the agreed record that it builds on @returns what is wrong with it */
  problemOf({ head, body }: RingMessage, parent: EncodedRecord): string | undefined {
    // An accept without inputs is that of Paxos itself: its record was judged when the inputs went round.
    if (body.kind !== 'accept' || body.inputs === null) return undefined
    const name = `${head.epoch} ${body.ballot.round} ${body.ballot.by}`
    if (name === this.last) return undefined
    this.last = name
    const made = madeAnew(parent, body.inputs)
    return made === digestHex(body.value)
      ? undefined
      : `another plan follows from the inputs of a proposal of epoch ${head.epoch + 1}`
  }
}

function madeAnew(parent: EncodedRecord, inputs: PlannerInputs): string | undefined {
  const { intents, applied, copied } = structuredClone(inputs)
  const turned = {
    intents: intents.toReversed(),
    applied: applied.toReversed(),
    copied: copied.toReversed(),
  }
  const made = computePlan(structuredClone(parent), turned)
  return made.kind === 'next' ? encodeRecord(made.record)?.digest : undefined
}
