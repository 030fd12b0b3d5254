/** Warnings about an application's callbacks, locks and signals, which must be seen without a log. */
import { warnOnce } from '../../base/warn-once.ts'
import { silentLog, type Log } from './log.ts'

/**
 * Logs a warning. If the application passed no log, emits a process warning instead, once per cause.
 *
 * @param cause kept for the life of the process, so it must not contain a key, a count or a time
 */
export function warnApplication(log: Log, cause: string, text: string): void {
  if (log === silentLog) warnOnce(cause, text)
  else log.say('warn', text)
}
