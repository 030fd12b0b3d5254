/**
 * `murmur agent`: its flags are made from the declarations of the settings. Commander does not check
 * their values; `agent/configuration/configuration.ts` does, for flags, variables and files alike.
 */
import type { Command } from 'commander'
import { CommanderError, Option } from 'commander'
import { documentedName, flagName, validRange, type Setting } from '../base/settings.js'
import { agentSettings } from '../agent/configuration/settings.js'
import type { CommandContext } from './command-context.js'
import { deprecatedOption } from './deprecated-names.js'

const NOTES = `
Every flag is also a variable (--data-dir is MURMUR_DATA_DIR) and a key of the --config file
(dataDir); flags win over variables, and variables over the file. After SIGTERM the others see at
once that the node goes down, and it comes back as the same node. After SIGINT they forget the node
until it starts again. A second signal ends the agent at once.

Examples:
  murmur agent                                          alone on loopback, data in ./murmur-data
  murmur agent --name db1 --bind 10.0.0.1:7946 --seeds db2.lan:7946,db3.lan:7946
  murmur agent --config /etc/murmur/agent.yaml --log-format json
  murmur agent --config /etc/murmur/agent.yaml --check   read it, resolve its seeds, start nothing
`

type Start = (flags: Record<string, unknown>, context: CommandContext) => Promise<void>

/** Imports the agent when it is started: the other commands do not need it. */
const importAndStart: Start = async (flags, context) => {
  const { startAgent } = await import('./agent-start.js')
  await startAgent(flags, context)
}

export function agentCommand(
  program: Command,
  context: CommandContext,
  start = importAndStart,
): void {
  const command = program
    .command('agent')
    .description('run one agent in the foreground')
    .optionsGroup('Flags:')
    .addHelpText('after', NOTES)
  const settings = Object.entries<Setting>(agentSettings)
  for (const [key, setting] of settings)
    command.addOption(flagOf(documentedName(key, setting), setting))
  command
    .addOption(new Option('--check', 'say what the agent would do with these settings, and end'))
    .addOption(new Option('--help-all', "show the protocol's own numbers too"))
    .on('option:help-all', () => printWholeHelp(command))
    .action((flags: Record<string, unknown>) => start(flags, context))
  for (const [key, setting] of settings) {
    if (setting.name !== undefined)
      command.addOption(deprecatedOption(flagOf(setting.name, setting), flagName(key)))
  }
}

function printWholeHelp(command: Command): void {
  for (const option of command.options) option.hideHelp(false)
  command.outputHelp()
  throw new CommanderError(0, 'commander.helpDisplayed', '')
}

/** The flag of a setting. A flag for a list may be repeated: `--seeds a --seeds b` is `--seeds a,b`. */
export function flagOf(key: string, setting: Setting): Option {
  const option = new Option(`${flagName(key)}${placeholder(setting)}`, helpOf(setting))
  if (setting.kind === 'list') {
    option.argParser((value: string, before: string | undefined) =>
      before === undefined ? value : `${before}${setting.between ? '\n' : ','}${value}`,
    )
  }
  return setting.rare === true ? option.hideHelp() : option
}

function placeholder(setting: Setting): string {
  switch (setting.kind) {
    case 'number':
      return ` <${setting.unit === '' ? 'N' : setting.unit}>`
    case 'text':
      return ` <${setting.shape}>`
    case 'choice':
      return ` <${setting.choices.join('|')}>`
    case 'flag':
      return ' [true|false]'
    case 'list':
      return ` <${setting.shape},...>`
  }
}

function helpOf(setting: Setting): string {
  const range = setting.kind === 'number' ? [validRange(setting)] : []
  const usual = String(setting.default)
  const notes = [...range, ...(usual === '' ? [] : [`default ${usual}`])]
  return notes.length === 0 ? setting.why : `${setting.why} (${notes.join('; ')})`
}
