/**
 * The log of `murmur agent`: winston formats text or JSON lines, and `LineSink` writes them. Events
 * go to standard output and messages to standard error. With a log file, everything goes to the
 * file in order, and errors also to standard error.
 */
import { createRequire } from 'node:module'
import { Writable } from 'node:stream'
import type Winston from 'winston'
import { shown } from '../../base/shown.js'
import { LineSink, outletOf } from './line-sink.js'
import { logOver, type Log, type LoggedLine, type Speaker } from './log.js'
import { fileOutlet, type LogFile } from './log-file.js'
import type { LogLevel } from './saying.js'

/** The format, level and destinations of a log. */
export interface LogOptions {
  readonly format: 'text' | 'json'
  readonly level: LogLevel
  readonly out: NodeJS.WritableStream
  readonly err: NodeJS.WritableStream
  readonly file?: LogFile | undefined
}

type Format = Winston.Logform.Format
type Entry = Winston.Logform.TransformableInfo

/** Most severe first. */
const LEVELS = { error: 0, warn: 1, info: 2, debug: 3 } as const satisfies Record<LogLevel, number>

/**
 * Opens an agent's log.
 *
 * @param winston loaded on demand by default, so that applications with their own logger never load
 *   it
 * @throws {OperatorError} log.unwritable
 */
export function openLog(
  { format: kind, level, out, err, file }: LogOptions,
  winston = load(),
): Log {
  const { createLogger, format, transports } = winston
  const lines = kind === 'json' ? format.json({ deterministic: false }) : format.printf(textOf)
  const onlyIf = (holds: (entry: Entry) => boolean): Format =>
    format.combine(format((entry) => holds(entry) && entry)(), lines)
  let tellGap = (count: number): void => last.say('warn', missing(count))
  const first = new LineSink(file ? fileOutlet(file) : outletOf(out), (count) => tellGap(count))
  const second = new LineSink(outletOf(err), (count) => {
    // With a log file, lines dropped from standard error are still in the file.
    if (!file) last.say('warn', missing(count))
  })
  const to = (sink: LineSink, made: Format): Winston.transport =>
    // Winston types its transports as interfaces.
    // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment
    new transports.Stream({ stream: streamOf(sink), format: made, eol: '\n' })
  const logger = createLogger({
    level,
    levels: LEVELS,
    transports: [
      to(first, file ? lines : onlyIf(isEvent)),
      to(
        second,
        onlyIf((entry) => (file ? entry.level === 'error' : !isEvent(entry))),
      ),
    ],
  })
  const write = ({ time, level: grave, message, fields }: LoggedLine): void =>
    // Keep the field order of released versions.
    void logger.log(
      'event' in fields
        ? { time, level: grave, ...fields, message }
        : { time, level: grave, message, ...fields },
    )
  let least = level
  const logFor = (speaker?: Speaker): Log => ({
    ...logOver((each) => logger.isLevelEnabled(each), write, speaker),
    child: (of) => (last = logFor(of)),
    get level() {
      return least
    },
    set level(next) {
      logger.level = least = next
    },
    get dropped() {
      return first.dropped + second.dropped
    },
    onGap: (then) => (tellGap = then),
    close: async () => {
      await first.close()
      await second.close()
    },
  })
  /** The most recently created log, used for messages about logging itself. */
  let last = logFor()
  return last
}

const load = (): typeof Winston => {
  const require: (name: string) => typeof Winston = createRequire(import.meta.url)
  return require('winston')
}

function streamOf(sink: LineSink): Writable {
  return new Writable({
    decodeStrings: false,
    write: (line: string, _, done) => {
      sink.write(line)
      done()
    },
  })
}

function isEvent(entry: Entry): boolean {
  return 'event' in entry
}

function textOf(entry: Entry): string {
  const { time, level, message } = entry
  return shown(`${String(time)} ${isEvent(entry) ? level.padEnd(5) : level} ${String(message)}`)
}

function missing(lines: number): string {
  return `${lines} log lines were dropped because the output was blocked or could not be written.`
}
