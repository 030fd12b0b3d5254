/** Builds the operator errors for the few conditions under which an agent must stop. */
import { command, msg } from '../../base/message.js'
import type { NodeEvent } from '../../cluster/node.js'
import type { Identity } from '../../gossip/identity.js'
import { startAnew, type Former } from '../configuration/come-back.js'
import type { Configuration } from '../configuration/configuration.js'
import { describeDiskError, describeDiskRemedy } from '../disk/disk-fault.js'
import { OperatorError } from '../failure.js'

export function fatal(
  event: Extract<NodeEvent, { kind: 'identity.conflict' | 'self.banned' }>,
  configuration: Configuration,
  former: Former,
): OperatorError {
  switch (event.kind) {
    case 'identity.conflict':
      return new OperatorError(
        'identity.conflict',
        'Another agent has the same host ID as this one, so one data directory ' +
          `is a copy of the other. That agent has been running at ${event.address} ` +
          `since ${timeOf(event.generation * 1000)}. This agent's directory, ` +
          `${configuration.dataDir}, was in use until now.`,
        COMPARE,
      )
    case 'self.banned':
      return new OperatorError(
        'self.banned',
        'This node ' + `was ${event.as} ` + 'and cannot rejoin with the same host ID.',
        startAnew(configuration, former.others && { others: former.others }),
      )
  }
}

/** @param seen when the node of this data directory last ran, in epoch milliseconds */
export function inUse(dataDir: string, seen: number, there: Identity): OperatorError {
  return new OperatorError(
    'identity.in-use',
    'Another agent has the same host ID as this one, so one data directory ' +
      `is a copy of the other. That agent has been running at ${there.address} ` +
      `since ${timeOf(there.generation * 1000)}. This agent's directory, ` +
      `${dataDir}, was last written at ${timeOf(seen)}.`,
    COMPARE,
  )
}

/** The agent that exits may be the one with the newest rows. */
const COMPARE = msg`Keep the agent whose directory was written most recently, and disable the other one's
    service. Do not delete either directory until ${command('doctor')} reports no problems.`

/** @param time epoch milliseconds, which may come from a peer and be out of range */
function timeOf(time: number): string {
  const date = new Date(time)
  return Number.isNaN(date.getTime()) ? 'an unknown time' : date.toISOString().replace(/\.\d+/, '')
}

export function storeFailure(dataDir: string, key: string, cause: unknown): OperatorError {
  return new OperatorError(
    'data.unwritable',
    `Writing ${key} to the data directory ${dataDir} failed (${describeDiskError(cause, dataDir)}).`,
    `${describeDiskRemedy(cause, dataDir)}, then restart the agent.`,
    cause,
  )
}
