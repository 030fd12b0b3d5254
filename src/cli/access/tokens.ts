/**
 * Implements `murmur access new` and `murmur access list`. Both work on a tokens file and contact
 * no agent.
 */
import { mkdir } from 'node:fs/promises'
import { dirname } from 'node:path'
import { errorText } from '../../base/thrown.js'
import { grantProblem, newGrant, readGrants } from '../../agent/api/grants.js'
import { PRIVATE_DIRECTORY } from '../../agent/disk/private-files.js'
import { replaceFile } from '../../agent/disk/whole-file.js'
import { tokenPath } from '../../client/own-token.js'
import { alone } from '../alone.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { trimmedLines } from '../layout/table.js'
import { addLine, readText, sentenceOf } from '../text.js'

interface NewToken {
  readonly file: string
  readonly name: string
  readonly role: string
  readonly save?: true
  readonly json?: true
}

/** World-readable, because the agent may run as another user. The file holds only hashes. */
const MODE = 0o644
/**
 * Hexadecimal digits of a token's hash that are shown, to distinguish tokens with the same name.
 */
const MARK = 8

/**
 * Creates a token and appends its hash to the tokens file. Prints the token, or with --save stores
 * it for this user.
 */
export async function addToken(wanted: NewToken, context: CommandContext): Promise<void> {
  const { file, name, role } = wanted
  const problem = grantProblem(name, role)
  if (problem !== undefined) throw wrongUse(`${name} --role ${role}: ${problem}.`)
  const { token, line } = newGrant(name, role)
  try {
    await alone(file, () => addLine(file, line, MODE))
  } catch (error) {
    throw new CommandFailure(`Cannot write the tokens file ${file}: ${sentenceOf(error)}`)
  }
  if (wanted.save) await keep(token, context)
  const json = JSON.stringify({ file, name, roles: role.split(','), token })
  if (wanted.json) context.out.write(`${json}\n`)
  else if (!wanted.save) context.out.write(`${token}\n`)
  context.err.write(
    `Added ${name} with the role ${role} to ${file}. Pass this file to all agents with ` +
      '--tokens-file.\n',
  )
  const [junk] = readGrants(await readText(file, Infinity).catch(() => '')).problems
  if (junk !== undefined)
    context.err.write(
      `Warning: in ${file}, ${junk}. If this is a keyring or a settings file, delete the ` +
        'line just added, which makes it unreadable.\n',
    )
}

async function keep(token: string, context: CommandContext): Promise<void> {
  const path = tokenPath(context.env)
  try {
    await mkdir(dirname(path), { recursive: true, mode: PRIVATE_DIRECTORY })
    await alone(path, () => replaceFile(path, `${token}\n`))
  } catch (error) {
    throw new CommandFailure(`Cannot save the token in ${path}: ${errorText(error)}.`)
  }
}

/**
 * Prints the entries of a tokens file.
 * @throws {CommandFailure} if the file has an invalid line
 */
export async function listTokens(
  file: string,
  json: boolean,
  context: CommandContext,
): Promise<void> {
  const text = await readText(file, Infinity).catch((error: unknown) => {
    throw new CommandFailure(`Cannot read the tokens file ${file}: ${sentenceOf(error)}`)
  })
  const { grants, problems } = readGrants(text)
  const rows = grants.map(({ name, roles, digest }) => {
    return { name, roles, mark: Buffer.from(digest).toString('hex').slice(0, MARK) }
  })
  const table = [
    ['Name', 'Roles', 'Hash'],
    ...rows.map(({ name, roles, mark }) => [name, roles.join(','), mark]),
  ]
  const lines = trimmedLines(table)
  context.out.write(`${json ? JSON.stringify(rows) : lines.join('\n')}\n`)
  if (problems.length > 0) throw new CommandFailure(`${file}: ${problems.join('; ')}.`)
}
