/** The RPC service that handles requests from repair rounds led by other nodes. */
import type { Service } from '../../base/rpc.js'
import type { MarkCounts } from './mark-counts.js'
import type { Question, RepairAnswer } from './question.js'
import { readQuestion, repairAnswerBytes } from './question.js'

export const REPAIR = 'repair/ask'

/** This node's role as a replica in repair rounds. */
export interface Answering {
  /** Counts the tombstones that are kept until repair shows all replicas to be identical. */
  readonly marks: Pick<MarkCounts, 'of'>
  /** Returns undefined if this node is not taking part in the request's round. */
  said(question: Question): Promise<RepairAnswer | undefined>
}

export class RepairService implements Pick<Service, 'answer'> {
  private readonly answers: Answering

  constructor(answers: Answering) {
    this.answers = answers
  }

  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    const question = method === REPAIR ? readQuestion(body) : undefined
    if (question === undefined) throw new Error(`malformed ${method} request`)
    const said = await this.answers.said(question)
    const bytes = said && repairAnswerBytes(said)
    if (bytes === undefined) throw new Error('this node is not participating in the repair round')
    return bytes
  }
}
