/**
 * Implements the ring change commands. Each sends a request to one agent and prints the response.
 */
import { doctorLines } from '../layout/doctor.js'
import { sentence } from '../../base/sentence.js'
import { allShown, shown } from '../../base/shown.js'
import { parsedJson } from '../../base/json.js'
import { nearest } from '../../base/nearest.js'
import type { QueryOptions } from '../asking.js'
import { ask, asked, checked, shortUrl } from '../client/api.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { followUntilStopped } from '../client/follow.js'
import { renderReceived } from '../client/typed-here.js'
import { getAdviceMessage } from '../../client/received-advice.js'
import { isOwn } from '../../cluster/cluster-settings.js'
import { configLines, describeLines, movesLines } from '../layout/changes.js'
import { outlookLines, watchLine } from '../layout/changes.js'
import { AskedChanges } from '../../client/asked-changes.js'
import { accepted, type ConfigAnswer } from '../../client/change-answers.js'
import { copiesIn, noCopies } from '../../client/copies.js'
import { itemOf, questionFor } from '../../client/question.js'
import type { ChangeBody } from '../../client/wishes.js'
import { settled, type SettledRing } from './ring-wait.js'
import { printLine, type CommandContext } from '../command-context.js'
import { targetOf } from '../local/target.js'
import { printAnswer } from '../queries/print-answer.js'
import { command, joinMessages, msg, renderMessage, type MessageText } from '../../base/message.js'

export interface ChangeOptions extends QueryOptions {
  /** Print what would happen, and change nothing. */
  readonly dryRun?: true
  /** Wait until the change is complete and the ring is stable. */
  readonly wait?: true
}

/** Bootstraps the ring from all agents that are up. */
export async function found(
  options: QueryOptions & Pick<ChangeOptions, 'wait'>,
  context: CommandContext,
): Promise<void> {
  const given = { body: { kind: 'found' } } as const
  if (options.wait !== true) {
    await printAnswer('POST /v1/changes', given, options, context, ({ next }) => [
      renderMessage(
        msg`Bootstrapping the ring with all agents that are up. Check ${command('describecluster')} in a few seconds.`,
        context.out.style,
      ),
      ...(typeof next === 'string' ? [renderReceived(next, context.out.style)] : []),
    ])
    return
  }
  const url = targetOf(options.api, context)
  const { next } = allShown(await ask(url, 'POST /v1/changes', given))
  if (typeof next === 'string') printLine(context.err, getAdviceMessage({ next }))
  print(doneText(await settled(url, undefined, context), options), context)
}

/** Removes a dead node that is not a ring member from gossip on all agents. */
export async function forget(
  node: string,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  await printAnswer(
    'POST /v1/changes',
    { body: { kind: 'forget', node } },
    options,
    context,
    () => [
      `${shown(node)} was removed from gossip on all agents. It reappears if it starts again.`,
    ],
  )
}

/** Requests a ring change or, with --dry-run, previews its effect. */
export async function changeRing(
  change: ChangeBody,
  options: ChangeOptions,
  context: CommandContext,
): Promise<void> {
  const url = targetOf(options.api, context)
  const dry = options.dryRun === true
  const waits = options.wait === true
  const changes = waits ? new AskedChanges(await ask(url, 'GET /v1/moves', {})) : undefined
  const wish = dry ? { ...change, dry } : change
  const { body, answer } = await asked(url, 'POST /v1/changes', { body: wish })
  const { next, steps, ids, waitsFor } = dry
    ? {}
    : allShown(checked(body, accepted, url, '/v1/changes'))
  const advice = getAdviceMessage({ next, steps })
  if (changes !== undefined) {
    changes.add(change, ids)
    // Advice for unblocking the change is printed before waiting, since it is useless afterwards.
    const first = waitsFor !== undefined && next !== undefined
    if (first) printLine(context.err, msg`The change is blocked: ${waitsFor}. ${advice}`)
    const done = doneText(await settled(url, changes, context), options)
    print(done, context)
    if (!options.json && !first && next !== undefined) print(advice, context)
    return
  }
  if (options.json) {
    print(JSON.stringify(body, null, 2), context)
    return
  }
  if (!dry) {
    const status = waitsFor === undefined ? 'Accepted' : `Accepted, but blocked: ${waitsFor}`
    const line = msg`${status}. Follow its progress with ${command('moves')}.`
    print(joinMessages([line, advice], '\n'), context)
    return
  }
  const seen = allShown(answer)
  if (seen.verdict === 'refused')
    throw new CommandFailure(
      joinMessages([`The change would be rejected: ${sentence(seen.why)}`, getAdviceMessage(seen)]),
    )
  const rendered = renderMessage(getAdviceMessage(seen), context.out.style)
  print(outlookLines({ ...seen, next: rendered || null }).join('\n'), context)
}

/** Formats the final output of `--wait`. */
function doneText({ epoch, why }: SettledRing, { json }: QueryOptions): string {
  if (json) return JSON.stringify({ epoch, why }, null, 2)
  return `Done at epoch ${epoch}: ${shown(why.join('; '))}.`
}

/** Makes the agent contact the given seeds. */
export async function join(
  seeds: readonly string[],
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  await printAnswer('POST /v1/join', { body: { seeds } }, options, context, (_, url) => [
    renderMessage(
      msg`The agent at ${shortUrl(url)} is contacting ${seeds.join(', ')}. Check the result with ${command('status')}.`,
      context.out.style,
    ),
  ])
}

/**
 * Reports whether obsolete replicas are still waiting to be deleted.
 *
 * @throws {CommandFailure} while the ring is not stable, because the replicas are then still needed
 */
export async function cleanup(options: QueryOptions, context: CommandContext): Promise<void> {
  const url = targetOf(options.api, context)
  const { moves, epoch, frozen, cleaned } = await ask(url, 'GET /v1/moves', {})
  const { agreed, unreachable } = await ask(url, 'GET /v1/cluster', {})
  if (options.json) {
    const said = { epoch, frozen, moves: moves.length, agreed, unreachable, cleaned }
    print(JSON.stringify(said), context)
    return
  }
  const [move] = moves
  const waits =
    move !== undefined
      ? `range movement ${move.id} (${shown(move.what)}) is in progress`
      : frozen
        ? 'the ring voters have no quorum'
        : !agreed
          ? 'not all nodes have the current epoch yet'
          : undefined
  if (waits !== undefined)
    throw new CommandFailure(msg`Cleanup is postponed because ${waits}. See ${command('moves')}.`)
  const away = shown(unreachable.join(', '))
  const kept =
    away === ''
      ? ''
      : `. Ranges that moved to unreachable nodes (${away}) are kept until those are up`
  const done =
    cleaned === epoch && epoch !== null
      ? `this node holds no data that it does not own at epoch ${epoch}`
      : 'data that a node no longer owns is deleted automatically after cleanupDelay'
  print(`Nothing to do: ${done}${kept}.`, context)
}

/** @param name the setting to print; all settings if undefined */
export async function config(
  name: string | undefined,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const answer = await ask(targetOf(options.api, context), 'GET /v1/config', {})
  const settings = answer.settings.filter((each) => name === undefined || each.name === name)
  if (settings.length === 0) throw unknownSetting(name ?? '', answer)
  const text = options.json
    ? JSON.stringify(name === undefined ? answer : settings[0], null, 2)
    : configLines(allShown({ ...answer, settings })).join('\n')
  context.out.write(`${text}\n`)
}

export async function keyspaces(options: QueryOptions, context: CommandContext): Promise<void> {
  const answer = await ask(targetOf(options.api, context), 'GET /v1/cluster', {})
  const lines = answer.keyspaces.map(({ name, replication }) => shown(`${name}  ${replication}`))
  if (options.json) print(JSON.stringify(answer.keyspaces, null, 2), context)
  else print(lines.length === 0 ? 'No keyspaces.' : lines.join('\n'), context)
}

/**
 * Prints every ring record from a given epoch on, in order, until Ctrl-C.
 *
 * @throws {CommandFailure} if the agent skipped epochs
 */
export async function watch(
  options: QueryOptions & { readonly from?: string },
  context: CommandContext,
): Promise<void> {
  const url = targetOf(options.api, context)
  const { path } = questionFor('GET /v1/watch', { from: options.from })
  for await (const { kind, data } of followUntilStopped(context, { url, path })) {
    if (kind === 'trimmed')
      throw new CommandFailure(
        `The agent at ${shortUrl(url)} fell behind and skipped epochs (${data}). ` +
          'Watch another agent with --api, and use --from to continue after the last epoch shown.',
      )
    const answer = checked(parsedJson(data), itemOf('GET /v1/watch'), url, path)
    print(options.json ? data : watchLine(allShown(answer)), context)
  }
}

export async function moves(options: QueryOptions, context: CommandContext): Promise<void> {
  await printAnswer('GET /v1/moves', {}, options, context, (answer, _, format) =>
    movesLines(answer, Date.now(), format),
  )
}

export async function describe(options: QueryOptions, context: CommandContext): Promise<void> {
  await printAnswer('GET /v1/cluster', {}, options, context, describeLines)
}

/**
 * Prints the doctor's findings.
 *
 * @throws {CommandFailure} without a message, if --exit-code is set and a finding is critical
 */
export async function doctor(
  options: QueryOptions & { readonly exitCode?: true },
  context: CommandContext,
): Promise<void> {
  const { well } = await printAnswer('GET /v1/doctor', {}, options, context, doctorLines)
  if (options.exitCode === true && !well) throw new CommandFailure('')
}

function print(text: MessageText, { out }: CommandContext): void {
  printLine(out, text)
}

function unknownSetting(name: string, { settings }: ConfigAnswer): CommandFailure {
  if (isOwn(name))
    return new CommandFailure(
      msg`${name} is not set. Set it with ${command('config set', name, 'VALUE')}.`,
    )
  const names = settings.map((each) => each.name)
  const near = nearest(name, names)
  const meant =
    near === undefined ? `Valid settings: ${names.join(', ')}.` : `Did you mean ${near}?`
  return wrongUse(`Unknown setting ${name}. ${meant}`)
}

/**
 * Parses `--replication` into the form that the API accepts.
 * @param text `dc1=3,dc2=2`, or `simple:3`
 */
export function replicationOf(text: string): Readonly<Record<string, string>> {
  const copies = copiesIn(text)
  if (copies === undefined) throw wrongUse(`--replication: ${noCopies(text)}`)
  return copies
}
