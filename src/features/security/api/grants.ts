/**
 * The format of the tokens file: one `NAME ROLES SHA-256` per line. A token is 32 random bytes and
 * cannot be recovered from its hash, so the file may be world-readable. Write access to it amounts
 * to full API access.
 */
import { createHash, randomBytes } from 'node:crypto'
import { ACCESS_ROLES, type AccessRole } from '../../../client/api/route-declaration.ts'

/** One entry of the tokens file. */
export interface TokenGrant {
  /** The token's owner, as shown in the log. Several tokens may share a name. */
  readonly name: string
  readonly roles: readonly AccessRole[]
  /** SHA-256 of the token (32 bytes). */
  readonly digest: Uint8Array
}

export interface Grants {
  readonly grants: readonly TokenGrant[]
  /** One message per invalid line. Invalid lines grant no access. */
  readonly problems: readonly string[]
}

const NAME_PATTERN = /^[\w.@-]{1,64}$/
const DIGEST_PATTERN = /^[0-9a-f]{64}$/i

export function parseGrants(text: string): Grants {
  const lines = text.split('\n').map((line) => line.replace(/#.*/, '').trim())
  const parsed = lines.flatMap((line, i) => (line === '' ? [] : [parseLine(line, i + 1)]))
  return {
    grants: parsed.filter((each) => typeof each !== 'string'),
    problems: parsed.filter((each) => typeof each === 'string'),
  }
}

/** Returns an error message if the name or the roles are invalid. */
export function validateGrant(name: string, roles: string): string | undefined {
  if (!NAME_PATTERN.test(name))
    return 'the name must be 1 to 64 characters: letters, digits, _ . @ or -'
  if (parseRoles(roles) === undefined)
    return `the roles must be a comma-separated list of ${ACCESS_ROLES.join(', ')}`
  return undefined
}

export interface NewGrant {
  /** The secret. It goes to one person or application and is stored nowhere else. */
  readonly token: string
  /** The line to add to every agent's tokens file. */
  readonly line: string
}

/** Generates a token. The caller must validate the arguments with `validateGrant` first. */
export function createGrant(name: string, roles: string): NewGrant {
  const token = generateToken()
  return { token, line: `${name} ${roles} ${Buffer.from(hashToken(token)).toString('hex')}` }
}

export function generateToken(): string {
  // The fixed prefix lets secret scanners recognize a leaked token.
  return `murmur_${randomBytes(32).toString('base64url')}`
}

export function hashToken(token: string): Uint8Array {
  return createHash('sha256').update(token).digest()
}

/** Whether the token has the role. Every token implicitly has `read`. */
export function hasRole({ roles }: TokenGrant, role: AccessRole): boolean {
  return role === 'read' || roles.includes(role)
}

function parseLine(line: string, lineNumber: number): TokenGrant | string {
  const [name = '', roles = '', digest = '', ...extraFields] = line.split(/\s+/)
  const parsedRoles = parseRoles(roles)
  const problem = validateGrant(name, roles)
  if (problem !== undefined || parsedRoles === undefined)
    return `line ${lineNumber}: ${problem ?? ''}`
  if (DIGEST_PATTERN.test(digest) && extraFields.length === 0)
    return { name, roles: parsedRoles, digest: Buffer.from(digest, 'hex') }
  return (
    `line ${lineNumber}: expected the token's SHA-256 hash (64 ` +
    'hexadecimal digits) as the third and last field'
  )
}

function parseRoles(text: string): readonly AccessRole[] | undefined {
  const names = text.split(',')
  const roles = ACCESS_ROLES.filter((role) => names.includes(role))
  return roles.length === names.length ? roles : undefined
}
