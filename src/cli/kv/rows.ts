/** Implements the single-row commands `murmur kv put`, `get`, `delete` and `replicas`. */
import { shown } from '../../base/shown.js'
import type { CommandContext } from '../command-context.js'
import { ask, type AskLimits } from '../client/api.js'
import { CommandFailure } from '../failure.js'
import { replicaLines } from '../layout/replicas.js'
import { targetOf } from '../local/target.js'
import type { KvOptions } from './options.js'

/**
 * The timeout exceeds the agent's own timeout for replicas, whose error is more informative than a
 * client timeout.
 */
const HOW: AskLimits = { patience: 10_000 }

export async function putRow(
  keyspace: string,
  key: string,
  value: string,
  options: KvOptions,
  context: CommandContext,
): Promise<void> {
  const given = { keyspace, key, ...conditionsIn(options, context), body: value }
  const answer = await ask(targetOf(options.api, context), 'PUT /v1/kv/:keyspace/:key', given, HOW)
  print(answer, `Written at ${answer.level}${missedText(answer.missed)}.`, options, context)
}

/** @throws {CommandFailure} when there is no such row */
export async function getRow(
  keyspace: string,
  key: string,
  options: KvOptions,
  context: CommandContext,
): Promise<void> {
  const given = { keyspace, key, ...conditionsIn(options, context) }
  const answer = await ask(targetOf(options.api, context), 'GET /v1/kv/:keyspace/:key', given, HOW)
  if (!answer.found && !options.json)
    throw new CommandFailure(`Row ${JSON.stringify(key)} not found in keyspace ${keyspace}.`)
  if (answer.encoding === 'base64' && !options.json)
    context.err.write('The value is not valid UTF-8, so it is printed as base64.\n')
  print(answer, answer.value ?? '', options, context)
}

export async function deleteRow(
  keyspace: string,
  key: string,
  options: KvOptions,
  context: CommandContext,
): Promise<void> {
  const given = { keyspace, key, ...conditionsIn(options, context) }
  const url = targetOf(options.api, context)
  const answer = await ask(url, 'DELETE /v1/kv/:keyspace/:key', given, HOW)
  print(answer, `Deleted at ${answer.level}${missedText(answer.missed)}.`, options, context)
}

/** Prints which version of a row each replica has. */
export async function printReplicas(
  keyspace: string,
  key: string,
  options: KvOptions,
  context: CommandContext,
): Promise<void> {
  const url = targetOf(options.api, context)
  const answer = await ask(url, 'GET /v1/kv/:keyspace/:key/replicas', { keyspace, key }, HOW)
  print(answer, replicaLines(answer).join('\n'), options, context)
}

function conditionsIn({ level, seen, fence }: KvOptions, { err }: CommandContext) {
  if (fence === '') err.write('--fencing-token is empty, so the request is sent without one.\n')
  return { level, ...(seen && { seen }), ...(fence && { fence }) }
}

function print(answer: unknown, text: string, { json }: KvOptions, { out }: CommandContext): void {
  out.write(`${json ? JSON.stringify(answer, null, 2) : text}\n`)
}

function missedText(missed: readonly string[]): string {
  return missed.length === 0 ? '' : ` (missed by ${shown(missed.join(', '))})`
}
