/** The entry point of the `murmur` executable. */
import { errorCodes } from '../base/thrown.js'
import { bugReport, FAILED } from './failure.js'

// The reader of a pipe may close it (`murmur events | head`). Commands that run until stopped then
// stop, as on Ctrl-C. Other commands run to completion, so that they clean up and return the right
// exit code.
let isRead = true
process.stdout.on('error', (error) => {
  const [code = ''] = errorCodes(error)
  if (code === 'EPIPE' || !isRead) {
    if (isRead) process.emit('SIGTERM', 'SIGTERM')
    isRead = false
    return
  }
  process.stderr.write(
    `murmur: Cannot write the output (${code}). Check whether the disk is full.\n`,
  )
  process.exit(FAILED)
})

// Ignore a closed pipe or full disk on stderr: finishing the command matters more than its
// messages.
process.stderr.on('error', () => undefined)

process.on('uncaughtException', (error) => {
  process.stderr.write(bugReport(error))
  process.exit(FAILED)
})

// Assume failure until the command returns. There is no top-level await, because old Node versions
// must be able to parse this file.
process.exitCode = FAILED
void called(process.argv.slice(2)).then((code) => {
  process.exitCode = code
})

async function called(args: readonly string[]): Promise<number> {
  if (args[0] === 'agent') {
    const { runAgentAlone } = await import('./agent-main.js')
    return runAgentAlone(args)
  }
  const { run } = await import('./run.js')
  return run(args)
}
