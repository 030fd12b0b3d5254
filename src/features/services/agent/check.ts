/** Runs HTTP and command health checks, with limits on time and output. */
import { spawn } from 'node:child_process'
import { get as getPlain } from 'node:http'
import { get as getSecure } from 'node:https'
import type { Millis } from '../../../base/machine.js'
import { errorMessage } from '../../../base/error-details.js'

export interface CheckResult {
  readonly ok: boolean
  /** The start of the check's output, on one line. */
  readonly output: string
}

/** Further output is read and discarded, or the check would block on a full pipe. */
const MAX_OUTPUT_CHARS = 1024
/** Reading stops here, because the response may be endless. */
const MAX_RESPONSE_BYTES = 1024 * 1024

/**
 * Requests the URL. Statuses 200 to 399 pass, and so does 429, which only means that the service is
 * busy.
 *
 * @param signal cancels the check
 */
export function checkHttp(
  url: string,
  timeoutMs: Millis,
  signal: AbortSignal,
): Promise<CheckResult> {
  if (!URL.canParse(url)) return Promise.resolve({ ok: false, output: `GET ${url}: invalid URL` })
  return new Promise((resolve) => {
    const headers = { 'user-agent': 'murmur-check', connection: 'close' }
    // The certificate is not verified: it would not name the IP address, and health does not depend
    // on its issuer.
    const request = url.startsWith('https:')
      ? getSecure(url, { agent: false, headers, rejectUnauthorized: false })
      : getPlain(url, { agent: false, headers })
    let hasTimedOut = false
    const cancelTimeout = onTimeoutOrAbort(signal, timeoutMs, (late) => {
      hasTimedOut = late
      request.destroy()
    })
    const finish = (ok: boolean, output: string): void => {
      cancelTimeout()
      const why = hasTimedOut ? `timed out after ${timeoutMs / 1000} s` : output
      resolve({ ok: ok && !hasTimedOut, output: `GET ${url}: ${why}`.trim() })
    }
    request.on('error', (error) => finish(false, errorMessage(error)))
    // Without this listener, Node closes an upgraded connection without any event.
    request.on('upgrade', ({ statusCode }, socket) => {
      socket.destroy()
      finish(false, String(statusCode))
    })
    request.on('response', (response) => {
      const { statusCode: status = 0 } = response
      const collector = createOutputCollector()
      let size = 0
      response.on('data', (chunk: Buffer) => {
        collector.add(chunk)
        size += chunk.length
        if (size > MAX_RESPONSE_BYTES) response.destroy()
      })
      response.on('error', () => undefined)
      response.on('close', () =>
        finish((status >= 200 && status < 400) || status === 429, `${status} ${collector.words()}`),
      )
    })
  })
}

/** As in Nagios: 0 is OK, and 1 is a warning with which the service still works. */
const PASSING_EXIT_CODES: readonly (number | null)[] = [0, 1]

/**
 * Runs a shell command, and kills any processes that it leaves behind.
 * @param signal cancels the check
 */
export function checkCommand(
  command: string,
  timeoutMs: Millis,
  signal: AbortSignal,
): Promise<CheckResult> {
  return new Promise((resolve) => {
    // A separate process group, so that its descendants can be killed too.
    const child = spawn('/bin/sh', ['-c', command], {
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    child.on('error', (error) => resolve({ ok: false, output: errorMessage(error) }))
    // Spawning failed, and the `error` event follows.
    if (child.pid === undefined) return
    const group = -child.pid
    const collector = createOutputCollector()
    child.stdout.on('data', collector.add)
    child.stderr.on('data', collector.add)
    let hasTimedOut = false
    const killGroup = (): void => {
      try {
        process.kill(group, 'SIGKILL')
      } catch {
        // The whole group has already exited.
      }
    }
    const cancelTimeout = onTimeoutOrAbort(signal, timeoutMs, (late) => {
      hasTimedOut = late
      killGroup()
    })
    child.on('exit', (code, killed) => {
      cancelTimeout()
      killGroup()
      const why = hasTimedOut
        ? `timed out after ${timeoutMs / 1000} s`
        : (killed ?? `exit code ${code}`)
      // Let the last output be read first.
      setImmediate(() => {
        // A descendant in another process group could keep the pipes open forever.
        child.stdout.destroy()
        child.stderr.destroy()
        resolve({
          ok: !hasTimedOut && PASSING_EXIT_CODES.includes(code),
          output: `${why} ${collector.words()}`.trim(),
        })
      })
    })
  })
}

/**
 * Calls `end` on timeout or abort.
 * @returns a function that cancels both
 */
function onTimeoutOrAbort(
  signal: AbortSignal,
  timeoutMs: Millis,
  onEnd: (hasTimedOut: boolean) => void,
): () => void {
  const timer = setTimeout(() => onEnd(true), timeoutMs)
  const abort = (): void => onEnd(false)
  if (signal.aborted) abort()
  signal.addEventListener('abort', abort, { once: true })
  return () => {
    clearTimeout(timer)
    signal.removeEventListener('abort', abort)
  }
}

/** Collects the start of a chunked output. */
function createOutputCollector() {
  let text = ''
  return {
    add: (chunk: Buffer): void => {
      if (text.length < MAX_OUTPUT_CHARS) text += chunk.toString('utf8', 0, MAX_OUTPUT_CHARS)
    },
    /** Returns one line, without terminal control characters. */
    words: () => text.replace(/[\p{Cc}\p{Zl}\p{Zp}\s]+/gu, ' ').trim(),
  }
}
