/** Runs HTTP and command health checks, with limits on time and output. */
import { spawn } from 'node:child_process'
import { get as getPlain } from 'node:http'
import { get as getSecure } from 'node:https'
import type { Millis } from '../../base/machine.js'
import { errorText } from '../../base/thrown.js'

export interface CheckResult {
  readonly ok: boolean
  /** The start of the check's output, on one line. */
  readonly words: string
}

/** Further output is read and discarded, or the check would block on a full pipe. */
const KEPT = 1024
/** Reading stops here, because the response may be endless. */
const PAGE_MOST = 1024 * 1024

/**
 * Requests the URL. Statuses 200 to 399 pass, and so does 429, which only means that the service is
 * busy.
 *
 * @param signal cancels the check
 */
export function checkHttp(
  url: string,
  patience: Millis,
  signal: AbortSignal,
): Promise<CheckResult> {
  if (!URL.canParse(url)) return Promise.resolve({ ok: false, words: `GET ${url}: invalid URL` })
  return new Promise((resolve) => {
    const headers = { 'user-agent': 'murmur-check', connection: 'close' }
    // The certificate is not verified: it would not name the IP address, and health does not depend
    // on its issuer.
    const request = url.startsWith('https:')
      ? getSecure(url, { agent: false, headers, rejectUnauthorized: false })
      : getPlain(url, { agent: false, headers })
    let isLate = false
    const forget = ending(signal, patience, (late) => {
      isLate = late
      request.destroy()
    })
    const say = (ok: boolean, words: string): void => {
      forget()
      const why = isLate ? `timed out after ${patience / 1000} s` : words
      resolve({ ok: ok && !isLate, words: `GET ${url}: ${why}`.trim() })
    }
    request.on('error', (error) => say(false, errorText(error)))
    // Without this listener, Node closes an upgraded connection without any event.
    request.on('upgrade', ({ statusCode }, socket) => {
      socket.destroy()
      say(false, String(statusCode))
    })
    request.on('response', (response) => {
      const { statusCode: status = 0 } = response
      const beginning = keep()
      let size = 0
      response.on('data', (piece: Buffer) => {
        beginning.add(piece)
        size += piece.length
        if (size > PAGE_MOST) response.destroy()
      })
      response.on('error', () => undefined)
      response.on('close', () =>
        say((status >= 200 && status < 400) || status === 429, `${status} ${beginning.words()}`),
      )
    })
  })
}

/** As in Nagios: 0 is OK, and 1 is a warning with which the service still works. */
const WELL: readonly (number | null)[] = [0, 1]

/**
 * Runs a shell command, and kills any processes that it leaves behind.
 * @param signal cancels the check
 */
export function checkCommand(
  command: string,
  patience: Millis,
  signal: AbortSignal,
): Promise<CheckResult> {
  return new Promise((resolve) => {
    // A separate process group, so that its descendants can be killed too.
    const child = spawn('/bin/sh', ['-c', command], {
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    child.on('error', (error) => resolve({ ok: false, words: errorText(error) }))
    // Spawning failed, and the `error` event follows.
    if (child.pid === undefined) return
    const group = -child.pid
    const beginning = keep()
    child.stdout.on('data', beginning.add)
    child.stderr.on('data', beginning.add)
    let isLate = false
    const end = (): void => {
      try {
        process.kill(group, 'SIGKILL')
      } catch {
        // The whole group has already exited.
      }
    }
    const forget = ending(signal, patience, (late) => {
      isLate = late
      end()
    })
    child.on('exit', (code, killed) => {
      forget()
      end()
      const why = isLate ? `timed out after ${patience / 1000} s` : (killed ?? `exit code ${code}`)
      // Let the last output be read first.
      setImmediate(() => {
        // A descendant in another process group could keep the pipes open forever.
        child.stdout.destroy()
        child.stderr.destroy()
        resolve({
          ok: !isLate && WELL.includes(code),
          words: `${why} ${beginning.words()}`.trim(),
        })
      })
    })
  })
}

/**
 * Calls `end` on timeout or abort.
 * @returns a function that cancels both
 */
function ending(signal: AbortSignal, patience: Millis, end: (isLate: boolean) => void): () => void {
  const late = setTimeout(() => end(true), patience)
  const abort = (): void => end(false)
  if (signal.aborted) abort()
  signal.addEventListener('abort', abort, { once: true })
  return () => {
    clearTimeout(late)
    signal.removeEventListener('abort', abort)
  }
}

/** Collects the start of a chunked output. */
function keep() {
  let text = ''
  return {
    add: (piece: Buffer): void => {
      if (text.length < KEPT) text += piece.toString('utf8', 0, KEPT)
    },
    /** Returns one line, without terminal control characters. */
    words: () => text.replace(/[\p{Cc}\p{Zl}\p{Zp}\s]+/gu, ' ').trim(),
  }
}
