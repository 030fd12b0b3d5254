/**
 * What an agent logs: events, and messages for people. A program may hand in a logger of its own, of winston or of pino,
 * and gets each of them with the same fields as in the log of `murmur agent`, which `own-log.ts` writes.
 */
import type { HostId } from '../../gossip/identity.js'
import { toldStep, type AdvisedStep } from '../../base/advice.js'
import { renderMessage, type MessageStyle, type MessageText } from '../../base/message.js'
import { shown } from '../../base/shown.js'
import { eventText } from './event-text.js'
import { tell } from './journal.js'
import { fieldsOf, type Announcement, type LogLevel } from './saying.js'

/** Where an agent writes what happens, in words and as events. */
export interface Log {
  /** This level and the graver ones are written; it may be changed. A log of your own may lack it. */
  level?: LogLevel
  /** Whether something of this level is written at all; costs nothing to ask. */
  writes(level: LogLevel): boolean
  event(said: Announcement): void
  /** @param steps the advice in the message as values */
  say(level: LogLevel, message: string, steps?: readonly AdvisedStep[]): void
  /** The same log for one agent, whose messages name it: several agents may share a log. One of your own may lack it. */
  child?(speaker: Speaker): Log
  /** How `logMessage` spells commands and settings. The agent sets it; omit it in your own log. */
  readonly style?: MessageStyle
  /** How many lines were dropped because their reader was gone or too slow. */
  readonly dropped: number
  /** Has `then` called before the first event after a gap, with the number of events that are missing there. */
  onGap(then: (lines: number) => void): void
  /** Resolves when every line was written, or its reader did not take it in time. */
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

/** Whom the messages of an agent name, as it is known when they are said. */
export interface Speaker {
  name: string
  /** null while its node has none yet. */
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

/** A logger of pino, or another one that has a method for each level, for the fields and the message: bunyan, Fastify's. */
export interface PinoLogger extends Readonly<Record<LogLevel, PinoMethod>> {
  isLevelEnabled?(level: string): boolean
}
type PinoMethod = (fields: object, message: string) => unknown

/** For programs that embed an agent and listen to it themselves. */
export const silentLog: Log = {
  writes: () => false,
  event: () => undefined,
  say: () => undefined,
  dropped: 0,
  onGap: () => undefined,
  close: () => Promise.resolve(),
}

/** What is logged at a time. */
export interface LoggedLine {
  /** ISO 8601, UTC. */
  readonly time: string
  readonly level: LogLevel
  readonly message: string
  /** The others that a line of JSON has. */
  readonly fields: Readonly<Record<string, unknown>>
}

/** A log that gives to `write` what its level admits. */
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

/** What a program hands in, as a log. @throws {TypeError} where it is none */
export function logOf(given: Log | WinstonLogger | PinoLogger): Log {
  if (isLog(given)) return given
  if (isWinston(given)) return logToWinston(given)
  if (isPino(given)) return logToPino(given)
  throw new TypeError(
    'The option `log` must be a winston logger, a pino logger, or the result of `openLog`.',
  )
}

/** A logger may print messages as they are, and names in them come from other nodes: these are shown. */
function logToWinston(logger: WinstonLogger): Log {
  // Winston has the levels of syslog too, and there this one is called by its whole name.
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

/** Pino has a time and a level of its own. */
function logToPino(logger: PinoLogger): Log {
  return logOver(
    (level) => logger.isLevelEnabled?.(level) ?? true,
    ({ level, message, fields }) => tell((said) => logger[level](said, shown(message)), fields),
  )
}

const isLog = (given: unknown): given is Log => has(given, 'event', 'say')
const isWinston = (given: unknown): given is WinstonLogger => has(given, 'log')
const isPino = (given: unknown): given is PinoLogger => has(given, 'error', 'warn', 'info', 'debug')

/** Whether a value has these methods: a program in JavaScript may hand in anything. */
function has(given: unknown, ...methods: readonly string[]): boolean {
  if (typeof given !== 'object' || given === null) return false
  return methods.every((name) => typeof Reflect.get(given, name) === 'function')
}
