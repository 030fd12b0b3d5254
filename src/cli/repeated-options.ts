/**
 * Detects an option that takes one value and is given twice with different values. Commander keeps
 * the last one. `murmur agent` refuses that, because it would lose a setting. Other commands warn.
 */
import { inspect } from 'node:util'
import type { Command, Option } from 'commander'

/** The flags that lost a value, by the root command of the command line. */
const overriddenFlags = new WeakMap<Command, Set<string>>()

/** Watches the options of each subcommand that the command line selects. */
export function watchRepeatedOptions(program: Command): Command {
  const flags = new Set<string>()
  overriddenFlags.set(program, flags)
  const watch = (command: Command): Command => {
    for (const option of command.options)
      if ((option.required || option.optional) && !option.variadic)
        watchOption(command, option, () => flags.add(option.long ?? option.flags))
    return command.hook('preSubcommand', (_, subcommand) => void watch(subcommand))
  }
  return watch(program)
}

/**
 * A value is lost if a later one changes the result to what it would be alone. That never happens to
 * an option whose parser collects its values, so such options need no declaration.
 */
function watchOption(command: Command, option: Option, onOverridden: () => void): void {
  let previous: { readonly value: unknown } | undefined
  command.on(`option:${option.name()}`, (text: string | null) => {
    const stored: unknown = command.getOptionValue(option.attributeName())
    // `--kv` is the same as `--kv true`.
    const value = stored === true ? 'true' : stored
    if (previous !== undefined && !isSameValue(previous.value, value)) {
      const alone: unknown = text === null ? value : option.parseArg?.(text, option.defaultValue)
      if (isSameValue(alone ?? value, value)) onOverridden()
    }
    previous = { value }
  })
}

/** Compares the printed forms, because a parsed value may contain functions. */
function isSameValue(a: unknown, b: unknown): boolean {
  const inFull = { depth: null, maxArrayLength: null, maxStringLength: null }
  return inspect(a, inFull) === inspect(b, inFull)
}

/** Returns the flags of such options. Messages omit their values, which may be secret tokens. */
export function listRepeatedOptions(program: Command): string[] {
  return [...(overriddenFlags.get(program) ?? [])]
}
