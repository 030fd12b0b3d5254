/**
 * API authentication and authorization against the tokens file. The file is reloaded when it
 * changes, and open streams of revoked tokens are closed.
 */
import { createFinding } from '../../cluster/reports/finding.js'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { timingSafeEqual } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { Millis } from '../../base/machine.js'
import { command, msg } from '../../base/message.js'
import type { LogLevel } from '../events/saying.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { FileWatch } from '../system/file-watch.js'
import type { Findings } from '../health/own-findings.js'
import { textOf } from '../../client/text-file.js'
import type { Role } from '../../client/route.js'
import { admits, digestOf, readGrants, type TokenGrant, type Grants } from './grants.js'
import { errorBody, refuse } from './refusal.js'
import { HttpAnswer } from './answer.js'

/** Advice for a request with a missing or unknown token. */
const WAY = msg`Send the header \`Authorization: Bearer TOKEN\`. To create an API token, run
  ${command('access new')}.`

/**
 * If tokens have disappeared from the file, it may be partly written, so it is read again after
 * this delay. A deleted token still stops working within a second.
 */
const WRITTEN: Millis = 500

/** How a request was authorized: its token, and the role that its route requires. */
interface Visit {
  readonly grant: TokenGrant
  readonly role: Role
}

export type Access = Awaited<ReturnType<typeof openAccess>>

/**
 * Loads the tokens file and watches it for changes.
 *
 * @throws {OperatorError} tokens.unreadable, tokens.damaged
 */
export async function openAccess(path: string, say: (level: LogLevel, text: string) => void) {
  const first = await grantsIn(path)
  if (first.problems.length > 0)
    throw new OperatorError(
      'tokens.damaged',
      `Invalid tokens file ${path}: ${first.problems.join('; ')}.`,
      msg`Each line must have the form NAME ROLES SHA-256. To add one, run
        ${command('access new')}.`,
    )
  let { grants } = first
  let findings: Findings | undefined
  /** The last problem logged, so that repeated reloads do not log it again. */
  let said = ''
  /** Responses in flight, bounded by the API's connection limit. */
  const visits = new Map<ServerResponse, Visit>()

  /** Compares against every token, even after a match, to avoid a timing side channel. */
  const grantOf = (digest: Uint8Array): TokenGrant | undefined => {
    const [found] = grants.filter((grant) => timingSafeEqual(grant.digest, digest))
    return found
  }

  const settled = async (): Promise<Grants> => {
    const found = await grantsIn(path)
    const isThere = ({ digest }: TokenGrant): boolean =>
      found.grants.some((grant) => timingSafeEqual(grant.digest, digest))
    if (grants.every(isThere)) return found
    await new Promise((resolve) => setTimeout(resolve, WRITTEN).unref())
    return grantsIn(path)
  }

  const complain = (what: string): void => {
    if (what !== '' && what !== said) say('error', `Tokens file ${path}: ${what}`)
    said = what
    if (what === '') findings?.over('tokens.refused')
    else findings?.tell(createFinding('tokens.refused', { file: path, error: what }))
  }

  const look = async (): Promise<void> => {
    try {
      const found = await settled()
      grants = found.grants
      complain(found.problems.map((problem) => `${problem}; this line is ignored`).join('. '))
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error
      complain(
        `cannot read the file: ${errorText(error)}. The previously loaded tokens remain valid.`,
      )
    }
    for (const [response, { grant, role }] of visits) {
      const now = grantOf(grant.digest)
      if (now === undefined || !admits(now, role)) response.destroy()
    }
  }
  const watch = new FileWatch([path], () => void look())

  return {
    /** Starts reporting problems with the file as doctor findings too. */
    begin: (to: Findings): void => void (findings = to),

    /**
     * Authorizes a request.
     * @returns the token's name, or an error response
     */
    admit: (
      request: IncomingMessage,
      response: ServerResponse,
      role: Role,
    ): string | HttpAnswer => {
      const what = `${request.method ?? ''} ${(request.url ?? '').replace(/\?.*/s, '')}`
      const token = tokenOf(request)
      if (token === undefined)
        return unknown('token.missing', `${what} requires an API token with the role ${role}.`)
      const grant = grantOf(digestOf(token))
      if (grant === undefined)
        return unknown(
          'token.unknown',
          `Unknown API token. ${what} requires a token with the role ${role}.`,
        )
      if (!admits(grant, role)) {
        const message =
          `${what} requires the role ${role}, but the API token of ` +
          `${grant.name} has only: ${grant.roles.join(', ')}.`
        return refuse(403, 'token.role', message, `Use an API token with the role ${role}.`)
      }
      visits.set(response, { grant, role })
      response.once('close', () => visits.delete(response))
      return grant.name
    },

    /** Returns the grant for the request's bearer token, if the token is known. */
    grantShownBy: (request: IncomingMessage): TokenGrant | undefined => {
      const token = tokenOf(request)
      return token === undefined ? undefined : grantOf(digestOf(token))
    },
    close: () => watch.close(),
  }
}

function tokenOf({ headers }: IncomingMessage): string | undefined {
  return /^Bearer +(\S+)$/i.exec(headers.authorization ?? '')?.[1]
}

function cure(path: string, error: unknown): string {
  return errorCodes(error).includes('ENOENT')
    ? `Copy the tokens file from another host to ${path}.`
    : "Make the file readable by the agent's user, or copy it from another host."
}

async function grantsIn(path: string): Promise<Grants> {
  try {
    return readGrants(textOf(await readFile(path)))
  } catch (error) {
    throw new OperatorError(
      'tokens.unreadable',
      `Cannot read the tokens file ${path}: ${errorText(error)}.`,
      msg`${cure(path, error)} On the first host of a cluster, create it with
        ${command('access new')}. A new file does not accept existing tokens.`,
      error,
    )
  }
}

function unknown(code: string, message: string): HttpAnswer {
  // RFC 6750, section 3.
  return new HttpAnswer(401, errorBody(code, message, WAY), { 'www-authenticate': 'Bearer' })
}
