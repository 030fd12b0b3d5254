/**
 * The lines of a tokens file: `NAME ROLES SHA-256`. A token is 32 random bytes, which nobody can guess from a
 * plain hash, so anybody may read the file. A user who can write it can let in anybody.
 */
import { createHash, randomBytes } from 'node:crypto'
import { ROLES, type Role } from '../../client/route.js'

/** One token, as the file has it. */
export interface TokenGrant {
  /** Whose it is, for people and the log; several tokens may have one name. */
  readonly name: string
  readonly roles: readonly Role[]
  /** 32 bytes. */
  readonly digest: Uint8Array
}

export interface Grants {
  readonly grants: readonly TokenGrant[]
  /** A sentence for each line that cannot be read: it admits nobody. */
  readonly problems: readonly string[]
}

const NAME = /^[\w.@-]{1,64}$/
const DIGEST = /^[0-9a-f]{64}$/i

export function readGrants(text: string): Grants {
  const lines = text.split('\n').map((line) => line.replace(/#.*/, '').trim())
  const read = lines.flatMap((line, i) => (line === '' ? [] : [readLine(line, i + 1)]))
  return {
    grants: read.filter((each) => typeof each !== 'string'),
    problems: read.filter((each) => typeof each === 'string'),
  }
}

/** What is wrong with a name or with roles, undefined for nothing. */
export function grantProblem(name: string, roles: string): string | undefined {
  if (!NAME.test(name)) return 'the name must be 1 to 64 characters: letters, digits, _ . @ or -'
  if (rolesIn(roles) === undefined)
    return `the roles must be a comma-separated list of ${ROLES.join(', ')}`
  return undefined
}

export interface NewGrant {
  /** To be given to one person or program, and kept nowhere else. */
  readonly token: string
  /** For the tokens file of every agent. */
  readonly line: string
}

/** Makes a token. @param name and `roles` have passed `grantProblem` */
export function newGrant(name: string, roles: string): NewGrant {
  // Scanners that look for secrets in repositories know a token by its beginning.
  const token = `murmur_${randomBytes(32).toString('base64url')}`
  return { token, line: `${name} ${roles} ${Buffer.from(digestOf(token)).toString('hex')}` }
}

export function digestOf(token: string): Uint8Array {
  return createHash('sha256').update(token).digest()
}

/** Whether a token lets its holder do what needs a role; any token lets its holder read. */
export function admits({ roles }: TokenGrant, role: Role): boolean {
  return role === 'read' || roles.includes(role)
}

function readLine(line: string, number: number): TokenGrant | string {
  const [name = '', roles = '', digest = '', ...more] = line.split(/\s+/)
  const known = rolesIn(roles)
  const problem = grantProblem(name, roles)
  if (problem !== undefined || known === undefined) return `line ${number}: ${problem ?? ''}`
  if (DIGEST.test(digest) && more.length === 0)
    return { name, roles: known, digest: Buffer.from(digest, 'hex') }
  return (
    `line ${number}: expected the token's SHA-256 hash (64 ` +
    'hexadecimal digits) as the third and last field'
  )
}

function rolesIn(text: string): readonly Role[] | undefined {
  const words = text.split(',')
  const roles = ROLES.filter((role) => words.includes(role))
  return roles.length === words.length ? roles : undefined
}
