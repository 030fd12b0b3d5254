/** Implements `murmur repair now`, which starts anti-entropy repair ahead of schedule. */
import { command, msg } from '../../base/message.js'
import { allShown } from '../../base/shown.js'
import { asked } from '../client/api.js'
import { printLine, type CommandContext } from '../command-context.js'
import { nameList } from '../layout/names.js'
import { targetOf } from '../local/target.js'
import type { QueryOptions } from '../asking.js'

/** @param keyspace the keyspace to repair; all keyspaces if undefined */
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
