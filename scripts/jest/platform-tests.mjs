/**
 * Selects the tests that can reach sockets, disks, processes or threads, into which the soak injects
 * stalls. The other tests only compute.
 */
import { build } from 'esbuild'
import { root } from '../run.mjs'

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
 * @param {readonly string[]} tests paths relative to the project
 * @returns {Promise<string[]>} those that import a platform module, directly or through other files
 */
export async function selectPlatformTests(tests) {
  const { metafile } = await build({
    entryPoints: [...tests],
    absWorkingDir: root,
    outdir: 'unused',
    write: false,
    bundle: true,
    splitting: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    metafile: true,
    logLevel: 'error',
  })
  return tests.filter((test) => {
    const reached = new Set([test])
    for (const file of reached)
      for (const { path } of metafile.inputs[file]?.imports ?? [])
        if (!SIMULATORS.some((pattern) => pattern.test(path))) reached.add(path)
    return [...reached].some((path) => PLATFORM_MODULE.test(path))
  })
}
