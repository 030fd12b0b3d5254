/**
 * Reads the one clock of Node.js that counts a suspend on Linux. In libuv, `uv_hrtime` is
 * CLOCK_MONOTONIC there, which stands still, and `uv_uptime` reads /proc/uptime, which does not.
 *
 * Other systems need none of this: `uv_hrtime` is `mach_continuous_time` on macOS and the
 * performance counter on Windows, and both keep counting. On macOS, the uptime would even mislead,
 * because libuv derives it from the wall clock. So does gVisor, whose uptime is therefore ignored.
 */
import { readFileSync } from 'node:fs'
import { uptime } from 'node:os'
import type { Millis } from '../../base/machine.ts'
import type { UptimeReading } from '../../base/suspend-counter.ts'

/** Read at load time, before the fake timers of an application's tests can replace it. */
const { hrtime } = process

const PROC_FILE = '/proc/uptime'
/** That file usually shows hundredths of a second. */
const FINE_RESOLUTION_MS: Millis = 10
/**
 * If it cannot read the file, as when no file descriptor is left, libuv returns the whole seconds
 * of CLOCK_BOOTTIME. In a container, that can be the host's uptime instead of the container's.
 */
const COARSE_RESOLUTION_MS: Millis = 1000
/** A reading that takes longer was interrupted, and is repeated. */
const MAX_READ_MS: Millis = 2
const MAX_READS = 10

/** Never changes, and so confirms no suspend. */
const NO_UPTIME: UptimeReading = { lead: 0, resolution: FINE_RESOLUTION_MS, source: 'none' }

/**
 * Returns the function that reads the uptime. gVisor's file is recognized by its second number, the
 * idle time, which is always 0.00. That of lxcfs can be too, but only for a moment.
 */
export function createUptimeReader(
  readFile = readProcFile,
  read = readUptime,
): () => UptimeReading {
  const showsNoIdleTime = (): boolean | undefined => readFile()?.endsWith(' 0.00\n')
  let followsWallClock = showsNoIdleTime() ?? false
  return () => {
    followsWallClock &&= showsNoIdleTime() ?? true
    return followsWallClock ? NO_UPTIME : read()
  }
}

function readUptime(): UptimeReading {
  for (let reads = 1; ; reads++) {
    const before = readMonotonic()
    const seconds = uptime()
    const after = readMonotonic()
    if (after - before > MAX_READ_MS && reads < MAX_READS) continue
    const isWhole = Number.isInteger(seconds)
    return {
      lead: seconds * 1000 - after,
      resolution: (isWhole ? COARSE_RESOLUTION_MS : FINE_RESOLUTION_MS) + MAX_READ_MS,
      source: isWhole && readProcFile() === undefined ? 'CLOCK_BOOTTIME' : PROC_FILE,
    }
  }
}

function readProcFile(): string | undefined {
  try {
    return readFileSync(PROC_FILE, 'latin1') || undefined
  } catch {
    return undefined
  }
}

/** Not `performance.now()`, which the tests of an application often replace. */
function readMonotonic(): Millis {
  return Number(hrtime.bigint()) / 1e6
}
