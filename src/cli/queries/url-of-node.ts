/** Finds the API of a node other than the contacted one. */
import { command, msg, remoteCommand } from '../../base/text/message.ts'
import { escapeText } from '../../base/text/escape-text.ts'
import { apiToken } from '../../agent/api/api-headers.ts'
import { findApiEndpoint, isPlainHttp } from '../../client/endpoints.ts'
import { getCommandLineName } from '../../cluster/recovery-advice.ts'
import { callAgent, shortUrl } from '../client/api.ts'
import { CommandFailure } from '../failure.ts'

/**
 * Returns the URL of a node's agent. Verifies the host ID at that URL, so that a command cannot
 * affect another node that has taken over the address.
 *
 * @param knownUrl the URL of an agent that knows the node
 * @param node the name, host ID or address of the node
 * @param args the command to suggest running on the node's host if its agent is unreachable from
 *   here
 * @throws {CommandFailure} if the node is down or unreachable
 */
export async function resolveNodeUrl(
  knownUrl: string,
  node: string,
  args: readonly string[],
): Promise<string> {
  const { hostId } = await callAgent(knownUrl, 'GET /v1/explain/:node', { node })
  const table = await callAgent(knownUrl, 'GET /v1/gossip', {})
  const member = table.members.find((each) => each.hostId === hostId)
  const name = escapeText(member?.name ?? node)
  if (member?.gone !== null || member.liveness === 'down') {
    const argument = escapeText(member ? getCommandLineName(table, member) : node)
    throw new CommandFailure(
      msg`${name} is not running. Run ${command('explain', argument)} for details.`,
    )
  }
  const endpoint = findApiEndpoint(member, table, knownUrl)
  if ('unreachableReason' in endpoint)
    throw new CommandFailure(
      msg`Cannot reach ${name} from here: ${endpoint.unreachableReason}. Run ${remoteCommand('', ...args)} on its
        host, or ${command('', ...args, '--api', 'HOST:PORT')} with the address of its API.`,
    )
  if (!member.self && isPlainHttp(endpoint.url) && apiToken() !== undefined)
    await callAgent(endpoint.url, 'GET /livez', {}, { withoutToken: true })
  const info = await callAgent(endpoint.url, 'GET /v1/info', {})
  if (info.hostId === hostId) return endpoint.url
  throw new CommandFailure(
    `${shortUrl(endpoint.url)} no longer belongs to ${name}, but to another node (${escapeText(info.name)}). Nothing was done. ` +
      'Specify the right agent with --api HOST:PORT.',
  )
}
