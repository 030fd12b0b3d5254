/**
 * Takes over from a `murmur lock` that was killed. The command keeps running and keeps the lock,
 * because it inherited the connection. This process terminates the command if the agent's
 * heartbeats stop or the stream ends, as `murmur lock` would have. With TLS it cannot read the
 * stream, but traffic is evidence enough: an agent whose lease is expiring stops sending.
 *
 * Argument: the command's PID, or its negated process group ID.
 */
import { Socket } from 'node:net'
import { CLIENT_HEARTBEAT_TIMEOUT_MS } from '../../../locks/timing.js'
import { terminateProcessTree, trySignal, readProcStat } from './process-tree.js'
import { LOCK_CONNECTION_FD } from './watchdog.js'

const target = Number(process.argv[2])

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
const heartbeatTimer = setTimeout(handleLockLost, CLIENT_HEARTBEAT_TIMEOUT_MS)
connection.on('data', (chunk) => {
  if (hasCommandExited()) process.exit()
  // An agent that is shutting down sends `lost`, then waits for the command to exit.
  if (chunk.includes('"event":"lost"')) return handleLockLost()
  heartbeatTimer.refresh()
})
connection.on('end', handleLockLost)
connection.on('error', handleLockLost)
