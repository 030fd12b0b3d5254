/** The former names of flags, for errors and for the flags that a local cluster has stored. */
import { describeRenaming, spellFormerSettings } from '../base/settings/former-settings.ts'
import { flagName } from '../base/settings/settings.ts'
import { usageError } from './failure.ts'

const FORMER_FLAGS = spellFormerSettings(flagName)
  .set('--bar', '--max-imbalance')
  .set('--level', '--consistency')
  .set('--fence', '--fencing-token')

/** Returns `--name` for `--name=value`, and any other word unchanged. */
const withoutValue = (word: string): string => word.replace(/=.*/s, '')

/** Returns a sentence for each former flag among the words of a command line. */
export function describeFormerFlags(words: readonly string[]): string[] {
  return words.map(withoutValue).flatMap((flag) => {
    const present = FORMER_FLAGS.get(flag)
    return present === undefined ? [] : `${flag} ${describeRenaming(present)}.`
  })
}

/** @throws {CommandFailure} if one of the words is a former flag */
export function rejectFormerFlags(words: readonly string[]): void {
  const problems = describeFormerFlags(words)
  if (problems.length > 0) throw usageError(problems.join(' '))
}

/** Renames the former flags of `murmur agent`, and drops a removed one together with its value. */
export function translateFormerFlags(words: readonly string[]): string[] {
  return words.flatMap((word, index) => {
    const flag = withoutValue(word)
    const present = FORMER_FLAGS.get(flag)
    if (present !== undefined) return present === null ? [] : present + word.slice(flag.length)
    const isDroppedValue =
      !word.startsWith('-') && FORMER_FLAGS.get(words[index - 1] ?? '') === null
    return isDroppedValue ? [] : word
  })
}
