/** Reads the kernel's counters from proc(5). */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'

const MILLIS_PER_TICK = 10

export function readCpuMillis(pid: number): number {
  const line = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const [user, system] = line.slice(line.lastIndexOf(')')).split(' ').slice(12)
  return (Number(user) + Number(system)) * MILLIS_PER_TICK
}

/** Like `readCpuMillis`, to the nanosecond, but without the threads that have ended. */
export function readExactCpuMillis(pid: number): number {
  const nanos = readdirSync(`/proc/${pid}/task`).map((thread) =>
    parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8')),
  )
  return nanos.reduce((sum, each) => sum + each, 0) / 1e6
}

/** Returns the highest resident memory of a process since the previous call. */
export function takePeakMib(pid: number): number {
  const [, kib] = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
  writeFileSync(`/proc/${pid}/clear_refs`, '5')
  return Number(kib) / 1024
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
