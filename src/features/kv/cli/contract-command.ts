/** Defines `murmur contract`, which tests a storage engine or an external store. */
import { Option, type Command } from 'commander'
import { MAX_STORAGE_KEY_BYTES } from '../../../base/storage.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { ContractOptions } from './rows/contract.ts'
import { usageError } from '../../../cli/failure.ts'
import { integerParser } from '../../../cli/numbers.ts'

const NOTES = `
An engine must be empty, and is left empty. A module gets a fresh directory for each rule. The last
rule tests durability by killing a second process while it writes. See docs/engines.md for how to
write an engine.

With --store, the command starts beside each of up to five local agents. The test crashes stores,
and joins, decommissions and replaces nodes. It takes one to three minutes on two idle cores. It
stops at the first broken rule, and adds code, key, section, cause, log and skipped to the JSON. See
docs/own-data.md for the test interface that the store must offer.

Exit code: 0 if all rules pass, 1 if one fails, 2 if the tests cannot run.

Examples:
  murmur contract ./sqlite.mjs
  murmur contract ./lmdb.mjs --key-bytes 1900
  murmur contract unix:/run/rows.sock
  murmur contract --store 'python3 store.py'
`

export function addContractCommand(program: Command, context: CommandContext): void {
  program
    .command('contract')
    .description('run the conformance tests against a storage engine or an external store')
    .argument('[engine]', 'a module or unix:PATH, as for murmur agent --storage')
    .addOption(
      new Option(
        '--store <COMMAND>',
        'test the external store that this shell command starts',
      ).conflicts('keyBytes'),
    )
    .option(
      '--key-bytes <N>',
      'longest key to test: your longest row key plus 74 bytes',
      integerParser(1, MAX_STORAGE_KEY_BYTES),
      MAX_STORAGE_KEY_BYTES,
    )
    .option('--json', 'print JSON: [ { rule, problem } ]; problem is null if the rule passes')
    .addOption(new Option('--until-killed <DIRECTORY>', 'internal: write until killed').hideHelp())
    .addHelpText('after', NOTES)
    .action(async (engine: string | undefined, options: ContractOptions & { store?: string }) => {
      const { store = '', json = false } = options
      if ((engine === undefined) === (store === ''))
        throw usageError('Name either a storage engine, or an external store with --store COMMAND.')
      if (engine === undefined) {
        const { testStore } = await import('./store-contract/test-store.ts')
        return testStore(store, json, context)
      }
      const { testEngine, writeUntilKilled } = await import('./rows/contract.ts')
      if (options.untilKilled === undefined) return testEngine(engine, options, context)
      return writeUntilKilled(engine, options.untilKilled, context)
    })
}
