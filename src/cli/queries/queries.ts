/** Implements the commands that query one agent and print its response as text or raw JSON. */
import { allShown } from '../../base/shown.js'
import type { QueryOptions } from '../asking.js'
import { ask, asked, shortUrl } from '../client/api.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { followUntilStopped, MISSED } from '../client/follow.js'
import { renderEventAdvice } from '../client/typed-here.js'
import { eventLine } from '../layout/event.js'
import { readEvent } from '../layout/event-words.js'
import { failureDetectorLines, gossipInfoLines } from '../layout/gossip.js'
import { infoLines } from '../layout/info.js'
import { repairLines } from '../layout/repair.js'
import { drawnRing, endpointsLines, endpointsNote, rangesLines, ringLines } from '../layout/ring.js'
import { statusFor } from '../layout/fitted-status.js'
import { storyLines } from '../layout/story.js'
import { coloursFor, type CommandContext } from '../command-context.js'
import { printAnswer } from './print-answer.js'
import { chosenBy, type Selection } from './selection.js'
import { namedApi, runningTarget, targetOf } from '../local/target.js'

interface CopiesOptions extends QueryOptions {
  /** The replication factor to assume, such as `dc1=3`. */
  readonly replication?: string
}

type EventOptions = QueryOptions & { since?: string; all?: true }
type StatusOptions = CopiesOptions & Selection & { resolveIp?: true; watch?: true; versions?: true }
type RingOptions = CopiesOptions & { resolveIp?: true; draw?: true }
type EndpointOptions = CopiesOptions & { hex?: true }

export async function status(
  keyspace: string | undefined,
  options: StatusOptions,
  context: CommandContext,
): Promise<void> {
  if (options.watch && keyspace !== undefined)
    throw wrongUse('--watch cannot be combined with KEYSPACE.')
  const { api, replication } = options
  const names = options.resolveIp === true
  // Text output filters a response with invisible characters escaped, so the filter is escaped the
  // same way.
  const only = chosenBy(options.json ? options : allShown(options))
  const tags = options.tag !== undefined
  const versions = options.versions === true
  if (options.watch && !options.json && context.out.terminal) {
    const { watchStatus } = await import('./status-watch.js')
    return watchStatus(
      choosing(options, context),
      { names, api, selection: { only, tags, versions } },
      context,
    )
  }
  const url = targetOf(api, context)
  const { body, answer } = await asked(url, 'GET /v1/status', { keyspace, replication })
  if (options.json) {
    const chosen = only === undefined ? body : { ...answer, nodes: answer.nodes.filter(only) }
    print(JSON.stringify(chosen, null, 2), context)
    return
  }
  const effective = keyspace !== undefined
  const look = { names, only, tags, versions, api, effective, colours: coloursFor(context) }
  context.out.write(`${statusFor(context.out, allShown(answer), look).join('\n')}\n`)
}

export async function ring(
  keyspace: string | undefined,
  options: RingOptions,
  context: CommandContext,
): Promise<void> {
  const given = { keyspace, replication: options.replication }
  await printAnswer('GET /v1/ring', given, options, context, (found, _, { columns }) =>
    options.draw
      ? drawnRing(found, context.out.columns)
      : ringLines(found, options.resolveIp === true, columns),
  )
}

export async function endpoints(
  [keyspace = '', key = '']: readonly string[],
  options: EndpointOptions,
  context: CommandContext,
): Promise<void> {
  const { replication } = options
  const given = { keyspace, replication, ...(options.hex ? { hex: key } : { key }) }
  await printAnswer('GET /v1/endpoints', given, options, context, (found) => {
    if (context.err.terminal) context.err.write(`${endpointsNote(found)}\n`)
    return endpointsLines(found)
  })
}

export async function describering(
  keyspace: string,
  options: CopiesOptions & { resolveIp?: true },
  context: CommandContext,
): Promise<void> {
  const given = { keyspace, replication: options.replication }
  await printAnswer('GET /v1/ranges', given, options, context, (found) =>
    rangesLines(found, options.resolveIp === true),
  )
}

export async function top(options: QueryOptions, context: CommandContext): Promise<void> {
  const { showTop } = await import('./top.js')
  await showTop(choosing(options, context), options, context)
}

/**
 * Returns a function that picks the agent for each request of a long-running command. In a local
 * cluster it picks any running agent, because the first one may be killed.
 */
function choosing(options: QueryOptions, context: CommandContext): () => string {
  const given = namedApi(options.api, context.env)
  const fixed = targetOf(options.api, context)
  return () => (given === '' ? (runningTarget(context) ?? fixed) : fixed)
}

export async function explainNode(
  node: string,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  await printAnswer('GET /v1/explain/:node', { node }, options, context, (story, url, format) =>
    storyLines(story, shortUrl(url), context.wall(), coloursFor(context), format),
  )
}

/**
 * Implements `murmur explain database` without a name. Explains a node called "database" if there
 * is one, otherwise lists the primary of each database.
 */
export async function explainDatabases(
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  try {
    await explainNode('database', options, context)
    return
  } catch (thrown) {
    if (!(thrown instanceof CommandFailure) || thrown.code !== 'node.unknown') throw thrown
  }
  const { databaseLines } = await import('../layout/database.js')
  await printAnswer('GET /v1/databases', {}, options, context, ({ databases }) =>
    databases.length === 0
      ? ['No Patroni database is registered. See docs/postgresql.md.']
      : databases.flatMap((story) =>
          databaseLines(story, context.wall(), coloursFor(context)).slice(0, 1),
        ),
  )
}

export async function explainDatabase(
  name: string,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const { databaseLines } = await import('../layout/database.js')
  await printAnswer('GET /v1/databases/:name', { name }, options, context, (story) =>
    databaseLines(story, context.wall(), coloursFor(context)),
  )
}

export async function info(
  options: QueryOptions & { tokens?: true },
  context: CommandContext,
): Promise<void> {
  const found = options.tokens
    ? await ask(targetOf(options.api, context), 'GET /v1/ring', {})
    : undefined
  await printAnswer('GET /v1/info', {}, options, context, (answer) =>
    infoLines(answer, found?.nodes.find(({ hostId }) => hostId === answer.hostId)?.tokens),
  )
}

export async function repair(options: QueryOptions, context: CommandContext): Promise<void> {
  const now = context.wall()
  await printAnswer('GET /v1/repair', {}, options, context, (found) => repairLines(found, now))
}

export async function gossipinfo(options: QueryOptions, context: CommandContext): Promise<void> {
  await printAnswer('GET /v1/gossip', {}, options, context, gossipInfoLines)
}

export async function failuredetector(
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  await printAnswer('GET /v1/gossip', {}, options, context, failureDetectorLines)
}

/** Prints events as they arrive, until Ctrl-C. */
export async function events(options: EventOptions, context: CommandContext): Promise<void> {
  const url = targetOf(options.api, context)
  const what = { url, path: '/v1/events', last: options.since }
  for await (const { data } of followUntilStopped(context, what)) {
    const event = readEvent(data)
    if (options.json) print(data, context)
    else if (event === undefined) context.err.write(MISSED)
    else if (event.level !== 'debug' || options.all === true)
      print(eventLine(renderEventAdvice(event, options.api), coloursFor(context)), context)
  }
}

function print(text: string, { out }: CommandContext): void {
  out.write(`${text}\n`)
}
