/**
 * Names, flags and help of the lock commands. The implementations are imported
 * lazily.
 */
import { Option, type Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { LockListOptions } from './list.ts'
import type { LockFlags } from './lock.ts'
import type { OnOptions } from './on.ts'
import { apiOption, jsonOption } from '../../../cli/query-options.ts'
import { secondsParser, integerParser } from '../../../cli/numbers.ts'
import { LOCK_EXIT_CODES } from './exit-codes.ts'

export function addLockCommands(program: Command, context: CommandContext): void {
  defineLockCommand(program, context)
  defineLocksCommand(program, context)
  defineOnCommand(program, context)
}

const LOCK_NOTES = `
The command receives the lock's name in MURMUR_LOCK and its fencing token in MURMUR_TOKEN. The token
increases with every grant, so a store can use it to reject late writes from a former holder.

The lock is released when the command exits, even if murmur itself was killed before that. If the
lock is lost, the command receives SIGTERM, then SIGKILL after 0.8 s, before anyone else gets it.

For a scheduled job on several hosts, use --keep so that a host whose timer fires late still finds
the lock held. Choose a time longer than the clock skew and shorter than the interval between runs.

Exit code: that of the command, or 128 plus the number of the signal that killed it, or:
${LOCK_EXIT_CODES.map(({ code, meaning }) => `  ${String(code).padEnd(5)}${meaning}`).join('\n')}
  2    usage error

Examples:
  murmur lock nightly-report -- ./report.sh
  murmur lock nightly-report --try -E 0 --keep 30 -- ./report.sh     in a cron job on every host
  murmur lock counter -- sh -c 'echo $(($(cat n) + 1)) > n'
`

function defineLockCommand(program: Command, context: CommandContext): void {
  program
    .command('lock')
    .description('run a command while holding a cluster-wide lock')
    .argument('<name>', 'name of the lock, such as nightly-report')
    .argument('<command...>', 'after --: the command to run')
    .usage('[options] <name> -- <command...>')
    .addOption(apiOption())
    .addOption(
      new Option('--wait <SECONDS>', 'timeout for acquiring the lock (default: none)')
        .argParser(secondsParser())
        .conflicts('try'),
    )
    .option('--try', 'fail at once if the lock is held')
    .addOption(
      new Option(
        '--keep <SECONDS>',
        'hold the lock at least this long, even if the command exits sooner',
      ).argParser(secondsParser()),
    )
    .option(
      '--note <TEXT>',
      'note shown in lock listings (default: the process ID and the command)',
    )
    .addOption(
      new Option(
        '-E, --conflict-exit-code <N>',
        'exit silently with N if another holder has the lock (default: 75)',
      ).argParser(integerParser(0, 255)),
    )
    .addHelpText('after', LOCK_NOTES)
    .action(async (name: string, command: string[], options: LockFlags) => {
      const { runLockCommand } = await import('./lock.ts')
      await runLockCommand(name, command, options, context)
    })
}

const LOCKS_NOTES = `
Examples:
  murmur locks
  murmur locks --holder n3
  murmur locks --prefix doc: --watch
  murmur explain lock nightly-report       the lock's state at each lock voter
`

function defineLocksCommand(program: Command, context: CommandContext): void {
  program
    .command('locks')
    .description('list held locks with their holders and waiters')
    .addOption(apiOption())
    .option('--holder <NODE>', 'only locks held by this node')
    .option('--prefix <TEXT>', 'only locks whose names have this prefix')
    .option('-w, --watch', 'print changes until Ctrl-C')
    .addOption(jsonOption())
    .addHelpText('after', LOCKS_NOTES)
    .action(async (options: LockListOptions) => {
      const { listLocks } = await import('./list.ts')
      await listLocks(options, context)
    })
}

const ON_NOTES = `
The command runs once per event, one run at a time. It receives the event's name in MURMUR_EVENT, the
node in MURMUR_NODE and MURMUR_HOST_ID, and the event as one line of JSON on standard input. <event>
can be a comma-separated list, and each name can end with *. docs/api.md lists the events.
member.* includes member.facts, which reports every change of any agent's metadata.

With --once, start the same murmur on against several agents. Only the first one to acquire a lock
for the event runs the command. If that agent dies within 30 seconds, another one runs the command
again, even if it had finished, so the command must be idempotent.

Examples:
  murmur on member.down --once -- ./page-on-call.sh
  murmur on member.up,member.down,member.left -- jq -r .node
`

function defineOnCommand(program: Command, context: CommandContext): void {
  program
    .command('on')
    .description('run a command for each matching event')
    .argument('<event>', 'event names, such as member.down or member.up,member.down')
    .argument('<command...>', 'after --: the command to run')
    .usage('[options] <event> -- <command...>')
    .addOption(apiOption())
    .option('--once', 'run it on only one of the agents that have the same handler')
    .addHelpText('after', ON_NOTES)
    .action(async (event: string, command: string[], options: OnOptions) => {
      const { runOnEvents } = await import('./on.ts')
      await runOnEvents(event, command, options, context)
    })
}
