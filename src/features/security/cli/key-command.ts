/** Defines `murmur key`, which manages the keys that encrypt traffic between agents. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.js'
import { jsonOption } from '../../../cli/query-command.js'
import { defineQueryCommand, type QueryOptions } from '../../../cli/query-command.js'

const NOTES = `
All agents of a cluster use the same keyring file: murmur agent --keyring FILE. Its first key
encrypts, and all its keys decrypt. Anyone who can read the file can join the cluster as a full
member, so give it mode 0600 and never commit it to a repository.

Examples:
  murmur key new /etc/murmur/keyring      create a keyring, or append a key to an existing one
  murmur key check /etc/murmur/keyring    validate it and list its key fingerprints
  murmur key status                       show each agent's keys and the next rotation step
`

const STATUS_NOTES = `
A node's first key encrypts, and all its keys decrypt. The four digits after a key ID are the key's
fingerprint: if they differ, the keys differ. The output ends with the next step for enabling
encryption or rotating the key.

Examples:
  murmur key status
  murmur key status --json | jq -r '.nodes[] | select(.encryption != "require") | .name'
`

export function addKeyCommand(program: Command, context: CommandContext): void {
  const key = program
    .command('key')
    .description('manage the keys that encrypt traffic between agents')
    .addHelpText('after', NOTES)
  addKeyringCommand(
    key,
    context,
    'new',
    'create a keyring, or add a key to one',
    async (file, json) => {
      const { addKey } = await import('./keyring-commands.js')
      return addKey(file, json)
    },
  )
  addKeyringCommand(
    key,
    context,
    'check',
    'validate a keyring and list its key fingerprints',
    async (file, json) => {
      const { checkKeyring } = await import('./keyring-commands.js')
      return checkKeyring(file, json)
    },
  )
  defineQueryCommand(key, 'status', "show each agent's keys and the next rotation step")
    .addHelpText('after', STATUS_NOTES)
    .action(async (options: QueryOptions) => {
      const { printKeyStatus } = await import('./key-status.js')
      await printKeyStatus(options, context)
    })
}

/**
 * Adds a subcommand that works on a keyring file.
 * @param run returns the text to print
 */
function addKeyringCommand(
  key: Command,
  context: CommandContext,
  name: string,
  description: string,
  run: (file: string, json: boolean) => Promise<string>,
): void {
  key
    .command(name)
    .description(description)
    .argument('<file>', 'the keyring file')
    .addOption(jsonOption())
    .action(async (file: string, options: { json?: true }) => {
      context.out.write(`${await run(file, options.json === true)}\n`)
    })
}
