/** The command `murmur`: its arguments, this process, an exit code. */
import { errorCodes } from '../base/thrown.js'
import { bugReport, FAILED } from './failure.js'

// The reader of a pipe may stop reading (`murmur events | head`). What goes on until it is stopped ends then, as at
// Ctrl-C. Other work goes on to its end, for only that has the right exit code, and leaves nothing behind.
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

// Its messages may find no reader, or no room on the disk: what the command does matters more.
process.stderr.on('error', () => undefined)

process.on('uncaughtException', (error) => {
  process.stderr.write(bugReport(error))
  process.exit(FAILED)
})

// Until the command says how it went. An old Node has to read this file, so nothing is awaited here.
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
