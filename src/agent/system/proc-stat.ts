/** Reads what Linux tells about a process. */
import { readFileSync } from 'node:fs'

/**
 * Returns the fields of /proc/PID/stat after the name: state, parent, process group and so on.
 * Empty if the process is gone or the system is not Linux.
 */
export function readProcStat(pid: number): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)?.split(' ') ?? []
  } catch {
    return []
  }
}
