/**
 * Listens on a Unix socket. A socket file left behind by a killed process is deleted and recreated.
 */
import { once } from 'node:events'
import { chmod, lstat, rm, stat } from 'node:fs/promises'
import { connect, type Server } from 'node:net'
import { msg, setting } from '../../base/text/message.ts'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'
import { OperatorError } from '../failure.ts'
import type { ListeningAddress } from './listening-address.ts'
import { listenAsync } from './sockets.ts'

/** Only the agent's user and group may connect. */
const SOCKET_FILE_MODE = 0o660

/** @throws {OperatorError} naming the setting, if the socket cannot be created */
export async function listenAtPath(
  server: Server,
  path: string,
  settingKey: string,
): Promise<void> {
  try {
    await listenAsync(server, { path }).catch(async (error: unknown) => {
      if (!errorCodes(error).includes('EADDRINUSE') || !(await isStaleSocket(path))) throw error
      await rm(path)
      await listenAsync(server, { path })
    })
    await chmod(path, SOCKET_FILE_MODE)
  } catch (error) {
    throw createListenError(error, path, settingKey)
  }
}

/**
 * Describes the server for the listener watchdog. It counts as listening while the path still
 * refers to the file that it created.
 */
export function createUnixListener(
  server: Server,
  path: string,
  settingKey: string,
): ListeningAddress {
  const readInode = (): Promise<number> =>
    stat(path).then(
      ({ ino }) => ino,
      () => 0,
    )
  let createdInode = readInode()
  return {
    address: `unix:${path}`,
    isListening: async () => server.listening && (await createdInode) === (await readInode()),
    reopen: async () => {
      // Check first, because closing the server deletes the file at its path, which may belong to
      // another server by now.
      if ((await readInode()) !== 0 && !(await isStaleSocket(path)))
        throw createPathTakenError(path, settingKey)
      await listenAtPath(server.close(), path, settingKey)
      createdInode = readInode()
    },
  }
}

/** Whether the path is a socket with no listener. No other file may be deleted. */
async function isStaleSocket(path: string): Promise<boolean> {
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

function createListenError(error: unknown, path: string, settingKey: string): OperatorError {
  if (errorCodes(error).includes('EADDRINUSE')) return createPathTakenError(path, settingKey, error)
  return new OperatorError(
    'socket.refused',
    `Cannot create the Unix socket ${path}: ${errorMessage(error)}.`,
    msg`Check that the directory exists and that the agent's user can write to it, or change
      ${setting(settingKey)}.`,
    error,
  )
}

function createPathTakenError(path: string, settingKey: string, error?: unknown): OperatorError {
  return new OperatorError(
    'socket.taken',
    `Cannot create the Unix socket ${path}: another process ` +
      'listens on it, or a file with that name exists.',
    msg`Stop that process, or choose another path with ${setting(settingKey, 'unix:PATH')}.`,
    error,
  )
}
