/** Finds the API of a node other than the contacted one. */
import { command, msg, remoteCommand } from '../../base/message.js'
import { shown } from '../../base/shown.js'
import { apiToken } from '../../agent/api/own-token.js'
import { doorOf, isGuessed } from '../../client/doors.js'
import { ask, shortUrl } from '../client/api.js'
import { CommandFailure } from '../failure.js'

/**
 * Returns the URL of a node's agent. Verifies the host ID at that URL, so that a command cannot
 * affect another node that has taken over the address.
 *
 * @param asked the URL of an agent that knows the node
 * @param called the name, host ID or address of the node
 * @param args the command to suggest running on the node's host if its agent is unreachable from
 *   here
 * @throws {CommandFailure} if the node is down or unreachable
 */
export async function urlOfNode(
  asked: string,
  called: string,
  args: readonly string[],
): Promise<string> {
  const { hostId } = await ask(asked, 'GET /v1/explain/:node', { node: called })
  const table = await ask(asked, 'GET /v1/gossip', {})
  const member = table.members.find((each) => each.hostId === hostId)
  const name = shown(member?.name ?? called)
  if (member?.gone !== null || member.liveness === 'down')
    throw new CommandFailure(
      msg`${name} is not running. Run ${command('explain', name)} for details.`,
    )
  const door = doorOf(member, table, asked)
  if ('closed' in door)
    throw new CommandFailure(
      msg`Cannot reach ${name} from here: ${door.closed}. Run ${remoteCommand('', ...args)} on its
        host, or ${command('', ...args, '--api', 'HOST:PORT')} with the address of its API.`,
    )
  if (!member.self && isGuessed(door.url) && apiToken() !== undefined)
    await ask(door.url, 'GET /livez', {}, { withoutToken: true })
  const info = await ask(door.url, 'GET /v1/info', {})
  if (info.hostId === hostId) return door.url
  throw new CommandFailure(
    `${shortUrl(door.url)} no longer belongs to ${name}, but to another node (${shown(info.name)}). Nothing was done. ` +
      'Specify the right agent with --api HOST:PORT.',
  )
}
