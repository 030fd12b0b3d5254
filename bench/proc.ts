/** Reads the kernel's counters from proc(5). */
import { readFileSync } from 'node:fs'

const MILLIS_PER_TICK = 10

export function readCpuMillis(pid: number): number {
  const line = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const [user, system] = line.slice(line.lastIndexOf(')')).split(' ').slice(12)
  return (Number(user) + Number(system)) * MILLIS_PER_TICK
}

/** Returns what all processes of this network namespace have sent on loopback, with headers. */
export function readLoopbackTraffic(): { readonly bytes: number; readonly packets: number } {
  const [, bytes, packets] = /lo: *(\d+) +(\d+)/.exec(readFileSync('/proc/net/dev', 'utf8')) ?? []
  return { bytes: Number(bytes), packets: Number(packets) }
}

/** Returns the bytes that a process has caused to be written to a disk. */
export function readWrittenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
}
