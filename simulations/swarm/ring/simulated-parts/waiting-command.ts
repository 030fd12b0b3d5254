/**
 * `murmur decommission --wait` at one host: the command's tracker, fed with what the agent's API
 * would send. It polls only when the agent's record changes, so it adds no timer to a run.
 */
import * as v from 'valibot'
import { createMovesReport } from '../../../../src/agent/api/responses/moves-report.ts'
import { toRecordJson } from '../../../../src/agent/api/record-stream.ts'
import { changeSchemas } from '../../../../src/client/api/change-schemas.ts'
import { ChangeTracker } from '../../../../src/client/change-tracker.ts'
import type { Decommission } from '../../../../src/cluster/change-request.ts'
import { findChangeState } from '../../../../src/reports/change-state.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { VirtualAgent } from './virtual-agent.ts'

export class WaitingCommand {
  readonly host: VirtualHost
  /** The ID of the request. */
  readonly id: string
  private readonly tracker: ChangeTracker

  constructor(host: VirtualHost, id: string, { hostId }: Decommission) {
    this.host = host
    this.id = id
    const epoch = host.node?.record?.record.epoch ?? null
    this.tracker = new ChangeTracker({ epoch, moves: [], intents: [] })
    this.tracker.add({ kind: 'leave', node: hostId }, [id])
    this.poll()
  }

  poll(): 'waiting' | 'succeeded' | 'failed' {
    const { tracker } = this
    const { agent } = this.host
    if (!(agent instanceof VirtualAgent)) return 'waiting'
    const ring = agent.node.lazyRingView()
    for (const encoded of ring.history)
      if (encoded.record.epoch === tracker.lastSeenEpoch + 1)
        tracker.handleRecord(v.parse(changeSchemas.record, toRecordJson(encoded)))
    tracker.handlePoll(v.parse(changeSchemas.moves, createMovesReport(agent.sources)))
    if (tracker.failure !== undefined) return 'failed'
    if (tracker.success === undefined) return 'waiting'
    // The command asks the agent about the requests that had no effect.
    const isFulfilled = (id: string): boolean => findChangeState(id, ring)?.state === 'done'
    return tracker.voidIds.every(isFulfilled) ? 'succeeded' : 'failed'
  }
}
