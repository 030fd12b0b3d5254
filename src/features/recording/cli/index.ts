/** Defines `murmur replay`. The implementation is imported lazily. */
import { InvalidArgumentError, type Command } from 'commander'
import type { ReplayFlags } from '../../../../simulations/replay/flags.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { hintAtTimeUnits, parseQuantity } from '../../../base/text/quantity.ts'

const NOTES = `
Create a recording with murmur agent --record FILE. FILE is the newest segment; FILE.1, FILE.2 and
so on are older. Each segment can be replayed on its own. TIME is either +SECONDS from the start of
the segment, or a date and time such as 2026-03-01T08:33:12.5Z (local time if it has no zone).
The exit code is 1 if the replay diverges from the recording or the file cannot be read.
A recording from another version is not replayed: its inputs are listed, and the exit code is 1.

Examples:
  murmur replay n1.rec
  murmur replay n1.rec --until-event member.down
  murmur replay n1.rec --until +12.5 --trace
  murmur replay n1.rec.3 --until 2026-03-01T08:33:12Z --json
`

export const commands: FeatureCommands = { groups: { 'Simulate and replay': [addReplayCommand] } }

function addReplayCommand(program: Command, context: CommandContext): void {
  program
    .command('replay')
    .description("replay an agent's recording and inspect its state at any time")
    .argument('<FILE>', 'a segment of a recording')
    .option('--until <TIME>', 'stop at this time', parseReplayTime)
    .option('--until-event <KIND>', 'stop after the first event of this kind, such as member.down')
    .option('--trace', 'print every step')
    .option('--json', 'print JSON (stable; see docs/recording.md)')
    .addHelpText('after', NOTES)
    .action(async (file: string, flags: ReplayFlags) => {
      const { replayFile } = await import('../../../../simulations/replay/replay-file.ts')
      await replayFile(file, flags, context)
    })
}

export function parseReplayTime(text: string): ReplayFlags['until'] {
  const seconds = /^\+\d/.test(text) ? parseQuantity(text.slice(1), 's') : undefined
  if (seconds !== undefined) return { kind: 'after', millis: seconds * 1000 }
  // A bare date would be parsed as UTC rather than local time.
  const time = /^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00` : text
  const wall = /^\d{4}-\d\d-\d\d/.test(time) ? Date.parse(time) : NaN
  if (!Number.isNaN(wall)) return { kind: 'at', wall }
  const hint = text.startsWith('+') ? hintAtTimeUnits(text.slice(1), 's') : ''
  throw new InvalidArgumentError(
    `Expected +SECONDS or a time such as 2026-03-01T08:33:12.5Z${hint}.`,
  )
}
