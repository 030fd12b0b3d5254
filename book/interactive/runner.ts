/** Runs a change in a worker, which can be terminated whatever the reader has typed. */
import type { Order, Outcome } from './change.ts'

declare global {
  /** The text of the worker, once `toys/worker.js` is loaded. */
  var murmurationToys: string | undefined
}
/** Set by mdBook. */
declare const path_to_root: string

/** In seconds; many times what the slowest change of the book takes. */
const LIMIT = 90

const MISSING =
  'The toys could not be loaded: `npm run book` puts them beside the pages. The command above runs the same in a terminal.'
const LATE = `No end after ${LIMIT} s, so the run was stopped. Does your change make a loop that never ends, or very much more work?`

let address: string | undefined

/** A page opened from disk cannot fetch a file or start it as a worker, but it can load a script. */
function loaded(): Promise<string | undefined> {
  if (address !== undefined) return Promise.resolve(address)
  return new Promise((resolve) => {
    const script = document.createElement('script')
    script.src = `${path_to_root}toys/worker.js`
    script.addEventListener('error', () => resolve(undefined))
    script.addEventListener('load', () => {
      const text = new Blob([globalThis.murmurationToys ?? ''], { type: 'text/javascript' })
      resolve((address ??= URL.createObjectURL(text)))
    })
    document.head.append(script)
  })
}

/** @param signal lets the reader stop the run */
export async function outcomeOf(order: Order, signal: AbortSignal): Promise<Outcome> {
  let worker: Worker | undefined
  let timer: ReturnType<typeof setTimeout> | undefined
  const outcome = await new Promise<Outcome>((resolve) => {
    const stop = (why: string): void => resolve({ kind: 'stopped', why })
    const begin = (from: string | undefined): void => {
      if (from === undefined) return stop(MISSING)
      if (signal.aborted) return
      timer = setTimeout(stop, LIMIT * 1000, LATE)
      worker = new Worker(from)
      worker.addEventListener('message', ({ data }: MessageEvent<Outcome>) => resolve(data))
      worker.addEventListener('error', ({ message }) => stop(`The run broke off: ${message}.`))
      worker.postMessage(order)
    }
    signal.addEventListener('abort', () => stop('You have stopped the run.'))
    loaded()
      .then(begin)
      .catch(() =>
        stop('This browser starts no worker here. The command above runs in a terminal.'),
      )
  })
  clearTimeout(timer)
  worker?.terminate()
  return outcome
}
