/**
 * Checks the optional KEYSPACE of `status` and `ring`. Until the first keyspace exists, an agent
 * accepts any name and assumes a replication, so a misplaced word would otherwise go unnoticed.
 */
import type { Command } from 'commander'
import { escapeText } from '../../base/text/escape-text.ts'
import { command, msg } from '../../base/text/message.ts'
import { callAgent } from '../client/api.ts'
import { resolveTargetUrl } from '../client/target.ts'
import { printLine, type CommandContext } from '../command-context.ts'
import { usageError } from '../failure.ts'
import type { QueryOptions } from '../query-options.ts'

/**
 * Warns on stderr if the replication of the keyspace is only assumed.
 *
 * @throws {CommandFailure} if --replication has no keyspace, or the word names no keyspace but a
 *   flag or a node
 */
export async function checkKeyspaceArgument(
  keyspace: string | undefined,
  invoked: Command,
  context: CommandContext,
): Promise<void> {
  const { api, replication } = invoked.opts<QueryOptions & { replication?: string }>()
  if (replication !== undefined && keyspace === undefined)
    throw usageError(
      msg`--replication needs the name of a keyspace, which does not have to exist:
        ${command(invoked.name(), 'KEYSPACE', '--replication', replication)}.`,
    )
  if (replication !== undefined || keyspace === undefined) return

  const url = resolveTargetUrl(api, context)
  const { keyspaces } = await callAgent(url, 'GET /v1/cluster', {})
  if (keyspaces.some(({ name }) => name === keyspace)) return
  const problem = `There is no keyspace ${escapeText(keyspace)}`
  // A flag that needs a value cannot have been meant, and `api` or `state` may well be a keyspace.
  if (invoked.options.some(({ long, required }) => long === `--${keyspace}` && !required))
    throw usageError(msg`${problem}. Did you mean ${command(invoked.name(), `--${keyspace}`)}?`)
  const { nodes } = await callAgent(url, 'GET /v1/status', {})
  if (nodes.some(({ name, address, hostId }) => [name, address, hostId].includes(keyspace)))
    throw usageError(msg`${problem}. For that node, use ${command('explain', keyspace)}.`)
  // Once there are keyspaces, the agent rejects an unknown one and suggests the closest.
  if (keyspaces.length === 0)
    printLine(context.err, `${problem}. Assuming the default replication; see --replication.`)
}
