/**
 * Tells systemd that the agent is ready (`Type=notify`), then again and again that its event loop turns
 * (`WatchdogSec=`). systemd takes datagrams at a Unix socket, which Node cannot send, so its own command
 * `systemd-notify` is run for each of them, for a few milliseconds.
 */
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Environment } from '../../client/own-token.js'
import { errorText } from '../../base/thrown.js'
import type { Log } from '../events/log.js'
import type { Agent } from '../running.js'

const run = promisify(execFile)

/** Longest that the command may run: it waits for up to 5 s until systemd has read its datagram. */
const PATIENCE_MS = 10_000
/**
 * Pause after a try that failed, since systemd was busy with a reload or the host short of memory. By the
 * next regular beat systemd might have ended a healthy agent.
 */
const AGAIN_MS = 3000

/**
 * Tells systemd until the agent has ended.
 *
 * @param env of a process that has a NOTIFY_SOCKET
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

/** Tells systemd one thing. @returns why that failed; undefined where it did not */
async function failureOf(word: string, env: Environment): Promise<string | undefined> {
  try {
    // Where there is no memory for a process Node throws here, and no promise rejects.
    await run('systemd-notify', [word], { env, timeout: PATIENCE_MS })
    return undefined
  } catch (error) {
    return errorText(error).trim()
  }
}

/** Milliseconds between two signs of life: half of what systemd allows (sd_watchdog_enabled(3)). */
function beatOf({ WATCHDOG_USEC, WATCHDOG_PID }: Environment): number | undefined {
  const isOurs = WATCHDOG_PID === undefined || Number(WATCHDOG_PID) === process.pid
  const micros = Number(WATCHDOG_USEC)
  return isOurs && micros > 0 ? micros / 2000 : undefined
}
