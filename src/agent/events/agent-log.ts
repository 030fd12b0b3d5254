/**
 * The log of `murmur agent`: winston formats text or JSON lines, and `LineSink` writes them. Events
 * go to standard output and messages to standard error. With a log file, everything goes to the
 * file in order, and errors also to standard error.
 */
import { Writable } from 'node:stream'
import type Winston from 'winston'
import { escapeText } from '../../base/text/escape-text.ts'
import { createFinding, describeFinding } from '../../reports/finding.ts'
import type { LogFileProblem } from '../../reports/findings/node-findings.ts'
import { createRequire, getModuleUrl } from '../system/module-url.ts'
import { LineSink, createLogOutput } from './line-sink.ts'
import {
  createLog,
  logMessage,
  silentLog,
  type Log,
  type LoggedLine,
  type LogIdentity,
} from './log.ts'
import { createFileOutput, type LogFile } from './log-file.ts'
import type { LogLevel } from './event-types.ts'
import { checkOptions } from '../../base/settings/option-names.ts'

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
 * Opens an agent's log. Disposing of it calls `close`.
 *
 * @param winston loaded on demand by default, so that applications with their own logger never load
 *   it
 * @throws {OperatorError} log.unwritable
 */
export function openLog(options: LogOptions, winston = loadWinston()): Log & AsyncDisposable {
  checkOptions(options, { format: true, level: true, out: true, err: true, file: true })
  const log = createLogFor(new LogWriter(options, winston))
  return Object.assign(log, { [Symbol.asyncDispose]: () => log.close() })
}

/** @param identity the fields to add to each line; none for the root log */
function createLogFor(writer: LogWriter, identity?: LogIdentity): Log {
  const isEnabled = (level: LogLevel): boolean => writer.logger.isLevelEnabled(level)
  writer.latestLog = {
    ...createLog(isEnabled, (line) => writer.write(line), identity),
    child: (childIdentity) => createLogFor(writer, childIdentity),
    get level() {
      return writer.level
    },
    set level(level) {
      writer.level = level
      writer.logger.level = level
    },
    get dropped() {
      return writer.droppedLines
    },
    onGap: (listener) => (writer.gapListener = listener),
    onFileProblem: (listener) => writer.watchFileProblems(listener),
    close: () => writer.close(),
  }
  return writer.latestLog
}

type FileProblemListener = (problem: LogFileProblem | undefined) => void

/** The logger, destinations and listeners that a log shares with its children. */
class LogWriter {
  readonly logger: Winston.Logger
  level: LogLevel
  /** The most recently created log, used for messages about logging itself. */
  latestLog: Log = silentLog
  /** Receives the number of lines that the main destination has dropped. */
  gapListener = (count: number): void => this.warnOfDroppedLines(count)
  private readonly mainSink: LineSink
  private readonly errorSink: LineSink
  private fileProblem: LogFileProblem | undefined
  private fileProblemListener: FileProblemListener | undefined

  constructor(options: LogOptions, winston: typeof Winston) {
    const { level, out, err, file } = options
    const mainOutput = file
      ? createFileOutput(file, (problem) => this.handleFileProblem(problem))
      : createLogOutput(out)
    this.mainSink = new LineSink(mainOutput, (count) => this.gapListener(count))
    this.errorSink = new LineSink(createLogOutput(err), (count) => {
      // With a log file, lines dropped from standard error are still in the file.
      if (!file) this.warnOfDroppedLines(count)
    })
    const formats = createFormats(winston, options)
    const transports = [
      createTransport(winston, this.mainSink, formats.main),
      createTransport(winston, this.errorSink, formats.error),
    ]
    // Winston's default format would serialize each entry as JSON, which no transport uses.
    const format = winston.format((entry) => entry)()
    this.logger = winston.createLogger({ level, levels: LEVELS, format, transports })
    this.level = level
  }

  get droppedLines(): number {
    return this.mainSink.dropped + this.errorSink.dropped
  }

  write({ time, level, message, fields }: LoggedLine): void {
    // Scripts may rely on the order of the fields.
    this.logger.log(
      'event' in fields ? { time, level, ...fields, message } : { time, level, message, ...fields },
    )
  }

  /** Calls the listener at once if the file already has a problem. */
  watchFileProblems(listener: FileProblemListener): void {
    this.fileProblemListener = listener
    if (this.fileProblem !== undefined) listener(this.fileProblem)
  }

  async close(): Promise<void> {
    await this.mainSink.close()
    await this.errorSink.close()
  }

  private handleFileProblem(problem: LogFileProblem | undefined): void {
    this.fileProblem = problem
    this.fileProblemListener?.(problem)
    if (problem === undefined) return
    // Deferred, because the sink is in the middle of a write. Errors also go to standard error.
    const finding = createFinding('log.unwritable', problem)
    queueMicrotask(() => logMessage(this.latestLog, 'error', describeFinding(finding)))
  }

  private warnOfDroppedLines(count: number): void {
    this.latestLog.say('warn', describeDroppedLines(count))
  }
}

/** Returns the format of each destination, which also selects the entries that go there. */
function createFormats(
  { format }: typeof Winston,
  options: LogOptions,
): { readonly main: Format; readonly error: Format } {
  const line =
    options.format === 'json'
      ? format.json({ deterministic: false })
      : format.printf(formatTextLine)
  const onlyIf = (predicate: (entry: Entry) => boolean): Format =>
    format.combine(format((entry) => predicate(entry) && entry)(), line)
  return options.file
    ? { main: line, error: onlyIf((entry) => entry.level === 'error') }
    : { main: onlyIf(isEvent), error: onlyIf((entry) => !isEvent(entry)) }
}

function createTransport(
  { transports }: typeof Winston,
  sink: LineSink,
  format: Format,
): Winston.transport {
  // Winston types its transports as interfaces.
  // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment
  return new transports.Stream({ stream: toWritable(sink), format, eol: '\n' })
}

const loadWinston = (): typeof Winston => {
  const require: (name: string) => typeof Winston = createRequire(
    getModuleUrl(import.meta.filename),
  )
  return require('winston')
}

function toWritable(sink: LineSink): Writable {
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

function formatTextLine(entry: Entry): string {
  const { time, level, message } = entry
  return escapeText(
    `${String(time)} ${isEvent(entry) ? level.padEnd(5) : level} ${String(message)}`,
  )
}

function describeDroppedLines(count: number): string {
  return `${count} log lines were dropped because the output was blocked or could not be written.`
}
