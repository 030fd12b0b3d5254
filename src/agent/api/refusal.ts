/**
 * Every error of the API: `{ error: { code, message, next } }`, the code stable, `next` what to do
 * about it. An error may quote what it refuses, but does not send a megabyte of it back.
 */
import { manualStep, sayAll, toldStep, type AdvisedStep } from '../../base/advice.js'
import { command, msg, StructuredMessage, type MessageText } from '../../base/message.js'
import { HttpAnswer } from './answer.js'

/**
 * Most characters of a sentence, and of one quote or unquoted word in it: a batch has an error for each of its rows.
 */
const SENTENCE = 2000
const PART = 100

export interface ErrorBody {
  readonly error: {
    readonly code: string
    readonly message: string
    readonly next: string
    /** The same as values, where it has some. */
    readonly steps?: readonly AdvisedStep[]
    /** Of a write that may have been done: a client that repeats it gives this stamp. */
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
    // The step gives the CLI the commands as values.
    const steps = text === next.text ? { steps: [toldStep(manualStep(next))] } : {}
    return { error: { ...said, next: text, ...steps } }
  }
  return { error: { ...said, next: sayAll(next), steps: next.map(toldStep) } }
}

function brief(sentence: string): string {
  return cut(sentence, SENTENCE).replace(/"(?:[^"\\]|\\.)*"|\S+/g, (part) => cut(part, PART))
}

/** The beginning and the end tell most of what it is. */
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
 * @param lack what cannot be for that reason
 * @param next what to do, if it is not to found a ring
 */
export function ringless(
  lack: string,
  next: MessageText | readonly AdvisedStep[] = FOUND,
): HttpAnswer {
  const message = `This agent has not joined a ring yet, so ${lack}.`
  return refuse(409, 'ring.none', message, next)
}

/** People also type a change while the ring is still being founded, and then only have to wait. */
const FOUND = msg`To create a ring, run ${command('cluster bootstrap')}. Add --wait to block until the ring
    exists.`
