/** Declares `murmur history` and `murmur convergence`. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { integerParser, wholeSecondsParser } from '../../../cli/numbers.ts'
import { defineQueryCommand } from '../../../cli/query-options.ts'
import type { ConvergenceOptions } from './convergence.ts'
import type { HistoryOptions } from './history.ts'

export const commands: FeatureCommands = {
  groups: { 'Inspect and operate': [addHistoryCommand, addConvergenceCommand] },
}

/** Each probe takes one of the 4,096 events that an agent retains for its followers. */
const MAX_PROBES = 100

function addHistoryCommand(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'history', 'show what happened, as all agents recorded it')
    .argument('[node]', 'only what concerns this node: a name, host ID or address')
    .option('--since <TIME>', 'the start (default: an hour before the end)')
    .option('--until <TIME>', 'the end (default: now)')
    .option('--all', 'list the entries, in place of the incidents')
    .addHelpText('after', HISTORY_NOTES)
    .action(async (node: string | undefined, options: HistoryOptions) => {
      const { printHistory } = await import('./history.ts')
      await printHistory(node, options, context)
    })
}

const HISTORY_NOTES = `
TIME is a time of day (03:10), an age (90s, 30m, 2h, 7d), or ISO 8601. Without a zone, it is in
the time zone of this command, like the output. The range includes the whole second, minute or
day that ends it. Each incident is one line, with its start and its length.

The settings historyEpochs and historyBytes mean something else: they limit the past ring records,
and have no effect on this history.

Examples:
  murmur history --since 03:00 --until 03:30
  murmur history n3 --since 30d
  murmur history --since 1d --json | jq '.incidents[] | select(.kind == "down")'
`

function addConvergenceCommand(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'convergence', 'measure how fast gossip reaches every member')
    .option('--count <N>', 'send this many probes (default: 1)', integerParser(1, MAX_PROBES))
    .option(
      '--timeout <SECONDS>',
      'wait up to this long for each probe (default: 10)',
      wholeSecondsParser(1, 120),
    )
    .option('--report <FILE>', "write an HTML report with the curve, beside the simulator's")
    .addHelpText('after', CONVERGENCE_NOTES)
    .action(async (options: ConvergenceOptions) => {
      const { measureConvergence } = await import('./convergence.ts')
      await measureConvergence(options, context)
    })
}

const CONVERGENCE_NOTES = `
The agent publishes a probe by ordinary gossip, and then asks each member when it arrived. The exit
status is 1 if a member did not get it, or still has other members or another ring at the timeout.
Members that are down or only gossip are unmeasured, and it is also 1 unless those that agree are a
majority of the ring's members, or without a ring of the known agents.

Examples:
  murmur convergence
  murmur convergence --count 20 --report convergence.html
  murmur convergence --json | jq '.probes[].slowestMs'
`
