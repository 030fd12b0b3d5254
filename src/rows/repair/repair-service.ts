/** The service that takes the questions of rounds of repair which other nodes lead. */
import type { Service } from '../../base/rpc.js'
import type { MarkCounts } from './mark-counts.js'
import type { Question, RepairAnswer } from './question.js'
import { readQuestion, repairAnswerBytes } from './question.js'

export const REPAIR = 'repair/ask'

/** This node as a replica in rounds. */
export interface Answering {
  /** Tombstones that are kept until all replicas are proved equal. */
  readonly marks: Pick<MarkCounts, 'of'>
  /** The answer to a question of a round; undefined where this node takes no part in it. */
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
