/** The common pattern of most commands: call an agent and print its response. */
import { escapeDeep } from '../../base/text/escape-text.ts'
import { redactStoreAddress } from '../../base/store-status.ts'
import type { RouteInput } from '../../client/api/route-types.ts'
import type { Route } from '../../client/api/routes.ts'
import type { QueryOptions } from '../query-options.ts'
import { callAgentWithBody, type ValidatedResponse } from '../client/api.ts'
import type { CommandContext, Output } from '../command-context.ts'
import type { TextFormat } from '../layout/advice.ts'
import { resolveTargetUrl } from '../client/target.ts'

export function getTextFormat({ terminal, columns, style }: Output): TextFormat {
  return { columns: terminal ? columns : Infinity, style }
}

/** Prints `value` with --json, and otherwise the lines. */
export function printResult(
  value: unknown,
  lines: readonly string[],
  { json }: QueryOptions,
  { out }: CommandContext,
): void {
  out.write(`${json ? JSON.stringify(value, redactStore, 2) : lines.join('\n')}\n`)
}

/** Routes and tasks have the stores' whole addresses, which may contain credentials. */
function redactStore(name: string, value: unknown): unknown {
  if (name !== 'store' || typeof value !== 'object' || value === null) return value
  if (!('address' in value) || typeof value.address !== 'string') return value
  return { ...value, address: redactStoreAddress(value.address) }
}

/**
 * Calls a route and prints the response: unchanged with --json, otherwise formatted by `layout`.
 * @returns the response
 */
export async function fetchAndPrint<R extends Route>(
  route: R,
  input: RouteInput<R>,
  options: QueryOptions,
  context: CommandContext,
  layout: (
    response: ValidatedResponse<R>['data'],
    url: string,
    format: TextFormat,
  ) => readonly string[],
): Promise<ValidatedResponse<R>['data']> {
  const url = resolveTargetUrl(options.api, context)
  const { body, data } = await callAgentWithBody(url, route, input)
  const lines = options.json ? [] : layout(escapeDeep(data), url, getTextFormat(context.out))
  printResult(body, lines, options, context)
  return data
}
