/**
 * The API's error format: `{ error: { code, message, next } }`, with a stable code and a suggested
 * next step. Messages may quote the rejected input, so they are truncated.
 */
import { manualStep, sayAll, toldStep, type AdvisedStep } from '../../base/advice.js'
import { command, msg, StructuredMessage, type MessageText } from '../../base/message.js'
import { HttpAnswer } from './answer.js'

/**
 * Length limits for a message and for each word or quoted string in it. They matter because a batch
 * can return one error per row.
 */
const SENTENCE = 2000
const PART = 100

export interface ErrorBody {
  readonly error: {
    readonly code: string
    readonly message: string
    readonly next: string
    /** `next` in structured form, if available. */
    readonly steps?: readonly AdvisedStep[]
    /** The timestamp of a write that may have been applied. The client passes it when retrying. */
    readonly stamp?: string
  }
}

export function errorBody(
  code: string,
  message: MessageText,
  next: MessageText | readonly AdvisedStep[],
): ErrorBody {
  const said = { code, message: brief(String(message)) }
  if (typeof next === 'string') return { error: { ...said, next: brief(next) } }
  if (next instanceof StructuredMessage) {
    const text = brief(next.text)
    // The step carries the commands in structured form, for the CLI.
    const steps = text === next.text ? { steps: [toldStep(manualStep(next))] } : {}
    return { error: { ...said, next: text, ...steps } }
  }
  return { error: { ...said, next: sayAll(next), steps: next.map(toldStep) } }
}

function brief(sentence: string): string {
  return cut(sentence, SENTENCE).replace(/"(?:[^"\\]|\\.)*"|\S+/g, (part) => cut(part, PART))
}

/** Keeps the start and the end, which usually identify the text best. */
function cut(text: string, most: number): string {
  if (text.length <= most) return text
  const half = most / 2
  return `${text.slice(0, half)} … ${text.slice(-half)}`
}

export function refuse(
  status: number,
  code: string,
  message: MessageText,
  next: MessageText | readonly AdvisedStep[],
): HttpAnswer {
  return new HttpAnswer(status, errorBody(code, message, next))
}

/**
 * @param lack what is impossible without a ring, to complete the message
 * @param next the next step; by default, to bootstrap a ring
 */
export function ringless(
  lack: string,
  next: MessageText | readonly AdvisedStep[] = FOUND,
): HttpAnswer {
  const message = `This agent has not joined a ring yet, so ${lack}.`
  return refuse(409, 'ring.none', message, next)
}

/** Mentions --wait because operators also submit changes while the ring is still bootstrapping. */
const FOUND = msg`To create a ring, run ${command('cluster bootstrap')}. Add --wait to block until the ring
    exists.`
