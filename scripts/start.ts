/**
 * `npm start`: runs a real cluster with a ring and sample rows on this machine. Installs and builds
 * what is missing, then runs `murmur local up` until it exits or is interrupted.
 */
import { spawn } from 'node:child_process'
import { constants } from 'node:os'
import { build } from './build.ts'
import { root } from './run.ts'

/** Ctrl-C arrives twice, from the terminal and from npm. Signals within this time count as one. */
const SIGNAL_DEBOUNCE_MS = 1_000

if (await build({ library: false }))
  runCli(['local', 'up', '--watch', '--sample', '--dir', '.murmur'])
else {
  console.error('The build failed: see above.')
  process.exitCode = 1
}

/**
 * Runs the CLI with the user's extra arguments, and exits with its status. The CLI gets its own
 * process group, so that it receives each signal only once, forwarded from here.
 */
function runCli(args: readonly string[]) {
  const all = ['dist/murmur.js', ...args, ...process.argv.slice(2)]
  const child = spawn(process.execPath, all, { cwd: root, stdio: 'inherit', detached: true })
  let last = -Infinity
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      const now = performance.now()
      if (now - last > SIGNAL_DEBOUNCE_MS) child.kill(signal)
      last = now
    })
  }
  process.on('SIGWINCH', () => child.kill('SIGWINCH'))
  child.on('error', (error) => {
    console.error(`The cluster could not be started: ${error.message}`)
    process.exitCode = 1
  })
  child.on('exit', (code, signal) =>
    process.exit(code ?? 128 + constants.signals[signal ?? 'SIGKILL']),
  )
}
