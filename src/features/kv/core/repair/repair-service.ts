/** The RPC service that handles requests from repair rounds led by other nodes. */
import type { Service } from '../../../../base/rpc.ts'
import type { TombstoneCounts } from './tombstone-counts.ts'
import type { RepairRoundRequest, RepairResponse } from './repair-messages.ts'
import { decodeRepairRequest, encodeRepairResponse } from './repair-messages.ts'

export const REPAIR_METHOD = 'repair/ask'

/** This node's role as a replica in repair rounds. */
export interface RepairResponder {
  /** Counts the tombstones that are kept until repair shows all replicas to be identical. */
  readonly tombstones: Pick<TombstoneCounts, 'getTotal'>
  /** Returns undefined if this node is not taking part in the request's round. */
  handleRequest(request: RepairRoundRequest): Promise<RepairResponse | undefined>
}

export class RepairService implements Pick<Service, 'answer'> {
  private readonly responder: RepairResponder

  constructor(responder: RepairResponder) {
    this.responder = responder
  }

  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    const request = method === REPAIR_METHOD ? decodeRepairRequest(body) : undefined
    if (request === undefined) throw new Error(`malformed ${method} request`)
    const response = await this.responder.handleRequest(request)
    const bytes = response && encodeRepairResponse(response)
    if (bytes === undefined) throw new Error('this node is not participating in the repair round')
    return bytes
  }
}
