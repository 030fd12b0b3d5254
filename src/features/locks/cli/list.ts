/** Implements `murmur locks` and `murmur explain lock`, which show holders and waiters. */
import * as v from 'valibot'
import { tryParseJson } from '../../../base/wire/json.ts'
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { ClientError } from '../../../client/client-error.ts'
import { streamLines } from '../../../client/response-stream.ts'
import { buildHttpRequest } from '../../../client/api/route-types.ts'
import { callAgent, toCommandFailure, sendAgentRequest, shortUrl } from '../../../cli/client/api.ts'
import { lockSchemas, type HeldLockEntry, type LockPage } from '../../../client/api/lock-schemas.ts'
import { createColours, type CommandContext, runAbortable } from '../../../cli/command-context.ts'
import { CommandFailure } from '../../../cli/failure.ts'
import { formatLockChange, formatLockTable, formatLockReport } from './locks-layout.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import { validateLockName } from './acquire-lock.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import { fetchAndPrint } from '../../../cli/queries/print-response.ts'

export interface LockListOptions extends QueryOptions {
  readonly holder?: string
  readonly prefix?: string
  readonly watch?: true
}

/** Prints the locks that are held, or with --watch also follows them. */
export async function listLocks(options: LockListOptions, context: CommandContext): Promise<void> {
  if (options.watch === true)
    return runAbortable(context, (stop) => watchLocks(options, context, stop))
  const url = resolveTargetUrl(options.api, context)
  const { holder, prefix } = options
  const found: HeldLockEntry[] = []
  let after: string | undefined
  do {
    const page: LockPage = await callAgent(url, 'GET /v1/locks', { holder, prefix, after })
    found.push(...page.locks)
    after = page.next ?? undefined
  } while (after !== undefined)
  const text = options.json
    ? JSON.stringify({ locks: found, next: null }, null, 2)
    : formatLockTable(escapeDeep(found), context.wallTime()).join('\n')
  context.out.write(`${text}\n`)
}

/** Prints a lock's holder and waiters, and its state at each lock voter. */
export async function explainLock(
  name: string,
  options: LockListOptions,
  context: CommandContext,
): Promise<void> {
  const input = { name: validateLockName(name) }
  await fetchAndPrint('GET /v1/locks/:name', input, options, context, (report) =>
    formatLockReport(report, context.wallTime(), createColours(context)),
  )
}

/**
 * The agent is considered gone after this long without a line. It sends one every 15 s, so two may
 * be late.
 */
const IDLE_TIMEOUT_MS = 40_000

/** Prints the locks that are held, then each change, until Ctrl-C. */
async function watchLocks(
  options: LockListOptions,
  context: CommandContext,
  stop: AbortSignal,
): Promise<void> {
  const { holder, prefix } = options
  const url = resolveTargetUrl(options.api, context)
  const { path } = buildHttpRequest('GET /v1/locks', { watch: true, holder, prefix })
  try {
    const response = await sendAgentRequest(url, path, { signal: stop })
    for await (const line of streamLines(response, IDLE_TIMEOUT_MS))
      printLockChange(line, options, context)
  } catch (error) {
    if (!stop.aborted) throw error instanceof ClientError ? toCommandFailure(url, error) : error
  }
  if (!stop.aborted) throw new CommandFailure(`${shortUrl(url)} closed the stream of lock changes.`)
}

function printLockChange(line: string, { json }: LockListOptions, context: CommandContext): void {
  const { success, output } = v.safeParse(lockSchemas.change, tryParseJson(line))
  if (!success) return
  const lines = formatLockChange(escapeDeep(output), context.wallTime(), createColours(context))
  for (const each of json ? [line] : lines) context.out.write(`${each}\n`)
}
