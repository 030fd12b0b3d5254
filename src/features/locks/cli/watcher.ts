/**
 * Takes over from a `murmur lock` that was killed. The command keeps running and keeps the lock,
 * because it inherited the connection. This process terminates the command if the agent's
 * heartbeats stop or the stream ends, as `murmur lock` would have. With TLS it cannot read the
 * stream, but traffic is evidence enough: an agent whose lease is expiring stops sending.
 *
 * Arguments: `direct` if it may rely on the end of the lease that the heartbeats name, and then the
 * command's PID, or its negated process group ID.
 */
import { Socket } from 'node:net'
import { HEARTBEAT_TIMEOUT_MS, readHostClock } from '../../../client/lock-deadline.ts'
import { readProcStat } from '../../../agent/system/proc-stat.ts'
import { terminateProcessTree, trySignal } from './process-tree.ts'
import { LOCK_CONNECTION_FD } from './watchdog.ts'

const target = Number(process.argv.at(-1))
const isDirect = process.argv[2] === 'direct'

/**
 * Checks for a zombie too: in a container whose init process reaps no children, an exited process
 * stays in the process table and still accepts signals.
 */
const hasCommandExited = (): boolean =>
  readProcStat(Math.abs(target))[0] === 'Z' || !trySignal(target, 0)

const handleLockLost = (): void => {
  connection.removeAllListeners('data')
  // Keep the connection open, and so the lock held, until the command has exited.
  void terminateProcessTree(target).then(() => process.exit())
}
const connection = new Socket({ fd: LOCK_CONNECTION_FD, readable: true, writable: false })
let heartbeatTimer: NodeJS.Timeout | undefined
/** After a pause, timers run before I/O. The second timer lets data that has arrived be read first. */
const expectHeartbeat = (withinMs: number): void => {
  clearTimeout(heartbeatTimer)
  heartbeatTimer = setTimeout(() => (heartbeatTimer = setTimeout(handleLockLost)), withinMs)
}
expectHeartbeat(HEARTBEAT_TIMEOUT_MS)
connection.on('data', (chunk) => {
  if (hasCommandExited()) process.exit()
  // An agent that is shutting down sends `lost`, then waits for the command to exit.
  if (chunk.includes('"event":"lost"')) return handleLockLost()
  const until = isDirect ? /^.*"until":(\d+)\}/s.exec(chunk.toString())?.[1] : undefined
  expectHeartbeat(
    until === undefined ? HEARTBEAT_TIMEOUT_MS : Math.max(0, Number(until) - readHostClock()),
  )
})
connection.on('end', handleLockLost)
connection.on('error', handleLockLost)
