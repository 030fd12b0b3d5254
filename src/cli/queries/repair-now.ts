/** `murmur repair now`: copies are compared before their turn. */
import { command, msg } from '../../base/message.js'
import { allShown } from '../../base/shown.js'
import { asked } from '../client/api.js'
import { printLine, type CommandContext } from '../command-context.js'
import { nameList } from '../layout/names.js'
import { targetOf } from '../local/target.js'
import type { QueryOptions } from '../asking.js'

/** @param keyspace all of them when absent */
export async function repairNow(
  keyspace: string | undefined,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const url = targetOf(options.api, context)
  const wish = keyspace === undefined ? {} : { keyspace }
  const { body, answer } = await asked(url, 'POST /v1/repair', { body: wish })
  const { told, silent } = allShown(answer)
  const unheard = silent.length === 0 ? '' : ` No response from ${nameList(silent)}.`
  const text = msg`Repair requested on ${nameList(told)}.${unheard} ${command('repair status')} shows
    the progress.`
  printLine(context.out, options.json ? JSON.stringify(body, null, 2) : text)
}
