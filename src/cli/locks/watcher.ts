/**
 * Takes over from a `murmur lock` that was killed. The command keeps running and keeps the lock,
 * because it inherited the connection. This process terminates the command if the agent's
 * heartbeats stop or the stream ends, as `murmur lock` would have. With TLS it cannot read the
 * stream, but traffic is evidence enough: an agent whose lease is expiring stops sending.
 *
 * Argument: the command's PID, or its negated process group ID.
 */
import { Socket } from 'node:net'
import { SILENCE } from '../../cluster/locks/times.js'
import { endWith, send, statOf } from './ending.js'
import { INHERITED } from './guard.js'

const target = Number(process.argv[2])

/**
 * Checks for a zombie too: in a container whose init process reaps no children, an exited process
 * stays in the process table and still accepts signals.
 */
const hasEnded = (): boolean => statOf(Math.abs(target))[0] === 'Z' || !send(target, 0)

const lost = (): void => {
  connection.removeAllListeners('data')
  // Keep the connection open, and so the lock held, until the command has exited.
  void endWith(target).then(() => process.exit())
}
const connection = new Socket({ fd: INHERITED, readable: true, writable: false })
let silence = setTimeout(lost, SILENCE)
connection.on('data', (said) => {
  if (hasEnded()) process.exit()
  // An agent that is shutting down sends `lost`, then waits for the command to exit.
  if (said.includes('"event":"lost"')) return lost()
  clearTimeout(silence)
  silence = setTimeout(lost, SILENCE)
})
connection.on('end', lost)
connection.on('error', lost)
