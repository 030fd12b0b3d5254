/**
 * The agent's log interface, for events and messages. An application may supply a winston or pino
 * logger, which receives the same fields as the log of `murmur agent` (see `own-log.ts`).
 */
import type { HostId } from '../../gossip/identity.js'
import { toldStep, type AdvisedStep } from '../../base/advice.js'
import { renderMessage, type MessageStyle, type MessageText } from '../../base/message.js'
import { shown } from '../../base/shown.js'
import { eventText } from './event-text.js'
import { tell } from './journal.js'
import { fieldsOf, type Announcement, type LogLevel } from './saying.js'

/** The destination of an agent's events and messages. */
export interface Log {
  /** The minimum severity to write. It can be changed at runtime. Optional in a custom log. */
  level?: LogLevel
  /** Whether this level is enabled. Cheap to call. */
  writes(level: LogLevel): boolean
  event(said: Announcement): void
  /**
   * Logs a message.
   * @param steps the message's advice in structured form
   */
  say(level: LogLevel, message: string, steps?: readonly AdvisedStep[]): void
  /**
   * Returns a log whose messages identify one agent, since several agents may share a log. Optional
   * in a custom log.
   */
  child?(speaker: Speaker): Log
  /** How `logMessage` spells commands and settings. The agent sets it; omit it in your own log. */
  readonly style?: MessageStyle
  /** How many lines were dropped because their reader was gone or too slow. */
  readonly dropped: number
  /**
   * Registers a callback that receives the number of dropped lines, before the first event after
   * the gap.
   */
  onGap(then: (lines: number) => void): void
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
export interface Speaker {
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

/** Creates a log that passes lines of enabled levels to `write`. */
export function logOver(
  writes: (level: LogLevel) => boolean,
  write: (logged: LoggedLine) => void,
  speaker?: Speaker,
): Log {
  return {
    ...silentLog,
    writes,
    event: (said) => {
      const { time, level } = said
      if (!writes(level)) return
      const message = eventText(said, speaker?.hostId ?? undefined)
      write({ time, level, message, fields: fieldsOf(said) })
    },
    say: (level, message, steps) => {
      if (!writes(level)) return
      const advice = steps === undefined ? {} : { steps: steps.map(toldStep) }
      const time = new Date().toISOString()
      const { name, hostId } = speaker ?? {}
      const who = speaker === undefined ? {} : { node: name, hostId, agent: name }
      write({ time, level, message, fields: { ...advice, ...who } })
    },
    child: (of) => logOver(writes, write, of),
  }
}

/**
 * Wraps the application's logger as a `Log`.
 *
 * @throws {TypeError} if the logger is of no supported kind
 */
export function logOf(given: Log | WinstonLogger | PinoLogger): Log {
  if (isLog(given)) return given
  if (isWinston(given)) return logToWinston(given)
  if (isPino(given)) return logToPino(given)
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
  const nameOf = (level: LogLevel): string => (isSyslog && level === 'warn' ? 'warning' : level)
  return logOver(
    (level) => logger.isLevelEnabled?.(nameOf(level)) ?? true,
    ({ time, level, message, fields }) =>
      tell((entry) => logger.log(entry), {
        ...{ time, ...fields },
        ...{ level: nameOf(level), message: shown(message) },
      }),
  )
}

/** Pino adds the time and the level itself. */
function logToPino(logger: PinoLogger): Log {
  return logOver(
    (level) => logger.isLevelEnabled?.(level) ?? true,
    ({ level, message, fields }) => tell((said) => logger[level](said, shown(message)), fields),
  )
}

const isLog = (given: unknown): given is Log => has(given, 'event', 'say')
const isWinston = (given: unknown): given is WinstonLogger => has(given, 'log')
const isPino = (given: unknown): given is PinoLogger => has(given, 'error', 'warn', 'info', 'debug')

/** A runtime check, because JavaScript callers can pass anything. */
function has(given: unknown, ...methods: readonly string[]): boolean {
  if (typeof given !== 'object' || given === null) return false
  return methods.every((name) => typeof Reflect.get(given, name) === 'function')
}
