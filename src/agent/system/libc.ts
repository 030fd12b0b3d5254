/** The calls of Linux's C library that Node.js does not offer. Only this file uses `node:ffi`. */
import type * as Ffi from 'node:ffi'
import type { Millis } from '../../base/machine.ts'

export interface Libc {
  /** Returns the time of a clock of `clock_gettime`, or NaN if the kernel lacks that clock. */
  readClock(clockId: number): Millis
  fcntl(descriptor: number, command: number, argument: number): number
}

/** With other word sizes, a `timespec` has another layout. */
const ARCHITECTURES: readonly string[] = ['x64', 'arm64', 'loong64', 'ppc64', 'riscv64', 's390x']

let loaded: { readonly libc: Libc | undefined } | undefined

/** Returns undefined on other systems, and if `node:ffi` is switched off or not permitted. */
export function getLibc(): Libc | undefined {
  return (loaded ??= { libc: loadLibc() }).libc
}

function loadLibc(): Libc | undefined {
  if (process.platform !== 'linux' || !ARCHITECTURES.includes(process.arch)) return undefined
  try {
    // Without a path, this finds the library that Node runs on, be it glibc or musl.
    const { clock_gettime: getTime, fcntl } = loadFfi().dlopen(null, {
      clock_gettime: { arguments: ['int32', 'buffer'], return: 'int32' },
      fcntl: { arguments: ['int32', 'int32', 'int32'], return: 'int32' },
    }).functions
    const timespec = new BigInt64Array(2)
    const readClock = (clockId: number): Millis =>
      getTime(clockId, timespec) === 0 ? Number(timespec[0]) * 1e3 + Number(timespec[1]) / 1e6 : NaN
    return { readClock, fcntl }
  } catch {
    return undefined
  }
}

/**
 * Drops the warning that the module is experimental, which no user can act on. No code of the
 * application runs meanwhile. One that imports the module itself has had that warning by now.
 */
function loadFfi(): typeof Ffi {
  // oxlint-disable-next-line typescript/unbound-method -- only put back
  const { emitWarning } = process
  process.emitWarning = () => undefined
  try {
    return process.getBuiltinModule('node:ffi')
  } finally {
    process.emitWarning = emitWarning
  }
}
