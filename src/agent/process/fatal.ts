/**
 * The few events after which an agent must not go on, each as the error that its operator reads.
 */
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
        `Another agent, at ${event.address} since ${timeOf(event.generation * 1000)}, uses the identity of this one: ` +
          `one of the two data directories is a copy. This one, ${configuration.dataDir}, was written until now.`,
        COMPARE,
      )
    case 'self.banned':
      return new OperatorError(
        'self.banned',
        `This node was ${event.as}, and can never be a member of this cluster again.`,
        startAnew(configuration, former.others && { others: former.others }),
      )
  }
}

/** @param seen when the node of this data directory last ran, in epoch milliseconds */
export function inUse(dataDir: string, seen: number, there: Identity): OperatorError {
  return new OperatorError(
    'identity.in-use',
    `The node of the data directory ${dataDir} runs at ${there.address} since ${timeOf(there.generation * 1000)}: ` +
      `one of the two directories is a copy. This one was last written at ${timeOf(seen)}.`,
    COMPARE,
  )
}

/** The agent that ends may have the directory with the newest rows. */
const COMPARE =
  'Let one of the two agents run, the one whose directory was written last, and disable the service of the other. ' +
  'Delete neither directory before `murmur doctor` finds nothing.'

/** @param time epoch milliseconds, perhaps of somebody who tells nonsense */
function timeOf(time: number): string {
  const date = new Date(time)
  return Number.isNaN(date.getTime()) ? 'a time unknown' : date.toISOString().replace(/\.\d+/, '')
}

export function storeFailure(dataDir: string, key: string, cause: unknown): OperatorError {
  return new OperatorError(
    'data.unwritable',
    `Writing ${key} to the data directory ${dataDir} failed (${describeDiskError(cause, dataDir)}).`,
    `${describeDiskRemedy(cause, dataDir)}, then restart the agent.`,
    cause,
  )
}
