/** Implements the single-row commands `murmur kv put`, `get`, `delete` and `replicas`. */
import { escapeText } from '../../../../base/text/escape-text.ts'
import type { CommandContext } from '../../../../cli/command-context.ts'
import { callAgent, type AgentCallOptions } from '../../../../cli/client/api.ts'
import { CommandFailure } from '../../../../cli/failure.ts'
import { formatReplicas } from '../../../common/cli/replicas-layout.ts'
import { resolveTargetUrl } from '../../../../cli/client/target.ts'
import type { KvOptions } from './options.ts'

/**
 * The timeout exceeds the agent's own timeout for replicas, whose error is more informative than a
 * client timeout.
 */
const KV_CALL_OPTIONS: AgentCallOptions = { timeoutMs: 10_000 }

interface RowName {
  readonly keyspace: string
  readonly key: string
}

export async function putRow(
  row: RowName,
  value: string,
  options: KvOptions,
  context: CommandContext,
): Promise<void> {
  const input = { ...row, ...buildRowOptions(options, context), body: value }
  const url = resolveTargetUrl(options.api, context)
  const response = await callAgent(url, 'PUT /v1/kv/:keyspace/:key', input, KV_CALL_OPTIONS)
  print(response, `Written ${formatWriteOutcome(response)}.`, options, context)
}

/** @throws {CommandFailure} when there is no such row */
export async function getRow(
  row: RowName,
  options: KvOptions,
  context: CommandContext,
): Promise<void> {
  const input = { ...row, ...buildRowOptions(options, context) }
  const url = resolveTargetUrl(options.api, context)
  const response = await callAgent(url, 'GET /v1/kv/:keyspace/:key', input, KV_CALL_OPTIONS)
  if (!response.found && !options.json)
    throw new CommandFailure(
      `Row ${JSON.stringify(row.key)} not found in keyspace ${row.keyspace}.`,
    )
  if (response.encoding === 'base64' && !options.json)
    context.err.write('The value is not valid UTF-8, so it is printed as base64.\n')
  print(response, response.value ?? '', options, context)
}

export async function deleteRow(
  row: RowName,
  options: KvOptions,
  context: CommandContext,
): Promise<void> {
  const input = { ...row, ...buildRowOptions(options, context) }
  const url = resolveTargetUrl(options.api, context)
  const response = await callAgent(url, 'DELETE /v1/kv/:keyspace/:key', input, KV_CALL_OPTIONS)
  print(response, `Deleted ${formatWriteOutcome(response)}.`, options, context)
}

/** Prints which version of a row each replica has. */
export async function printReplicas(
  row: RowName,
  options: KvOptions,
  context: CommandContext,
): Promise<void> {
  const url = resolveTargetUrl(options.api, context)
  const response = await callAgent(url, 'GET /v1/kv/:keyspace/:key/replicas', row, KV_CALL_OPTIONS)
  print(response, formatReplicas(response).join('\n'), options, context)
}

function buildRowOptions({ consistency, seen, fencingToken }: KvOptions, { err }: CommandContext) {
  if (fencingToken === '')
    err.write('--fencing-token is empty, so the request is sent without one.\n')
  return { level: consistency, ...(seen && { seen }), ...(fencingToken && { fence: fencingToken }) }
}

function print(
  response: unknown,
  text: string,
  { json }: KvOptions,
  { out }: CommandContext,
): void {
  out.write(`${json ? JSON.stringify(response, null, 2) : text}\n`)
}

function formatWriteOutcome({ level, missed }: { level: string; missed: string[] }): string {
  if (missed.length === 0) return `at ${level}`
  return `at ${level} (missed by ${escapeText(missed.join(', '))})`
}
