/** Finds a join token in a file that all users of the host can read. */
import { realpathSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { msg, remoteCommand } from '../../base/text/message.ts'
import { shellQuote } from '../../base/text/shell-quote.ts'
import type { Configuration } from './configuration.ts'
import { OperatorError } from '../failure.ts'
import { isJoinToken } from '../keys/join-token.ts'

const OTHERS_READ_BIT = 0o004
const OTHERS_SEARCH_BIT = 0o001

/** Returns the file that `join` names, or the configuration file that holds the token, if all can read it. */
export function findOpenTokenFile({ join, origins }: Configuration): string | undefined {
  const origin = origins.of['join']
  const configurationFile = typeof origin === 'object' && 'file' in origin ? origin.file : ''
  const file = isJoinToken(join) ? configurationFile : join
  return file !== '' && isReadableByAll(file) ? resolve(file) : undefined
}

/**
 * An agent with a stored ring is not refused, because a member that stays down costs more.
 *
 * @throws {OperatorError} join.open
 */
export function checkTokenIsPrivate(configuration: Configuration): void {
  const file = findOpenTokenFile(configuration)
  if (file === undefined) return
  throw new OperatorError(
    'join.open',
    `All users of this host can read the join token in ${file}, which holds the cluster's key.`,
    msg`Let the agent's user own the file, and run \`chmod 600 ${shellQuote(file)}\`. Mount a Kubernetes
      secret with \`defaultMode: 0400\` and an \`fsGroup\`. If someone else may have read the token,
      rotate the key with ${remoteCommand('cluster join-token', '--exchange')}.`,
  )
}

/** A pipe is not, nor a file below a directory that others cannot enter. Windows has no such modes. */
export function isReadableByAll(file: string): boolean {
  if (process.platform === 'win32') return false
  try {
    let path = realpathSync.native(file)
    const stats = statSync(path)
    if (!stats.isFile() || (stats.mode & OTHERS_READ_BIT) === 0) return false
    while (path !== dirname(path)) {
      path = dirname(path)
      if ((statSync(path).mode & OTHERS_SEARCH_BIT) === 0) return false
    }
    return true
  } catch {
    return false
  }
}
