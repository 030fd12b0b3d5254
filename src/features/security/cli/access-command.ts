/** Defines `murmur access`, which manages the tokens that authenticate API requests. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { NewTokenOptions } from './access-tokens.ts'

const NOTES = `
Start every agent with --tokens-file FILE. Agents reload the file when it changes, so deleting a
line revokes its token within a second. The file holds only hashes and is not secret; the token is
printed once. Commands send the token in ~/.murmur/token, or in the file that MURMUR_TOKEN_FILE
names; --save stores it there.

Roles:
  read      view everything except rows
  rows      read, and use rows and locks (for applications)
  operate   read, and change the ring, tags and agents

Examples:
  murmur access new /etc/murmur/tokens alice --role rows,operate --save
  murmur access new /etc/murmur/tokens prometheus      with the default role, read
  murmur access list /etc/murmur/tokens
`

export function addAccessCommand(program: Command, context: CommandContext): void {
  const access = program
    .command('access')
    .description('manage API tokens (authentication)')
    .addHelpText('after', NOTES)
  access
    .command('new')
    .description('create an API token and add its hash to a tokens file')
    .argument('<file>', "the agents' tokens file; created if missing")
    .argument('<name>', "the token's owner, as shown in logs")
    .option('--role <role,...>', 'read, rows or operate', 'read')
    .option('--save', "store the token for this user's commands instead of printing it")
    .option('--json', 'print JSON: { file, name, roles, token }')
    .action(async (file: string, name: string, options: NewTokenOptions) => {
      const { addToken } = await import('./access-tokens.ts')
      await addToken(file, name, options, context)
    })
  access
    .command('list')
    .description('validate a tokens file and list its tokens')
    .argument('<file>', "the agents' tokens file")
    .option('--json', 'print JSON: [ { name, roles, mark } ]')
    .action(async (file: string, options: { json?: true }) => {
      const { listTokens } = await import('./access-tokens.ts')
      await listTokens(file, options.json === true, context)
    })
}
