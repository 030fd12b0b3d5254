/**
 * The API's error format: `{ error: { code, message, next } }`, with a stable code and a suggested
 * next step. Messages may quote the rejected input, so they are redacted and truncated.
 */
import { manualStep, formatSteps, toApiStep, type AdvisedStep } from '../../base/text/advice.ts'
import {
  command,
  msg,
  StructuredMessage,
  type MessageText,
  type MessagePart,
} from '../../base/text/message.ts'
import { redactSecrets } from '../../base/text/secrets.ts'
import { HttpResponse } from './http-response.ts'
import { toSentence } from '../../base/text/sentence.ts'
import {
  refuseWithoutRing,
  type OperatorRefusal,
  type RefusalCode,
} from '../../operations/decision.ts'

/**
 * Length limits for a message and for each word or quoted string in it. They matter because a batch
 * can return one error per row.
 */
const MAX_MESSAGE_CHARS = 2000
const MAX_WORD_CHARS = 100

export interface ErrorBody {
  readonly error: {
    readonly code: string
    readonly message: string
    /** `message` with its commands and settings as values, if it has any. */
    readonly messageParts?: readonly MessagePart[]
    readonly next: string
    /** `next` in structured form, if available. */
    readonly steps?: readonly AdvisedStep[]
    /** The timestamp of a write that may have been applied. The client passes it when retrying. */
    readonly stamp?: string
  }
}

export function createErrorBody(
  code: string,
  message: MessageText,
  next: MessageText | readonly AdvisedStep[],
): ErrorBody {
  const shown = truncateMessage(String(message))
  const { parts } = shown === String(message) ? manualStep(message) : {}
  const base = { code, message: shown, ...(parts && { messageParts: parts }) }
  if (typeof next === 'string') return { error: { ...base, next: truncateMessage(next) } }
  if (next instanceof StructuredMessage) {
    const text = truncateMessage(next.text)
    // The step carries the commands in structured form, for the CLI.
    const steps = text === next.text ? { steps: [toApiStep(manualStep(next))] } : {}
    return { error: { ...base, next: text, ...steps } }
  }
  return { error: { ...base, next: formatSteps(next), steps: next.map(toApiStep) } }
}

function truncateMessage(sentence: string): string {
  return truncateMiddle(redactSecrets(sentence), MAX_MESSAGE_CHARS).replace(
    /"(?:[^"\\]|\\.)*"|\S+/g,
    (part) => truncateMiddle(part, MAX_WORD_CHARS),
  )
}

/** Keeps the start and the end, which usually identify the text best. */
function truncateMiddle(text: string, maxChars: number): string {
  if (text.length <= maxChars) return text
  const half = maxChars / 2
  return `${text.slice(0, half)} … ${text.slice(-half)}`
}

export function errorResponse(
  status: number,
  code: string,
  message: MessageText,
  next: MessageText | readonly AdvisedStep[],
): HttpResponse {
  return new HttpResponse(status, createErrorBody(code, message, next))
}

/** The status of each refusal that is no conflict. */
const REFUSAL_STATUSES: Partial<Record<RefusalCode, number>> = {
  'change.malformed': 400,
  'datacenter.unknown': 404,
  'node.unknown': 404,
  'keyspace.late': 504,
}

export function refusalResponse(
  { code, why, steps }: OperatorRefusal,
  status = REFUSAL_STATUSES[code] ?? 409,
): HttpResponse {
  return errorResponse(status, code, toSentence(why), steps)
}

export function noRingResponse(
  consequence: string,
  next?: StructuredMessage | readonly AdvisedStep[],
): HttpResponse {
  return refusalResponse(refuseWithoutRing(consequence, next && [next].flat()))
}

/** @param subject what the agent would otherwise report as absent */
export function unsynchronizedResponse(subject: string): HttpResponse {
  const message = `This agent has not synchronized with a peer yet, so it does not know ${subject}.`
  const next = msg`Try again, or ask another agent. If it lasts, ${command('health')} shows why.`
  return errorResponse(503, 'agent.unsynchronized', message, next)
}
