/** Declares `murmur top`. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { defineQueryCommand, type QueryOptions } from '../../../cli/query-options.ts'

export const commands: FeatureCommands = { groups: { 'Inspect and operate': [addTopCommand] } }

function addTopCommand(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'top', 'show a live view of problems, nodes, ring changes and locks')
    .addHelpText('after', TOP_NOTES)
    .action(async (options: QueryOptions) => {
      const { showTop } = await import('./top.ts')
      await showTop(options, context)
    })
}

const TOP_NOTES = `
The first lines show the most serious problem, its impact and the first step to fix it. Press a
letter to sort the nodes, the same letter to reverse the order, the arrow keys to scroll, and q or
Ctrl-C to quit. If the output is not a terminal, it is printed once.

Examples:
  murmur top
  murmur top --api 10.0.0.2:7980
`
