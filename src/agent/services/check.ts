/** Asks a service whether it works, by HTTP or by a command. Whatever a check does, it ends in time and takes little. */
import { spawn } from 'node:child_process'
import { get as getPlain } from 'node:http'
import { get as getSecure } from 'node:https'
import type { Millis } from '../../base/machine.js'
import { errorText } from '../../base/thrown.js'

/** What a check says. */
export interface CheckResult {
  readonly ok: boolean
  /** The beginning of what it wrote, in one line. */
  readonly words: string
}

/** What is kept of an answer; the rest is read and dropped, or the check would wait for ever. */
const KEPT = 1024
/** A longer page is not read to its end: it may have none. */
const PAGE_MOST = 1024 * 1024

/**
 * Asks for a page.
 *
 * @param url answers from 200 to 399 are well, and 429, which says that there is much to do
 * @param signal ends it before its time
 */
export function checkHttp(
  url: string,
  patience: Millis,
  signal: AbortSignal,
): Promise<CheckResult> {
  if (!URL.canParse(url)) return Promise.resolve({ ok: false, words: `GET ${url}: invalid URL` })
  return new Promise((resolve) => {
    const headers = { 'user-agent': 'murmur-check', connection: 'close' }
    // A certificate names no address, and whether a server works does not depend on who has signed for it.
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
    // Without a listener Node closes such a connection, and tells nobody.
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

/** The exit codes of Nagios: 0 is well, and 1 a warning, with which a service still works. */
const WELL: readonly (number | null)[] = [0, 1]

/** Runs a command of the shell. What it has begun ends with it. @param signal ends it before its time */
export function checkCommand(
  command: string,
  patience: Millis,
  signal: AbortSignal,
): Promise<CheckResult> {
  return new Promise((resolve) => {
    // A group of its own, so that all that it started can be ended.
    const child = spawn('/bin/sh', ['-c', command], {
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    child.on('error', (error) => resolve({ ok: false, words: errorText(error) }))
    // It could not be started, and the error follows.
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
        // All of it has ended already.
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
      // What it wrote just before its end has still to be read.
      setImmediate(() => {
        // One that it left in another group may hold them open for ever.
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

/** Calls `end` when the time is over, or nobody waits any more. @returns what calls it off */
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

/** Gathers the beginning of a text that comes in pieces. */
function keep() {
  let text = ''
  return {
    add: (piece: Buffer): void => {
      if (text.length < KEPT) text += piece.toString('utf8', 0, KEPT)
    },
    /** In one line, without what would move the cursor of a terminal. */
    words: () => text.replace(/[\p{Cc}\p{Zl}\p{Zp}\s]+/gu, ' ').trim(),
  }
}
