/** Declares `murmur repair status` and `murmur repair now`. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.ts'
import { defineQueryCommand, type QueryOptions } from '../../../cli/query-options.ts'

export function addRepairCommands(program: Command, context: CommandContext): void {
  const repair = program.command('repair').description('inspect or trigger anti-entropy repair')
  defineQueryCommand(
    repair,
    'status',
    'show when each keyspace was last repaired, and which nodes missed writes',
  )
    .addHelpText('after', REPAIR_NOTES)
    .action(async (options: QueryOptions) => {
      const { printRepairStatus } = await import('./repair.ts')
      await printRepairStatus(options, context)
    })
  defineQueryCommand(repair, 'now', 'start a repair ahead of schedule')
    .argument('[keyspace]', 'the keyspace to repair (default: all)')
    .addHelpText('after', REPAIR_NOW_NOTES)
    .action(async (keyspace: string | undefined, options: QueryOptions) => {
      const { repairNow } = await import('./repair.ts')
      await repairNow(keyspace, options, context)
    })
}

const REPAIR_NOW_NOTES = `
Repair runs continuously, starting with the ranges that were repaired longest ago. This command
moves a keyspace to the front of that queue, for example before a backup. It is never required.

Examples:
  murmur repair now
  murmur repair now orders
`

const REPAIR_NOTES = `
You do not have to schedule repairs. A node that was down receives the writes that it missed as
soon as it returns, and reads prefer other replicas until then. "Missed rows" counts the rows that
it still needs; a + means that it also missed rows whose keys were not recorded.

Examples:
  murmur repair status
  murmur repair status --json | jq -r '.behind[].name'
`
