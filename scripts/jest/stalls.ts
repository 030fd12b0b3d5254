/**
 * Blocks the process for a while after each outgoing TCP connection is established, as a busy
 * machine may. Timers then expire before the I/O that they race with, so a test that depends on
 * real time fails reliably. The stalls use no CPU time.
 *
 *     STALL_MS=400 node --import ./scripts/jest/stalls.ts node_modules/jest/bin/jest.js FILE...
 *
 * Jest's worker processes inherit the flag. Programs that a test spawns do not.
 */
import type { Socket } from 'node:net'
import { subscribe } from 'node:diagnostics_channel'

const DEFAULT_STALL_MS = 40

const stallMs = Number(process.env['STALL_MS'] ?? DEFAULT_STALL_MS)
if (!Number.isFinite(stallMs) || stallMs <= 0)
  throw new Error(`STALL_MS must be a positive number of milliseconds: ${process.env['STALL_MS']}`)

/** Nothing notifies this cell, so a wait on it lasts until its timeout. */
const cell = new Int32Array(new SharedArrayBuffer(4))
/** Saved here, because a test may replace the global with a fake timer. */
const realSetImmediate = setImmediate

function stall() {
  Atomics.wait(cell, 0, 0, stallMs)
}

subscribe('net.client.socket', (message) => {
  const { socket } = message as { socket: Socket }
  // The stall is deferred, so that the socket's first bytes are already in transit.
  socket.once('connect', () => realSetImmediate(stall))
})
