/**
 * Access to a TCP listener without a tokens file: root and the agent's user have all roles, and the
 * other users of the host only `read`. On macOS, root is among the latter. Only a request that needs
 * more, or a response that holds a private text (`private-texts.ts`), causes a lookup.
 */
import type { Socket } from 'node:net'
import { msg, setting } from '../../base/text/message.ts'
import type { AccessRole } from '../../client/api/route-declaration.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { logMessage, type Log } from '../events/log.ts'
import { findLookupObstacle, findPeerUser } from '../net/peer-user.ts'
import { errorResponse } from './error-response.ts'
import type { HttpResponse } from './http-response.ts'

const CANNOT_CHECK_USERS = msg`This system does not tell which user calls the API, so every user of this host
  has all roles. To prevent that, set ${setting('tokensFile')}.`

const OBSTACLES = {
  'no-table': msg`This agent cannot see the sockets of its host in /proc, so even root and its own user
    have only the role read. Set ${setting('tokensFile')}, or ${setting('api', 'unix:PATH')}.`,
  unmapped: msg`This agent runs as the user 65534 in a user namespace, where every unknown user has that
    ID too. So its own user has only the role read. Run it as another user, or set ${setting('tokensFile')}.`,
  'no-lsof': msg`This agent cannot find its own connection with lsof, so even its own user has only the
    role read. Set ${setting('tokensFile')}, or ${setting('api', 'unix:PATH')}.`,
  'root-on-macos': msg`On macOS, an agent cannot tell root from other users, so all have only the role read.
    Run it as another user, or set ${setting('tokensFile')} or ${setting('api', 'unix:PATH')}.`,
}

const ADVICE = msg`Or change the settings of the agent, not those
  of your command: give it API tokens (${setting('tokensFile')}), a Unix socket whose group you are in
  (${setting('api', 'unix:PATH')}), or ${setting('apiOpen')} if it cannot see your socket, as in some sandboxes.`

/** The user of each connection, or the lookup that its pipelined requests share. */
const users = new WeakMap<Socket, number | Promise<number | undefined>>()

/** The connections whose user was not found. Only a request that needs a role tries again. */
const unidentified = new WeakSet<Socket>()

export function wantsUserCheck({ tokensFile, apiOpen }: Configuration): boolean {
  return tokensFile === '' && !apiOpen
}

export function canCheckUsers(): boolean {
  return process.platform === 'linux' || process.platform === 'darwin'
}

/**
 * Logs it if a TCP listener, which must be open, cannot tell the agent's user from others. Never rejects.
 * A lookup that fails grants nothing, so no request waits for this.
 */
export async function logUserCheckLimits(log: Log, stopped?: AbortSignal): Promise<void> {
  if (!canCheckUsers()) {
    logMessage(log, 'info', CANNOT_CHECK_USERS)
    return
  }
  const obstacle = await findLookupObstacle()
  if (obstacle !== undefined && stopped?.aborted !== true)
    logMessage(log, 'warn', OBSTACLES[obstacle])
}

/** Whether the caller is root or the agent's user. A promise only until its user is known. */
export function isOwner(socket: Socket): boolean | Promise<boolean> {
  const user = users.get(socket) ?? startLookup(socket)
  return typeof user === 'number' ? isOwnerId(user) : user.then(isOwnerId)
}

/** Like `isOwner`, but looks a connection up at most once, because a stream asks for many items. */
export function mayReadPrivateTexts(socket: Socket): boolean | Promise<boolean> {
  return (users.has(socket) || !unidentified.has(socket)) && isOwner(socket)
}

function isOwnerId(user: number | undefined): boolean {
  return user !== undefined && (user === 0 || user === process.geteuid?.())
}

function startLookup(socket: Socket): Promise<number | undefined> {
  // Node would drop the request of a client that ends its side meanwhile.
  socket.pause()
  const lookup = findPeerUser(socket).then((user) => {
    if (user === undefined) {
      users.delete(socket)
      unidentified.add(socket)
    } else users.set(socket, user)
    socket.resume()
    return user
  })
  users.set(socket, lookup)
  return lookup
}

export function otherUserResponse(role: AccessRole, cluster: string): HttpResponse {
  const [holders, remedy] =
    process.platform === 'darwin'
      ? ["the agent's user has it, unless that is root", 'run the command as that user']
      : ["root and the agent's user have it", 'use sudo']
  const message = `This request requires the role ${role} in the cluster ${cluster}. Without API tokens, only ${holders}.`
  const advice = msg`If that is the cluster that you mean, ${remedy}. ${ADVICE}`
  return errorResponse(403, 'token.role', message, advice)
}
