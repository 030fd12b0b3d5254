/**
 * The agent's log interface, for events and messages. An application may supply a winston or pino
 * logger, which receives the same fields as the log of `murmur agent` (see `agent-log.ts`).
 */
import { formatIsoTime } from './iso-time.ts'
import type { HostId } from '../../gossip/identity.ts'
import { toApiStep, type AdvisedStep } from '../../base/text/advice.ts'
import { renderMessage, type MessageStyle, type MessageText } from '../../base/text/message.ts'
import { redactDeep } from '../../base/text/secrets.ts'
import { escapeText } from '../../base/text/escape-text.ts'
import type { LogFileProblem } from '../../reports/findings/node-findings.ts'
import { formatEvent } from './event-text.ts'
import { callListenerSafely } from './journal.ts'
import { getEventFields, type EmittedEvent, type LogLevel } from './event-types.ts'

/** The destination of an agent's events and messages. */
export interface Log {
  /** The minimum severity to write. It can be changed at runtime. Optional in a custom log. */
  level?: LogLevel
  /** Whether this level is enabled. Cheap to call. */
  writes(level: LogLevel): boolean
  event(data: EmittedEvent): void
  /**
   * Logs a message.
   * @param steps the message's advice in structured form
   */
  say(level: LogLevel, message: string, steps?: readonly AdvisedStep[]): void
  /**
   * Returns a log whose messages identify one agent, since several agents may share a log. Optional
   * in a custom log.
   */
  child?(identity: LogIdentity): Log
  /** How `logMessage` spells commands and settings. The agent sets it; omit it in your own log. */
  readonly style?: MessageStyle
  /** How many lines were dropped because their reader was gone or too slow. */
  readonly dropped: number
  /**
   * Registers a callback that receives the number of dropped lines, before the first event after
   * the gap.
   */
  onGap(listener: (lines: number) => void): void
  /**
   * Registers a callback that receives the problem when the log file starts to fail, and undefined
   * when it works again. Optional in a custom log.
   */
  onFileProblem?(listener: (problem: LogFileProblem | undefined) => void): void
  /** Resolves when all lines are written, or writing has timed out. */
  close(): Promise<void>
}

/** Logs a message that may contain commands and settings. */
export function logMessage(
  log: Pick<Log, 'say' | 'style'>,
  level: LogLevel,
  text: MessageText,
  steps?: readonly AdvisedStep[],
): void {
  log.say(level, renderMessage(text, log.style), steps)
}

/** Returns a view of `log` with the given style. Several agents may share the log itself. */
export function withStyle(log: Log, style: MessageStyle): Log {
  if (log === silentLog) return log
  return new Proxy(log, {
    get: (target, key) => {
      const value: unknown = key === 'style' ? style : Reflect.get(target, key)
      if (typeof value !== 'function') return value
      return (...args: unknown[]): unknown => Reflect.apply(value, target, args)
    },
    set: (target, key, value) => Reflect.set(target, key, value),
  })
}

/**
 * The agent that log messages are attributed to. The fields are read when each message is logged.
 */
export interface LogIdentity {
  name: string
  /** Null until the node has been created. */
  hostId: HostId | null
}

/** An event or a message with all its fields. */
export interface LogEntry {
  readonly level: string
  readonly message: string
  readonly [field: string]: unknown
}

/** A logger of winston, or another one whose method `log` takes all fields as one object. */
export interface WinstonLogger {
  log(entry: LogEntry): unknown
  isLevelEnabled?(level: string): boolean
  readonly levels?: object
}

/**
 * A pino logger, or any logger with one method per level that takes fields and a message, such as
 * bunyan or Fastify's.
 */
export interface PinoLogger extends Readonly<Record<LogLevel, PinoMethod>> {
  isLevelEnabled?(level: string): boolean
}
type PinoMethod = (fields: object, message: string) => unknown

/** Discards everything. The default for embedded agents. */
export const silentLog: Log = {
  writes: () => false,
  event: () => undefined,
  say: () => undefined,
  dropped: 0,
  onGap: () => undefined,
  close: () => Promise.resolve(),
}

/** One log line before formatting. */
export interface LoggedLine {
  /** ISO 8601, UTC. */
  readonly time: string
  readonly level: LogLevel
  readonly message: string
  /** The other fields of a JSON log line. */
  readonly fields: Readonly<Record<string, unknown>>
}

/** Creates a log that passes lines of enabled levels to `write`, without their secrets. */
export function createLog(
  isEnabled: (level: LogLevel) => boolean,
  write: (logged: LoggedLine) => void,
  identity?: LogIdentity,
): Log {
  return {
    ...silentLog,
    writes: isEnabled,
    event: (data) => {
      const { time, level } = data
      if (!isEnabled(level)) return
      const message = formatEvent(data, identity?.hostId ?? undefined)
      write(redactDeep({ time, level, message, fields: getEventFields(data) }))
    },
    say: (level, message, steps) => {
      if (!isEnabled(level)) return
      const advice = steps === undefined ? {} : { steps: steps.map(toApiStep) }
      const time = formatIsoTime(Date.now())
      const { name, hostId } = identity ?? {}
      const identityFields = identity === undefined ? {} : { node: name, hostId, agent: name }
      write(redactDeep({ time, level, message, fields: { ...advice, ...identityFields } }))
    },
    child: (childIdentity) => createLog(isEnabled, write, childIdentity),
  }
}

/**
 * Wraps the application's logger as a `Log`.
 *
 * @throws {TypeError} if the logger is of no supported kind
 */
export function adaptLogger(logger: Log | WinstonLogger | PinoLogger): Log {
  if (isLog(logger)) return logger
  if (isWinston(logger)) return logToWinston(logger)
  if (isPino(logger)) return logToPino(logger)
  throw new TypeError(
    'The option `log` must be a winston logger, a pino logger, or the result of `openLog`.',
  )
}

/**
 * Messages are escaped, because they can contain names from other nodes and the logger may print
 * them verbatim.
 */
function logToWinston(logger: WinstonLogger): Log {
  // With winston's syslog levels, `warn` is called `warning`.
  const isSyslog = logger.levels !== undefined && 'warning' in logger.levels
  const toWinstonLevel = (level: LogLevel): string =>
    isSyslog && level === 'warn' ? 'warning' : level
  return createLog(
    (level) => logger.isLevelEnabled?.(toWinstonLevel(level)) ?? true,
    ({ time, level, message, fields }) =>
      callListenerSafely((entry) => writeToWinston(logger, entry), {
        time,
        ...fields,
        level: toWinstonLevel(level),
        message: escapeText(message),
      }),
  )
}

/**
 * Winston's `log` lets `defaultMeta` overwrite the entry's fields, such as the `service` of
 * `service.up`. Its `write` does not, but needs the level under a symbol.
 */
function writeToWinston(logger: WinstonLogger, entry: LogEntry): unknown {
  if (!hasDefaultMeta(logger)) return logger.log(entry)
  return logger.write({ ...logger.defaultMeta, ...entry, [Symbol.for('level')]: entry.level })
}

function hasDefaultMeta(
  logger: object,
): logger is { readonly defaultMeta: object; write(entry: object): unknown } {
  return hasMethods(logger, 'write') && 'defaultMeta' in logger && Boolean(logger.defaultMeta)
}

/** Pino adds the time and the level itself. */
function logToPino(logger: PinoLogger): Log {
  return createLog(
    (level) => logger.isLevelEnabled?.(level) ?? true,
    ({ level, message, fields }) =>
      callListenerSafely((data) => logger[level](data, escapeText(message)), fields),
  )
}

const isLog = (logger: unknown): logger is Log => hasMethods(logger, 'event', 'say')
const isWinston = (logger: unknown): logger is WinstonLogger => hasMethods(logger, 'log')
const isPino = (logger: unknown): logger is PinoLogger =>
  hasMethods(logger, 'error', 'warn', 'info', 'debug')

/** A runtime check, because JavaScript callers can pass anything. */
function hasMethods(logger: unknown, ...methods: readonly string[]): boolean {
  if (typeof logger !== 'object' || logger === null) return false
  return methods.every((name) => typeof Reflect.get(logger, name) === 'function')
}
