/** Defines `murmur key`, which manages the keys that encrypt traffic between agents. */
import type { Command } from 'commander'
import { type CommandContext, printLine } from '../../../cli/command-context.ts'
import { defineQueryCommand, jsonOption, type QueryOptions } from '../../../cli/query-options.ts'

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
  const addKeyringCommand = (
    name: string,
    description: string,
    run: 'addKey' | 'checkKeyring',
  ): Command =>
    key
      .command(name)
      .description(description)
      .argument('<file>', 'the keyring file')
      .addOption(jsonOption())
      .action(async (file: string, options: { json?: true }) => {
        const keyringCommands = await import('./keyring-commands.ts')
        printLine(context.out, await keyringCommands[run](file, options.json === true))
      })
  addKeyringCommand('new', 'create a keyring, or add a key to one', 'addKey')
  addKeyringCommand('check', 'validate a keyring and list its key fingerprints', 'checkKeyring')
  defineQueryCommand(key, 'status', "show each agent's keys and the next rotation step")
    .addHelpText('after', STATUS_NOTES)
    .action(async (options: QueryOptions) => {
      const { printKeyStatus } = await import('./key-status.ts')
      await printKeyStatus(options, context)
    })
}
