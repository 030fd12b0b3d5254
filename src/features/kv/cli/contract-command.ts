/** Defines `murmur contract`, which runs the conformance tests against a storage engine. */
import { Option, type Command } from 'commander'
import { MAX_STORAGE_KEY_BYTES } from '../../../base/storage.js'
import type { CommandContext } from '../../../cli/command-context.js'
import type { ContractOptions } from './rows/contract.js'
import { integerParser } from '../../../cli/numbers.js'

const NOTES = `
The engine must be empty, and is left empty. A module gets a fresh directory for each rule. The last
rule tests durability by killing a second process while it writes. See docs/engines.md for how to
write an engine.

Exit code: 0 if all rules pass, 1 if one fails, 2 if the engine cannot be tested.

Examples:
  murmur contract ./sqlite.mjs
  murmur contract ./lmdb.mjs --key-bytes 1900
  murmur contract unix:/run/rows.sock
`

export function addContractCommand(program: Command, context: CommandContext): void {
  program
    .command('contract')
    .description('run the conformance tests against a storage engine')
    .argument('<engine>', 'a module or unix:PATH, as for murmur agent --storage')
    .option(
      '--key-bytes <N>',
      'longest key to test: your longest row key plus 74 bytes',
      integerParser(1, MAX_STORAGE_KEY_BYTES),
      MAX_STORAGE_KEY_BYTES,
    )
    .option('--json', 'print JSON: [ { rule, problem } ]; problem is null if the rule passes')
    .addOption(new Option('--until-killed <DIRECTORY>', 'internal: write until killed').hideHelp())
    .addHelpText('after', NOTES)
    .action(async (engine: string, options: ContractOptions) => {
      const { testEngine, writeUntilKilled } = await import('./rows/contract.js')
      if (options.untilKilled === undefined) await testEngine(engine, options, context)
      else await writeUntilKilled(engine, options.untilKilled, context)
    })
}
