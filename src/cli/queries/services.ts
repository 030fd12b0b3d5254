/**
 * Implements `murmur services` and `murmur service`, which list and manage the service instances
 * registered with agents.
 */
import { command, msg, renderMessage } from '../../base/message.js'
import { setTimeout as sleep } from 'node:timers/promises'
import { natural } from '../../base/natural.js'
import { allShown, shown } from '../../base/shown.js'
import type { ServiceLine } from '../../client/answers.js'
import { HEARD } from '../../cluster/reports/service-facts.js'
import type { QueryOptions } from '../asking.js'
import { ask, shortUrl } from '../client/api.js'
import { followUntilStopped, MISSED } from '../client/follow.js'
import { coloursFor, type Colours, type CommandContext } from '../command-context.js'
import { wrongUse } from '../failure.js'
import { eventLine } from '../layout/event.js'
import { readEvent } from '../layout/event-words.js'
import { trimmedLines } from '../layout/table.js'
import { targetOf } from '../local/target.js'
import { idOf, readService } from '../../agent/configuration/service-text.js'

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
    throw wrongUse('--watch cannot be combined with --tag.')
  const url = targetOf(options.api, context)
  const isPart = name !== undefined || options.tag !== undefined
  const hint = isPart
    ? msg`No service matches. ${command('services')} lists all.`
    : msg`No services are registered. Add one with ${command('service add web:8080')}.`
  const none = renderMessage(hint, context.out.style)
  const print = (text: string): void => {
    context.out.write(`${text}\n`)
  }
  const list = async (): Promise<void> => {
    const { services } = await ask(url, 'GET /v1/services', { name, tag: options.tag })
    if (options.json !== true) print(serviceLines(services, none, coloursFor(context)).join('\n'))
    else if (options.watch !== true) print(JSON.stringify({ services }, null, 2))
  }
  if (options.watch !== true) return list()
  const path = '/v1/events?types=service.*'
  let isListed = false
  for await (const { data } of followUntilStopped(context, { url, path, all: true })) {
    // List only once the stream is open, so that no change falls between the listing and the
    // stream.
    if (!isListed) await list()
    isListed = true
    if (data === '') continue
    const event = readEvent(data)
    if (event === undefined) context.err.write(MISSED)
    else if (name === undefined || String(event['service']).toLowerCase() === name.toLowerCase())
      print(options.json ? data : eventLine(event, coloursFor(context)))
  }
}

/** @param none the message to print instead of an empty table */
function serviceLines(services: readonly ServiceLine[], none: string, colours: Colours): string[] {
  if (services.length === 0) return [none]
  const sorted = [...allShown(services)].sort(
    (a, b) => natural(a.name, b.name) || natural(a.node, b.node) || natural(a.id, b.id),
  )
  const rows = sorted.map(({ name, state, address, node, tags, words }) => {
    return [name, state, address, node, tags.join(' '), words]
  })
  const [head = '', ...lines] = trimmedLines([
    ['Service', 'State', 'Address', 'Node', 'Tags', 'Check output'],
    ...rows,
  ])
  return [
    colours.dim(head),
    ...lines.map((line, i) => (sorted[i]?.state === 'up' ? line : colours.bold(line))),
  ]
}

/** Registers a service instance with the contacted agent. */
export async function addService(
  words: readonly string[],
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const read = readService(words.join(' '))
  if (typeof read === 'string') throw wrongUse(`${read}.`)
  const { command: script, ...body } = read
  if (script !== undefined)
    throw wrongUse(
      'Script checks can be set only when the agent starts, with --service or in its configuration file.',
    )
  const url = targetOf(options.api, context)
  const id = idOf(read)
  await ask(url, 'PUT /v1/services/:id', { id, body })
  const text = `Registered ${id} with the agent at ${shortUrl(url)}.`
  context.out.write(`${options.json ? JSON.stringify({ id }) : text}\n`)
}

/** Drains, resumes or deregisters a service instance of the contacted agent. */
export async function tellService(
  deed: 'drain' | 'resume' | 'remove',
  id: string,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const url = targetOf(options.api, context)
  if (deed === 'remove') await ask(url, 'DELETE /v1/services/:id', { id })
  else {
    const body = { state: deed === 'drain' ? 'draining' : 'resumed' } as const
    await ask(url, 'PUT /v1/services/:id/health', { id, body })
  }
  if (deed === 'drain') await sleep(HEARD)
  const said = {
    drain: 'is drained. It gets no new requests until it is resumed or restarted',
    resume: 'is back in service',
    remove: 'is deregistered',
  }
  const text = `${shown(id)} ${said[deed]}.`
  context.out.write(`${options.json ? JSON.stringify({ id }) : text}\n`)
}
