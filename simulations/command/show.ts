/**
 * `--show messages`: selects the messages of a simulated run that are printed before its outcome.
 */
import { InvalidArgumentError, Option, type Command } from 'commander'
import { escapeText } from '../../src/base/text/escape-text.ts'
import { parseQuantity } from '../../src/base/text/quantity.ts'
import type { TranscriptFilter } from '../swarm/transcript.ts'

export interface ShowOptions {
  readonly show?: 'messages'
  readonly of?: readonly string[]
  readonly during?: NonNullable<TranscriptFilter['during']>
}

/** Adds --show, --of and --during to a command. */
export function addShowOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--show <messages>', 'print the last 200 messages before the failure or the end')
        .choices(['messages'])
        .conflicts('json'),
    )
    .addOption(
      new Option('--of <NODE,...>', 'show only messages from or to these nodes')
        .argParser((text) => text.split(','))
        .conflicts('json'),
    )
    .addOption(
      new Option('--during <FROM-TO>', 'show only these seconds of the run, such as 12-14.5')
        .argParser(parseTimeRange)
        .conflicts('json'),
    )
}

/** Returns undefined if no messages are to be shown. */
export function toTranscriptFilter({
  show,
  of,
  during,
}: ShowOptions): TranscriptFilter | undefined {
  return (show ?? of ?? during) === undefined ? undefined : { of: of ?? [], during: during ?? null }
}

export function formatTranscript(lines: readonly string[]): string {
  return lines.length === 0 ? '' : `${lines.map(escapeText).join('\n')}\n\n`
}

function parseTimeRange(text: string): NonNullable<TranscriptFilter['during']> {
  const [, from = '', to = ''] = /^([^-]+)-([^-]+)$/.exec(text) ?? []
  const toMillis = (time: string): number => 1000 * (parseQuantity(time, 's') ?? NaN)
  const span = { from: toMillis(from), to: toMillis(to) }
  if (span.from <= span.to) return span
  throw new InvalidArgumentError('Expected two times in seconds, such as 12-14.5.')
}
