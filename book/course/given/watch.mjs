/**
 * The thread that starts a program of the reader's and looks after it, for the simulator can do nothing
 * while it waits for a line. How the program ended is the last line in the pipe of its answers.
 */
import { spawn } from 'node:child_process'
import { closeSync, writeSync } from 'node:fs'
import { workerData } from 'node:worker_threads'

const LOOK = 100

const { words, cwd, input, output, stepTimeout, pid, waiting } =
  /** @type {import('./pipes.ts').Watched} */ (workerData)

const child = spawn(words[0] ?? '', words.slice(1), { cwd, stdio: [input, output, 2] })
closeSync(input)
Atomics.store(pid, 0, child.pid ?? 0)

// Looks are counted, not time: a machine that slept has not waited.
let seen = 0
let waited = 0
const looking = setInterval(() => {
  const now = Atomics.load(waiting, 0)
  waited = now !== 0 && now === seen ? waited + LOOK : 0
  seen = now
  if (waited >= stepTimeout) child.kill('SIGKILL')
}, LOOK)

child.on('error', (error) => last(`absent ${error.message}`))
child.on('exit', (code, signal) =>
  last(waited >= stepTimeout ? 'silent' : `ended ${signal ?? `status ${code}`}`),
)

/** @param {string} how */
function last(how) {
  clearInterval(looking)
  Atomics.store(pid, 0, 0)
  try {
    writeSync(output, `\0${how}\n`)
  } catch {
    // The parent has exited.
  }
  closeSync(output)
}
