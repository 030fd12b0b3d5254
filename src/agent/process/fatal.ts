/** Builds the operator errors for the few conditions under which an agent must stop. */
import { command, msg } from '../../base/text/message.ts'
import type { NodeEvent } from '../../node/node.ts'
import type { Identity } from '../../gossip/identity.ts'
import { adviseFreshStart, type PreviousMembership } from '../configuration/rejoin-advice.ts'
import type { Configuration } from '../configuration/configuration.ts'
import type { WriteFailure } from '../disk/disk-fault.ts'
import { OperatorError } from '../failure.ts'

export function createFatalError(
  event: Extract<NodeEvent, { kind: 'identity.conflict' | 'self.banned' }>,
  configuration: Configuration,
  previous: PreviousMembership,
): OperatorError {
  switch (event.kind) {
    case 'identity.conflict':
      return new OperatorError(
        'identity.conflict',
        'Another agent has the same host ID as this one, so one data directory ' +
          `is a copy of the other. That agent has been running at ${event.address} ` +
          `since ${formatTime(event.generation * 1000)}. This agent's directory, ` +
          `${configuration.dataDir}, was in use until now.`,
        DUPLICATE_IDENTITY_ADVICE,
      )
    case 'self.banned':
      return new OperatorError(
        'self.banned',
        `This node was ${event.as} and cannot rejoin with the same host ID.`,
        adviseFreshStart(
          configuration,
          previous.peerAddresses && { peerAddresses: previous.peerAddresses },
        ),
      )
  }
}

/** The error of a node that has met a ring that was recovered without it. */
export function createFencedError(
  configuration: Configuration,
  previous: PreviousMembership,
): OperatorError {
  const { steps } = createFatalError(
    { kind: 'self.banned', as: 'removed' },
    configuration,
    previous,
  )
  return new OperatorError(
    'self.banned',
    'This node was removed by a recovery, and cannot join the recovered ring with the same host ID.',
    [
      {
        do: 'run',
        argv: ['murmur', 'cluster', 'recover', '--data-dir', configuration.dataDir, '--unfence'],
        why: 'if the recovery was a mistake, such as a rehearsal on a copied disk',
      },
      ...steps.map((step, i) => (i === 0 ? { ...step, why: 'otherwise' } : step)),
    ],
  )
}

/** @param lastRunAt when the node of this data directory last ran, in epoch milliseconds */
export function createIdentityInUseError(
  dataDir: string,
  lastRunAt: number,
  other: Identity,
): OperatorError {
  return new OperatorError(
    'identity.in-use',
    'Another agent has the same host ID as this one, so one data directory ' +
      `is a copy of the other. That agent has been running at ${other.address} ` +
      `since ${formatTime(other.generation * 1000)}. This agent's directory, ` +
      `${dataDir}, was last written at ${formatTime(lastRunAt)}.`,
    DUPLICATE_IDENTITY_ADVICE,
  )
}

/** The agent that exits may be the one with the newest rows. */
const DUPLICATE_IDENTITY_ADVICE = msg`Keep the agent whose directory was written most recently, and disable the other one's
    service. Do not delete either directory until ${command('doctor')} reports no problems.`

/** @param time epoch milliseconds, which may come from a peer and be out of range */
function formatTime(time: number): string {
  const date = new Date(time)
  return Number.isNaN(date.getTime()) ? 'an unknown time' : date.toISOString().replace(/\.\d+/, '')
}

export function createWriteFailureError(
  dataDir: string,
  key: string,
  { cause, error, remedy }: WriteFailure,
): OperatorError {
  return new OperatorError(
    'data.unwritable',
    `Writing ${key} to the data directory ${dataDir} failed (${error}).`,
    `${remedy}, then restart the agent.`,
    cause,
  )
}
