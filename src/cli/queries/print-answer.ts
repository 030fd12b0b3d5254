/** The common pattern of most commands: call an agent and print its response. */
import { allShown } from '../../base/shown.js'
import type { RouteInput } from '../../client/question.js'
import type { Route } from '../../client/routes.js'
import type { QueryOptions } from '../asking.js'
import { asked, type CheckedAnswer } from '../client/api.js'
import type { CommandContext, Output } from '../command-context.js'
import type { TextFormat } from '../layout/advice.js'
import { targetOf } from '../local/target.js'

export function getTextFormat({ terminal, columns, style }: Output): TextFormat {
  return { columns: terminal ? columns : Infinity, style }
}

/**
 * Calls a route and prints the response: unchanged with --json, otherwise formatted by `layout`.
 * @returns the response
 */
export async function printAnswer<R extends Route>(
  route: R,
  given: RouteInput<R>,
  options: QueryOptions,
  context: CommandContext,
  layout: (
    answer: CheckedAnswer<R>['answer'],
    url: string,
    format: TextFormat,
  ) => readonly string[],
): Promise<CheckedAnswer<R>['answer']> {
  const url = targetOf(options.api, context)
  const { body, answer } = await asked(url, route, given)
  const text = options.json
    ? JSON.stringify(body, null, 2)
    : layout(allShown(answer), url, getTextFormat(context.out)).join('\n')
  context.out.write(`${text}\n`)
  return answer
}
