/**
 * Messages for operators about change requests that are pending, or that ended without a decision.
 */
import { MAX_RECORDED_DECISIONS } from '../../record/record.ts'

/**
 * The states of a pending request, each with the text shown until a voter has evaluated the
 * request. The API reports the state names, so they are frozen; `requests.ts` describes them.
 */
export const REQUEST_STATE_TEXTS = {
  asked: 'being written to disk on the requesting agent',
  stored: 'queued on the requesting agent: its pending changes exceed the gossip size limit',
  told: 'submitted, waiting for the ring voters',
  moves: 'range movement in progress',
  turned: 'being rolled back, so that a node can be removed',
} as const
export type RequestState = keyof typeof REQUEST_STATE_TEXTS

const ROLLED_BACK = 'was rolled back because it needed a node that is being removed'

/**
 * Each function receives the change as a noun phrase, and the name of the affected node, if any.
 */
export const REQUEST_END_TEXTS = {
  cancelled: (change) => `${change} was cancelled`,

  'cancel-too-late': (change) => `${change} was applied before its cancellation reached the voters`,
  superseded: (change) => `${change} was superseded by a later request`,
  'node-up': (change, node) => `${change} was withdrawn because ${node} is up`,
  'agent-restarted': (change) =>
    `${change} was withdrawn because this agent restarted. Submit it again if you still need it`,
  'agent-left': (change, node) =>
    `${change} was withdrawn because ${node}, which had accepted it, has left the ring. Submit it again to another agent`,
  expired: (change) =>
    `${change} expired while more than ${MAX_RECORDED_DECISIONS} other requests were decided. Submit it again if you still need it`,
  'outcome-unknown': (change) =>
    `the outcome of ${change} is unknown: it is older than the history of decided requests. Submit it again if it was not applied`,
  refused: (change) => `${change} was refused`,
  'not-completed': (change, node) => `${change} was rolled back, so ${node} stays in the ring`,
  'rolled-back': (change) => `${change} ${ROLLED_BACK}`,
  'rolled-back-resubmitted': (change) => `${change} ${ROLLED_BACK}; it has been resubmitted`,
  'rolled-back-node-up': (change, node) =>
    `${change} ${ROLLED_BACK}; it is not resubmitted because ${node} is up again`,
  'rolled-back-superseded': (change) =>
    `${change} ${ROLLED_BACK}; it is not resubmitted because a later request supersedes it`,
} satisfies Record<string, (change: string, node: string) => string>

/** Why a request ended without its effect. */
export type RequestEndCode = keyof typeof REQUEST_END_TEXTS
