/**
 * Notifies systemd that the agent is ready (`Type=notify`), and then periodically that its event
 * loop is alive (`WatchdogSec=`). Node cannot send Unix datagrams, so each notification runs
 * `systemd-notify`, which takes a few milliseconds.
 */
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Environment } from '../../client/own-token.js'
import { errorText } from '../../base/thrown.js'
import type { Log } from '../events/log.js'
import type { Agent } from '../running.js'

const run = promisify(execFile)

/** The command itself waits up to 5 s for systemd to read its datagram. */
const PATIENCE_MS = 10_000
/**
 * A notification can fail while systemd reloads or memory is short. Waiting for the next regular
 * one could let the watchdog kill a healthy agent.
 */
const AGAIN_MS = 3000

/**
 * Sends notifications until the agent stops.
 *
 * @param env must contain NOTIFY_SOCKET
 */
export async function tellSystemd(agent: Agent, env: Environment, say: Log['say']): Promise<void> {
  const over = new AbortController()
  const end = (): void => over.abort()
  const isOver = (): boolean => over.signal.aborted
  agent.ended.then(end, end)
  await agent.ready.catch(end)
  const beats = beatOf(env)
  let word = '--ready'
  let isTold = true
  while (!isOver()) {
    const failure = await failureOf(word, env)
    if (failure === undefined) {
      if (beats === undefined) return
      word = 'WATCHDOG=1'
    } else if (isTold && !isOver()) {
      say('warn', `Cannot notify systemd of the agent's state, retrying: ${failure}.`)
    }
    isTold = failure === undefined
    const pause = isTold ? beats : Math.min(AGAIN_MS, beats ?? AGAIN_MS)
    await sleep(pause, undefined, { signal: over.signal, ref: false }).catch(() => undefined)
  }
}

/** @returns the error message, or undefined on success */
async function failureOf(word: string, env: Environment): Promise<string | undefined> {
  try {
    // Node throws synchronously if there is no memory to spawn a process.
    await run('systemd-notify', [word], { env, timeout: PATIENCE_MS })
    return undefined
  } catch (error) {
    return errorText(error).trim()
  }
}

/**
 * Returns half of the watchdog timeout in milliseconds (sd_watchdog_enabled(3)), or undefined if
 * the watchdog is off.
 */
function beatOf({ WATCHDOG_USEC, WATCHDOG_PID }: Environment): number | undefined {
  const isOurs = WATCHDOG_PID === undefined || Number(WATCHDOG_PID) === process.pid
  const micros = Number(WATCHDOG_USEC)
  return isOurs && micros > 0 ? micros / 2000 : undefined
}
