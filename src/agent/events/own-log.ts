/**
 * The log of `murmur agent`: winston makes lines of text or JSON, and `LineSink` writes them. Events go to standard output
 * and messages to standard error. With a file all go there, in their order, and errors to standard error too.
 */
import { createRequire } from 'node:module'
import { Writable } from 'node:stream'
import type Winston from 'winston'
import { shown } from '../../base/shown.js'
import { LineSink, outletOf } from './line-sink.js'
import { logOver, type Log, type LoggedLine, type Speaker } from './log.js'
import { fileOutlet, type LogFile } from './log-file.js'
import type { LogLevel } from './saying.js'

/** How a log is written, and where to. */
export interface LogOptions {
  readonly format: 'text' | 'json'
  readonly level: LogLevel
  readonly out: NodeJS.WritableStream
  readonly err: NodeJS.WritableStream
  readonly file?: LogFile | undefined
}

type Format = Winston.Logform.Format
type Entry = Winston.Logform.TransformableInfo

/** Levels from the gravest on. */
const LEVELS = { error: 0, warn: 1, info: 2, debug: 3 } as const satisfies Record<LogLevel, number>

/**
 * Opens the log of an agent.
 *
 * @param winston is loaded here where it is not given: a program with a logger of its own does without it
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
    // The file has all that standard error lacks.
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
    // In the order of the fields that released builds wrote.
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
  /** Says what concerns the log itself. */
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
