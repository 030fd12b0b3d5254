/**
 * Former names of flags and commands. They keep working, and help lists them apart from the current
 * names. For the former names of settings, see `base/released-keys.ts`.
 */
import { Option, type Command } from 'commander'
import { usageError } from './failure.js'

/** The former flag of each renamed flag. */
const FORMER_FLAGS: Readonly<Record<string, string>> = {
  '--max-imbalance': '--bar',
  '--consistency': '--level',
  '--fencing-token': '--fence',
}

export const DEPRECATED_HEADING = 'Deprecated aliases:'

/** An option that takes the same values as `current`, under its former flag. */
export function deprecatedOption(current: Option, formerFlag: string): Option {
  const flag = current.long ?? ''
  const alias = new Option(current.flags.replace(flag, formerFlag), `same as ${flag}`)
  if (current.parseArg !== undefined) alias.argParser(current.parseArg)
  return alias.helpGroup(DEPRECATED_HEADING).hideHelp(current.hidden)
}

/**
 * Adds a renamed option together with its former flag. The action finds the value under the current
 * name, whichever flag was given. Giving both with different values is a usage error.
 */
export function addRenamedOption(command: Command, current: Option): Command {
  const flag = current.long ?? ''
  const formerFlag = FORMER_FLAGS[flag]
  if (formerFlag === undefined) throw new TypeError(`${flag} has no former name`)
  const alias = deprecatedOption(current, formerFlag)
  const values = new Map<Option, unknown>()
  for (const option of [current, alias]) {
    command.addOption(option).on(`option:${option.name()}`, () => {
      const value: unknown = command.getOptionValue(option.attributeName())
      command.setOptionValueWithSource(current.attributeName(), value, 'cli')
      values.set(option, value)
      if (new Set(values.values()).size > 1)
        throw usageError(
          `${formerFlag} is a deprecated alias of ${flag}, which has a different value. Remove one.`,
        )
    })
  }
  return command
}

/** Keeps the former names of subcommands working. @param formerNames by current name */
export function addDeprecatedCommands(
  parent: Command,
  formerNames: Readonly<Record<string, string>>,
): void {
  const listAliased = () => parent.commands.filter((command) => command.aliases().length > 0)
  // A feature may add aliases later. The help lists them all under one heading.
  if (listAliased().length === 0)
    parent.addHelpText('after', () => {
      const lines = listAliased().map(
        (each) => `  ${each.alias().padEnd(8)}  same as ${each.name()}`,
      )
      return `\n${DEPRECATED_HEADING}\n${lines.join('\n')}`
    })
  for (const command of parent.commands) {
    const former = formerNames[command.name()]
    if (former !== undefined) command.alias(former)
  }
}
