/**
 * Checks that this host has the addresses and paths in an agent's settings, without using them. A
 * start has no such checks: it tries, and fails with the same codes.
 */
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import type { Configuration } from '../agent/configuration/configuration.ts'
import { parseApiAddress, parseEngineSocketPath } from '../agent/configuration/settings.ts'
import { OperatorError } from '../agent/failure.ts'
import { isLocalAddress } from '../agent/net/advertised-address.ts'
import { createAbsentAddressError, resolveHost } from '../agent/net/sockets.ts'
import { joinAddress } from '../base/address.ts'
import { errorMessage } from '../base/text/error-details.ts'
import type { Address } from '../base/machine.ts'
import { msg, setting } from '../base/text/message.ts'

/** Systemd creates these only when it starts `deploy/murmur.service`. */
export const SERVICE_DIRECTORIES = ['/var/lib/murmur', '/var/log/murmur', '/run/murmur']

const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::'

/**
 * @returns the API's numeric address, if it has one
 * @throws {OperatorError} host.unknown, address.absent, port.taken
 */
export async function checkListenAddresses(
  configuration: Configuration,
): Promise<Address | undefined> {
  const listeners: { key: string; host: string; port: number }[] = []
  async function add(key: string, text: string): Promise<Address | undefined> {
    const given = parseApiAddress(text)
    if (given === undefined || 'path' in given) return undefined
    const { port } = given
    const host = await resolveHost(given.host, key)
    const address = joinAddress(host, port)
    if (!isWildcard(host) && !isLocalAddress(host)) throw createAbsentAddressError(address, key)
    const rival = listeners.find(
      (other) =>
        other.port === port && (other.host === host || [other.host, host].some(isWildcard)),
    )
    if (port !== 0 && rival !== undefined)
      throw new OperatorError(
        'port.taken',
        msg`${setting(rival.key)} and ${setting(key)} both use port ${port}.`,
        'Give each its own port.',
      )
    listeners.push({ key, host, port })
    return address
  }

  for (const key of ['bind', 'consul', 'dns'] as const) await add(key, configuration[key])
  return add('api', configuration.api).catch((error: unknown) => {
    if (configuration.apiElse === '') throw error
    return add('api', configuration.apiElse)
  })
}

/** @throws {OperatorError} for the first path that the current user cannot use */
export function checkPaths(configuration: Configuration): void {
  const { dataDir, ephemeral, logFile, record, program, storage, apiElse } = configuration
  const api = parseApiAddress(configuration.api)
  if (!ephemeral) checkPath('dataDir', dataDir, 'data.unwritable', checkCreatableDirectory)
  checkPath('logFile', logFile, 'log.unwritable', checkWritableFile)
  // The start creates the data directory before it opens the recording.
  if (ephemeral || dirname(resolve(record)) !== resolve(dataDir))
    checkPath('record', record, 'record.failed', checkWritableFile)
  if (api !== undefined && 'path' in api && apiElse === '')
    checkPath('api', api.path, 'socket.refused', checkSocketPath)
  checkPath('program', program, 'program.missing', checkReadable)
  if (parseEngineSocketPath(storage) === undefined)
    checkPath('storage', storage, 'storage.missing', checkReadable)
}

function checkPath(key: string, path: string, code: string, check: (path: string) => void): void {
  try {
    if (path !== '') check(resolve(path))
  } catch (error) {
    throw new OperatorError(
      code,
      msg`This user cannot use the path of ${setting(key)}: ${errorMessage(error)}.`,
      'If the agent runs as another user, check as that one. Otherwise correct the path or its permissions.',
      error,
    )
  }
}

function checkReadable(path: string): void {
  accessSync(path, constants.R_OK)
}

function checkWritableDirectory(path: string): void {
  if (SERVICE_DIRECTORIES.includes(path) && !existsSync(path)) return
  if (!statSync(path).isDirectory()) throw new Error(`${path} is not a directory`)
  accessSync(path, constants.W_OK | constants.X_OK)
}

function checkCreatableDirectory(path: string): void {
  if (existsSync(path) || SERVICE_DIRECTORIES.includes(path)) checkWritableDirectory(path)
  else checkCreatableDirectory(dirname(path))
}

function checkWritableFile(path: string): void {
  if (!existsSync(path)) return checkWritableDirectory(dirname(path))
  if (statSync(path).isDirectory()) throw new Error(`${path} is a directory`)
  accessSync(path, constants.W_OK)
}

function checkSocketPath(path: string): void {
  if (existsSync(path) && !statSync(path).isSocket()) throw new Error(`${path} is not a socket`)
  checkWritableDirectory(dirname(path))
}
