/**
 * Notifies systemd that the agent is ready (`Type=notify`), and then periodically that its event
 * loop is alive (`WatchdogSec=`). Node cannot send Unix datagrams, so each notification runs
 * `systemd-notify`, which takes a few milliseconds.
 */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Environment } from '../../client/user-token.ts'
import { errorMessage } from '../../base/text/error-details.ts'
import type { Log } from '../events/log.ts'
import type { AgentCore } from '../agent-interface.ts'
import type { Scope } from '../system/scope.ts'

const execFileAsync = promisify(execFile)

/** The command itself waits up to 5 s for systemd to read its datagram. */
const NOTIFY_TIMEOUT_MS = 10_000
/**
 * A notification can fail while systemd reloads or memory is short. Waiting for the next regular
 * one could let the watchdog kill a healthy agent.
 */
const RETRY_DELAY_MS = 3000

// ANCHOR: notify
/**
 * Sends notifications from when the agent is ready until the scope closes.
 *
 * @param env must contain NOTIFY_SOCKET
 */
export async function notifySystemd(
  scope: Scope,
  agent: Pick<AgentCore, 'ready'>,
  env: Environment,
  log: Log['say'],
): Promise<void> {
  try {
    await agent.ready
  } catch {
    return
  }
  const watchdogIntervalMs = getWatchdogInterval(env)
  let message = '--ready'
  let lastSucceeded = true
  for (;;) {
    try {
      // Node throws synchronously if there is no memory to spawn a process.
      await execFileAsync('systemd-notify', [message], { env, timeout: NOTIFY_TIMEOUT_MS })
      if (watchdogIntervalMs === undefined) return
      message = 'WATCHDOG=1'
      lastSucceeded = true
    } catch (error) {
      const failure = errorMessage(error).trim()
      if (lastSucceeded && !scope.isClosed)
        log('warn', `Cannot notify systemd of the agent's state, retrying: ${failure}.`)
      lastSucceeded = false
    }
    const limitMs = lastSucceeded ? Infinity : RETRY_DELAY_MS
    if (!(await scope.sleep(Math.min(limitMs, watchdogIntervalMs ?? limitMs)))) return
  }
}
// ANCHOR_END: notify

/**
 * Returns half of the watchdog timeout in milliseconds (sd_watchdog_enabled(3)), or undefined if
 * the watchdog is off.
 */
function getWatchdogInterval({ WATCHDOG_USEC, WATCHDOG_PID }: Environment): number | undefined {
  const isOurs = WATCHDOG_PID === undefined || Number(WATCHDOG_PID) === process.pid
  const micros = Number(WATCHDOG_USEC)
  return isOurs && micros > 0 ? micros / 2000 : undefined
}
