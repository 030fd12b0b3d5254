/**
 * The token that programs of this user show to agents: of the file that MURMUR_TOKEN_FILE names, else
 * of ~/.murmur/token.
 */
import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { command, msg } from '../base/message.js'
import { errorText } from '../base/thrown.js'
import { ClientError } from './client-error.js'
import { textOf } from './text-file.js'

export const TOKEN_VARIABLE = 'MURMUR_TOKEN_FILE'

export type Environment = Readonly<Record<string, string | undefined>>

/** Where the token of this user is kept. */
export function tokenPath(env: Environment): string {
  const named = env[TOKEN_VARIABLE] ?? ''
  return named === '' ? join(homedir(), '.murmur', 'token') : named
}

/**
 * undefined where this user has none. The file is read each time, for tokens are replaced.
 *
 * @throws {ClientError} where a file that was named is not there, or is damaged
 */
export function ownToken(env: Environment): string | undefined {
  const path = tokenPath(env)
  try {
    const token = textOf(readFileSync(path)).trim()
    if (/^[!-~]+$/.test(token)) return token
    throw new TypeError('a token must be a single word of ASCII characters')
  } catch (error) {
    const isNamed = (env[TOKEN_VARIABLE] ?? '') !== ''
    if (!isNamed && isAbsence(error, path)) return undefined
    const message = `Cannot read the API token in ${path}: ${errorText(error)}.`
    const next = msg`Save the token from ${command('access new')} there, or set ${TOKEN_VARIABLE} to
      another file.`.text
    throw new ClientError({ code: 'token.unreadable', message, next }, 0, error)
  }
}

/**
 * No such file, or its folder is none, or one that this user may not enter, such as the home folder that `sudo -u` leaves in
 * the environment. `instanceof Error` would miss errors of Node in a `vm` context, such as that of Jest.
 */
function isAbsence(error: unknown, path: string): boolean {
  const code = typeof error === 'object' && error !== null && 'code' in error ? error.code : ''
  // A file that is there and may not be read is told of.
  return code === 'ENOENT' || code === 'ENOTDIR' || (code === 'EACCES' && !existsSync(path))
}
