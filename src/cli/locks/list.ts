/** Implements `murmur locks` and `murmur explain lock`, which show holders and waiters. */
import * as v from 'valibot'
import { parsedJson } from '../../base/json.js'
import { allShown } from '../../base/shown.js'
import { ClientError } from '../../client/client-error.js'
import { linesOf } from '../../client/open-text.js'
import { questionFor } from '../../client/question.js'
import { ask, asked, failureOf, reach, shortUrl } from '../client/api.js'
import { lockAnswers, type HeldLockAnswer, type LockPage } from '../../client/lock-answers.js'
import { coloursFor, type CommandContext } from '../command-context.js'
import { CommandFailure } from '../failure.js'
import { changeLines, lockLines, lockStoryLines } from '../layout/locks.js'
import { targetOf } from '../local/target.js'
import { lockName } from './lock.js'

export interface ListOptions {
  readonly api?: string
  readonly holder?: string
  readonly prefix?: string
  readonly watch?: true
  readonly json?: true
}

/** Prints the locks that are held, or with --watch also follows them. */
export async function locks(options: ListOptions, context: CommandContext): Promise<void> {
  if (options.watch === true) return watchLocks(options, context)
  const url = targetOf(options.api, context)
  const { holder, prefix } = options
  const found: HeldLockAnswer[] = []
  let after: string | undefined
  do {
    const page: LockPage = await ask(url, 'GET /v1/locks', { holder, prefix, after })
    found.push(...page.locks)
    after = page.next ?? undefined
  } while (after !== undefined)
  const text = options.json
    ? JSON.stringify({ locks: found, next: null }, null, 2)
    : lockLines(allShown(found), context.wall()).join('\n')
  context.out.write(`${text}\n`)
}

/** Prints a lock's holder and waiters, and its state at each lock voter. */
export async function explainLock(
  name: string,
  options: ListOptions,
  context: CommandContext,
): Promise<void> {
  const url = targetOf(options.api, context)
  const { body, answer } = await asked(url, 'GET /v1/locks/:name', { name: lockName(name) })
  const story = allShown(answer)
  const text = options.json
    ? JSON.stringify(body, null, 2)
    : lockStoryLines(story, context.wall(), coloursFor(context)).join('\n')
  context.out.write(`${text}\n`)
}

/**
 * The agent is considered gone after this long without a line. It sends one every 15 s, so two may
 * be late.
 */
const SILENCE_MS = 40_000

/** Prints the locks that are held, then each change, until Ctrl-C. */
async function watchLocks(options: ListOptions, context: CommandContext): Promise<void> {
  const { holder, prefix } = options
  const url = targetOf(options.api, context)
  const { path } = questionFor('GET /v1/locks', { watch: true, holder, prefix })
  const stop = new AbortController()
  const forget = context.onStop(() => stop.abort())
  try {
    const response = await reach(url, path, { signal: stop.signal })
    for await (const line of linesOf(response, SILENCE_MS)) tell(line, options, context)
  } catch (thrown) {
    if (!stop.signal.aborted) throw thrown instanceof ClientError ? failureOf(url, thrown) : thrown
  } finally {
    forget()
  }
  if (!stop.signal.aborted)
    throw new CommandFailure(`${shortUrl(url)} closed the stream of lock changes.`)
}

function tell(line: string, { json }: ListOptions, context: CommandContext): void {
  const { success, output } = v.safeParse(lockAnswers.change, parsedJson(line))
  if (!success) return
  const lines = changeLines(allShown(output), context.wall(), coloursFor(context))
  for (const each of json ? [line] : lines) context.out.write(`${each}\n`)
}
