/**
 * Implements `murmur services` and `murmur service`, which list and manage the service instances
 * registered with agents.
 */
import { command, msg, renderMessage } from '../../../base/text/message.ts'
import { setTimeout as sleep } from 'node:timers/promises'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { escapeDeep, escapeText } from '../../../base/text/escape-text.ts'
import type { ServiceEntry } from '../../../client/api/response-schemas.ts'
import { REJOIN_MS, SERVICE_DRAIN_DELAY_MS } from '../../../reports/service-instances.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import { callAgent, RESPONSE_TIMEOUT_MS, shortUrl } from '../../../cli/client/api.ts'
import { followUntilStopped, MISSED_EVENTS_WARNING } from '../../../cli/client/follow.ts'
import {
  createColours,
  type Colours,
  type CommandContext,
  printLine,
} from '../../../cli/command-context.ts'
import { CommandFailure, usageError } from '../../../cli/failure.ts'
import { formatEventLine } from '../../../cli/layout/event.ts'
import { parseDisplayEvent } from '../../../cli/layout/event-text.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import {
  getDefaultServiceId,
  parseServiceSetting,
} from '../../../agent/configuration/service-setting.ts'

const LIST_RETRY_MS = 1000

/**
 * Lists the service instances of all agents, optionally filtered by name. With `watch`, then prints
 * changes until Ctrl-C.
 */
export async function listServices(
  name: string | undefined,
  options: QueryOptions & { readonly tag?: string; readonly watch?: true },
  context: CommandContext,
): Promise<void> {
  if (options.watch && options.tag !== undefined)
    throw usageError('--watch cannot be combined with --tag.')
  const url = resolveTargetUrl(options.api, context)
  const isFiltered = name !== undefined || options.tag !== undefined
  const hint = isFiltered
    ? msg`No service matches. ${command('services')} lists all.`
    : msg`No services are registered. Add one with ${command('service add web:8080')}.`
  const emptyMessage = renderMessage(hint, context.out.style)
  const list = async (): Promise<void> => {
    const { services } = await callAgent(
      url,
      'GET /v1/services',
      { name, tag: options.tag },
      { timeoutMs: RESPONSE_TIMEOUT_MS + REJOIN_MS },
    )
    if (options.json !== true)
      printLine(
        context.out,
        formatServiceTable(services, emptyMessage, createColours(context)).join('\n'),
      )
    else if (options.watch !== true) printLine(context.out, JSON.stringify({ services }, null, 2))
  }
  if (options.watch !== true) return list()
  const path = '/v1/events?types=service.*'
  let hasOpened = false
  let retry: NodeJS.Timeout | undefined
  const tolerateUnsynchronized = (error: unknown): void => {
    if (!(error instanceof CommandFailure) || error.code !== 'agent.unsynchronized') throw error
    context.err.write('Waiting for the agent to synchronize with a peer.\n')
    // No event announces that. The stream reports an agent that has become unreachable.
    retry = setTimeout(() => void list().catch(() => retry?.refresh()), LIST_RETRY_MS)
  }
  const events = followUntilStopped(context, { url, path, includeEmptyEvents: true })
  try {
    for await (const { data } of events) {
      // List only once the stream is open, so that no change falls between the listing and the
      // stream.
      if (!hasOpened) await list().catch(tolerateUnsynchronized)
      hasOpened = true
      if (data === '') continue
      const event = parseDisplayEvent(data)
      if (event === undefined) context.err.write(MISSED_EVENTS_WARNING)
      else if (name === undefined || String(event['service']).toLowerCase() === name.toLowerCase())
        printLine(context.out, options.json ? data : formatEventLine(event, createColours(context)))
    }
  } finally {
    clearTimeout(retry)
    retry = undefined
  }
}

/** @param emptyMessage the message to print instead of an empty table */
function formatServiceTable(
  services: readonly ServiceEntry[],
  emptyMessage: string,
  colours: Colours,
): string[] {
  if (services.length === 0) return [emptyMessage]
  const sorted = [...escapeDeep(services)].sort(
    (a, b) =>
      compareNatural(a.name, b.name) ||
      compareNatural(a.node, b.node) ||
      compareNatural(a.id, b.id),
  )
  const rows = sorted.map(({ name, state, address, node, tags, words }) => {
    return [name, state, address, node, tags.join(' '), words]
  })
  const [header = '', ...lines] = formatTable([
    ['Service', 'State', 'Address', 'Node', 'Tags', 'Check output'],
    ...rows,
  ])
  return [
    colours.dim(header),
    ...lines.map((line, i) => (sorted[i]?.state === 'up' ? line : colours.bold(line))),
  ]
}

/** Registers a service instance with the contacted agent. */
export async function addService(
  args: readonly string[],
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const setting = parseServiceSetting(args.join(' '))
  if (typeof setting === 'string') throw usageError(`${setting}.`)
  const { command: script, ...body } = setting
  if (script !== undefined)
    throw usageError(
      'Script checks can be set only when the agent starts, with --service or in its configuration file.',
    )
  const url = resolveTargetUrl(options.api, context)
  const id = getDefaultServiceId(setting)
  await callAgent(url, 'PUT /v1/services/:id', { id, body })
  const text = `Registered ${id} with the agent at ${shortUrl(url)}.`
  context.out.write(`${options.json ? JSON.stringify({ id }) : text}\n`)
}

/** Drains, resumes or deregisters a service instance of the contacted agent. */
export async function applyServiceAction(
  action: 'drain' | 'resume' | 'remove',
  id: string,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const url = resolveTargetUrl(options.api, context)
  if (action === 'remove') await callAgent(url, 'DELETE /v1/services/:id', { id })
  else {
    const body = { state: action === 'drain' ? 'draining' : 'resumed' } as const
    await callAgent(url, 'PUT /v1/services/:id/health', { id, body })
  }
  if (action === 'drain') await sleep(SERVICE_DRAIN_DELAY_MS)
  const outcomes = {
    drain: 'is drained. It gets no new requests until it is resumed or restarted',
    resume: 'is back in service',
    remove: 'is deregistered',
  }
  const text = `${escapeText(id)} on the agent at ${shortUrl(url)} ${outcomes[action]}.`
  context.out.write(`${options.json ? JSON.stringify({ id }) : text}\n`)
}
