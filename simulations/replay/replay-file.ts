/** `murmur replay`: reads a segment of a recording, replays it, and prints the report. */
import { errorMessage } from '../../src/base/text/error-details.ts'
import { escapeDeep, escapeText } from '../../src/base/text/escape-text.ts'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { OperatorError } from '../../src/agent/failure.ts'
import { RecordedSegment, Recording } from '../../src/features/recording/agent/recording.ts'
import { Replayer, type StopCondition } from './replayer.ts'
import { getVersion } from '../../src/agent/system/release.ts'
import { CommandFailure, usageError } from '../../src/cli/failure.ts'
import { createColours, type CommandContext } from '../../src/cli/command-context.ts'
import type { ReplayFlags } from './flags.ts'
import { listInputs } from './input-list.ts'
import { formatReplayReport } from './report-lines.ts'
import { createReplayReport, type ReplayReport } from './report.ts'
import { NodeLegend, formatReplayedStep } from './step-lines.ts'

/** @throws {CommandFailure} if the replay differs from the recording, or the file cannot be read */
export async function replayFile(
  file: string,
  flags: ReplayFlags,
  context: CommandContext,
): Promise<void> {
  const recording = openOrList(await readRecordingFile(file, context.cwd), file, flags, context)
  const replayer = new Replayer(recording)
  const replay = replayer.run(
    toStopCondition(flags, recording.header.wall),
    createStepPrinter(flags, context, recording),
  )
  const report = createReplayReport(file, recording, replayer, replay)
  const lines = flags.json
    ? [JSON.stringify(report, null, 2)]
    : formatReplayReport(escapeDeep(report), createColours(context))
  context.out.write(`${lines.join('\n')}\n`)
  const failure = describeFailure(report, flags)
  if (failure !== undefined) throw new CommandFailure(failure)
}

async function readRecordingFile(file: string, cwd: string): Promise<Uint8Array> {
  try {
    return await readFile(resolve(cwd, file))
  } catch (error) {
    throw new CommandFailure(`cannot read ${file}: ${errorMessage(error)}.`)
  }
}

/**
 * Opens the recording. If only another build can re-execute it, prints its header and inputs, and
 * then throws the error that names that build's version.
 */
function openOrList(
  bytes: Uint8Array,
  file: string,
  flags: ReplayFlags,
  context: CommandContext,
): Recording {
  try {
    return new Recording(bytes, file, getVersion())
  } catch (error) {
    if (error instanceof OperatorError && error.code === 'recording.version') {
      const segment = new RecordedSegment(bytes, file, getVersion())
      const out = flags.json ? context.err : context.out
      for (const line of listInputs(segment, toStopCondition(flags, segment.header.wall)))
        out.write(`${escapeText(line)}\n`)
    }
    throw error
  }
}

/** @param start the start of the segment, in epoch milliseconds */
function toStopCondition({ until, untilEvent }: ReplayFlags, start: number): StopCondition {
  if (until !== undefined && untilEvent !== undefined)
    throw usageError('--until and --until-event cannot be combined.')
  if (untilEvent !== undefined) return { kind: 'event', event: untilEvent }
  if (until === undefined) return { kind: 'end' }
  if (until.kind === 'after') return { kind: 'time', wall: start + until.millis }
  if (until.wall >= start) return { kind: 'time', wall: until.wall }
  throw new CommandFailure(
    `the file begins at ${new Date(start).toISOString()}, after that time. Replay an older ` +
      'segment (FILE.1, FILE.2 and so on).',
  )
}

/** Returns a callback that prints each step, if `--trace` is set. */
function createStepPrinter(
  flags: ReplayFlags,
  context: CommandContext,
  { header, node }: Recording,
): Parameters<Replayer['run']>[1] {
  if (!flags.trace) return undefined
  const legend = new NodeLegend(node)
  const out = flags.json ? context.err : context.out
  return (step) =>
    out.write(`${formatReplayedStep(step, header.now, legend).map(escapeText).join('\n')}\n`)
}

/**
 * Returns the error with which the command exits after printing the report; undefined on success.
 */
function describeFailure(report: ReplayReport, { untilEvent }: ReplayFlags): string | undefined {
  const { stopped, file, step, steps, difference, recordedHash, traceHash } = report
  if (stopped === 'difference')
    return `step ${difference?.step ?? 0} differs from the recording: this build behaves differently.`
  if (stopped === 'damaged')
    return `${file} is corrupt after step ${step}; the output above is valid.`
  if (stopped === 'time' || stopped === 'event') return undefined
  if (stopped === 'end' && recordedHash !== traceHash)
    return `the trace hash differs from the recorded one: ${file} has been altered.`
  if (untilEvent === undefined) return undefined
  return `no ${untilEvent} event occurred in these ${steps} steps; --trace shows all events.`
}
