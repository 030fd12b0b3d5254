/**
 * Listens on a Unix socket. A socket file left behind by a killed process is deleted and recreated.
 */
import { once } from 'node:events'
import { chmod, lstat, rm, stat } from 'node:fs/promises'
import { connect, type Server } from 'node:net'
import { msg, setting } from '../../base/message.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import type { ListeningAddress } from './listening-address.js'
import { listening } from './sockets.js'

/** Only the agent's user and group may connect. */
const MODE = 0o660

/** @throws {OperatorError} naming the setting, if the socket cannot be created */
export async function listenAtPath(
  server: Server,
  path: string,
  settingKey: string,
): Promise<void> {
  try {
    await listening(server, { path }).catch(async (error: unknown) => {
      if (!errorCodes(error).includes('EADDRINUSE') || !(await isLeftBehind(path))) throw error
      await rm(path)
      await listening(server, { path })
    })
    await chmod(path, MODE)
  } catch (error) {
    throw failure(error, path, settingKey)
  }
}

/**
 * Describes the server for the listener watchdog. It counts as listening while the path still
 * refers to the file that it created.
 */
export function unixPost(server: Server, path: string, settingKey: string): ListeningAddress {
  const fileNow = (): Promise<number> =>
    stat(path).then(
      ({ ino }) => ino,
      () => 0,
    )
  let own = fileNow()
  return {
    address: `unix:${path}`,
    stands: async () => server.listening && (await own) === (await fileNow()),
    open: async () => {
      // Check first, because closing the server deletes the file at its path, which may belong to
      // another server by now.
      if ((await fileNow()) !== 0 && !(await isLeftBehind(path))) throw taken(path, settingKey)
      await listenAtPath(server.close(), path, settingKey)
      own = fileNow()
    },
  }
}

/** Whether the path is a socket with no listener. No other file may be deleted. */
async function isLeftBehind(path: string): Promise<boolean> {
  if (!(await lstat(path)).isSocket()) return false
  const client = connect({ path })
  try {
    await once(client, 'connect')
    return false
  } catch (error) {
    return errorCodes(error).includes('ECONNREFUSED')
  } finally {
    client.destroy()
  }
}

function failure(error: unknown, path: string, settingKey: string): OperatorError {
  if (errorCodes(error).includes('EADDRINUSE')) return taken(path, settingKey, error)
  return new OperatorError(
    'socket.refused',
    `Cannot create the Unix socket ${path}: ${errorText(error)}.`,
    msg`Check that the directory exists and that the agent's user can write to it, or change
      ${setting(settingKey)}.`,
    error,
  )
}

function taken(path: string, settingKey: string, error?: unknown): OperatorError {
  return new OperatorError(
    'socket.taken',
    `Cannot create the Unix socket ${path}: another process ` +
      'listens on it, or a file with that name exists.',
    msg`Stop that process, or choose another path with ${setting(settingKey, 'unix:PATH')}.`,
    error,
  )
}
