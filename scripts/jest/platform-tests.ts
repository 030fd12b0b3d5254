/**
 * Selects the tests that can reach sockets, disks, processes or threads, into which the soak injects
 * stalls. The other tests only compute.
 */
import { listImported } from './imports.ts'

const PLATFORM_MODULE =
  /^(node:(child_process|dgram|dns|fs|http|https|net|tls|worker_threads)|classic-level)(\/|$)/
/** These import the whole agent, but replace its sockets and disks, so their imports do not count. */
const SIMULATORS = [
  /^simulations\/(?!command\/)/,
  /^test\/agent\/virtual-agent\.ts$/,
  /^test\/features\/kv\/core\/data-cluster\//,
  /^test\/harness\/fleet\//,
]

/**
 * Whether a test imports a platform module, directly or through other files.
 *
 * @param test a path relative to the project
 */
export function isPlatformTest(test: string) {
  const imported = listImported([test], (path) => !SIMULATORS.some((each) => each.test(path)))
  return imported.values().some((path) => PLATFORM_MODULE.test(path))
}
