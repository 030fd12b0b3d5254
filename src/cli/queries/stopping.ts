/**
 * Implements `murmur leave` and `murmur drain`, which stop a node immediately or only once that is
 * safe.
 */
import { command, msg } from '../../base/message.js'
import { allShown } from '../../base/shown.js'
import type { StoppingAnswer } from '../../client/answers.js'
import { ask, asked, isUnanswered, shortUrl, SILENT_LOOKS } from '../client/api.js'
import { pause } from '../../client/when-aborted.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { targetOf } from '../local/target.js'
import { urlOfNode } from './url-of-node.js'
import type { QueryOptions } from '../asking.js'

const PAUSE_MS = 500

type StopOptions = QueryOptions & { ifSafe?: true; wait?: number }

/** @param node the node to stop; defaults to the contacted agent */
export async function stopNode(
  how: 'leave' | 'drain',
  node: string | undefined,
  options: StopOptions,
  context: CommandContext,
): Promise<void> {
  const { ifSafe = false, wait = 0, json } = options
  if (options.wait !== undefined && !ifSafe)
    throw wrongUse('--wait requires --if-safe. Without it the node stops immediately.')
  const url = await urlOf(node, ifSafe ? [how, '--if-safe'] : [how], options, context)
  // An old agent would ignore the `safe` parameter and stop anyway. It lacks the route for this
  // check, so the command fails first.
  if (ifSafe) checkSafe(await stoppingWithin(url, wait, context))
  const { body, answer } = await asked(url, `POST /v1/${how}`, ifSafe ? { safe: true } : {})
  const { reasons } = allShown(answer)
  const says = how === 'leave' ? 'leaving' : 'draining'
  const text = [
    `The agent at ${shortUrl(url)} is ${says} and will exit. The other nodes are notified.`,
    ...reasons.map(({ what }) => `Warning, until it returns: ${what}.`),
  ]
  context.out.write(`${json ? JSON.stringify(body, null, 2) : text.join('\n')}\n`)
}

/**
 * Implements `murmur drain --check`.
 * @throws {CommandFailure} with the reasons if the node is not safe to stop
 */
export async function sayWhetherSafe(
  node: string | undefined,
  options: StopOptions,
  context: CommandContext,
): Promise<void> {
  const url = await urlOf(node, ['drain', '--check'], options, context)
  const answer = await stoppingWithin(url, options.wait ?? 0, context)
  if (options.json) context.out.write(`${JSON.stringify(answer, null, 2)}\n`)
  checkSafe(answer)
  if (options.json) return
  const shown = allShown(answer)
  context.out.write(`${shown.node} is safe to stop.\n${endingText(shown.locks)}`)
}

/** Describes the locks that stopping the agent would release, even though stopping is safe. */
function endingText(locks: StoppingAnswer['locks']): string {
  if (locks === undefined || locks.count === 0) return ''
  const more = locks.count - locks.names.length
  const names = locks.names.join(', ') + (more > 0 ? ` and ${more} more` : '')
  return `Stopping it releases ${locks.count === 1 ? 'lock' : 'locks'} ${names} and ends the work under ${locks.count === 1 ? 'it' : 'them'}.\n`
}

/** @param args the command to suggest for the node's host, which must be as cautious as this call */
async function urlOf(
  node: string | undefined,
  args: readonly string[],
  { api, wait }: StopOptions,
  context: CommandContext,
): Promise<string> {
  const target = targetOf(api, context)
  if (node === undefined) return target
  return urlOfNode(target, node, wait === undefined ? args : [...args, '--wait', String(wait)])
}

/** @throws {CommandFailure} with the reasons if the node is not safe to stop */
function checkSafe(answer: StoppingAnswer): void {
  if (answer.safe) return
  throw new CommandFailure(
    msg`${allShown(answer).node} is not safe to stop: ${reasonsIn(answer)}. Run ${command('doctor')}
      for details.`,
  )
}

/**
 * Polls until the node is safe to stop or `seconds` have passed, and returns the last response.
 * Prints the reasons for waiting to stderr.
 *
 * @throws {CommandFailure} on Ctrl-C, even if the node has become safe to stop
 */
async function stoppingWithin(
  url: string,
  seconds: number,
  context: CommandContext,
): Promise<StoppingAnswer> {
  const stop = new AbortController()
  const wait = { isGivenUp: false }
  const forget = context.onStop(() => {
    wait.isGivenUp = true
    stop.abort()
  })
  const timer = setTimeout(() => stop.abort(), seconds * 1000)
  let said = ''
  let silent = 0
  try {
    for (;;) {
      const isLast = seconds === 0 || stop.signal.aborted
      const answer = await stopping(url).catch((thrown: unknown) => {
        if (isLast || said === '' || !isUnanswered(thrown) || ++silent === SILENT_LOOKS)
          throw thrown
      })
      if (answer === undefined) {
        await pause(PAUSE_MS, stop.signal)
        continue
      }
      silent = 0
      // Ctrl-C must not count as consent, since the caller would stop the node next.
      if (answer.safe && wait.isGivenUp)
        throw new CommandFailure('Interrupted. The node was not stopped.')
      if (answer.safe || isLast) return answer
      const why = reasonsIn(answer)
      if (why !== said) context.err.write(`Not safe yet: ${why}.\n`)
      said = why
      await pause(PAUSE_MS, stop.signal)
    }
  } finally {
    clearTimeout(timer)
    forget()
  }
}

function reasonsIn(answer: StoppingAnswer): string {
  return allShown(answer)
    .reasons.map(({ what }) => what)
    .join('; ')
}

async function stopping(url: string): Promise<StoppingAnswer> {
  try {
    return await ask(url, 'GET /v1/drain', {})
  } catch (thrown) {
    const isOld = thrown instanceof CommandFailure && thrown.code === 'route.unknown'
    throw isOld ? tooOldToSay(url) : thrown
  }
}

/** The error for an agent that predates the safety check, as is common during a rolling upgrade. */
function tooOldToSay(url: string): CommandFailure {
  return new CommandFailure(
    msg`The agent at ${shortUrl(url)} is too old to check whether it is safe to stop. Make sure that
      ${command('status')} shows every node up and ${command('moves')} shows no movement, then stop
      it without the check.`,
  )
}
