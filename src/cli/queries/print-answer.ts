/** What most commands do: ask an agent, and print its answer. */
import { allShown } from '../../base/shown.js'
import type { RouteInput } from '../../client/question.js'
import type { Route } from '../../client/routes.js'
import type { QueryOptions } from '../asking.js'
import { asked, type CheckedAnswer } from '../client/api.js'
import type { CommandContext } from '../command-context.js'
import { targetOf } from '../local/target.js'

/** Prints the answer as it came with --json, else as `layout` makes it. @returns the answer */
export async function printAnswer<R extends Route>(
  route: R,
  given: RouteInput<R>,
  options: QueryOptions,
  context: CommandContext,
  layout: (answer: CheckedAnswer<R>['answer'], url: string) => readonly string[],
): Promise<CheckedAnswer<R>['answer']> {
  const url = targetOf(options.api, context)
  const { body, answer } = await asked(url, route, given)
  const text = options.json
    ? JSON.stringify(body, null, 2)
    : layout(allShown(answer), url).join('\n')
  context.out.write(`${text}\n`)
  return answer
}
