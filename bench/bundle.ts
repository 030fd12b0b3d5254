/** Bundles a script that measures code in its own process, because an agent's code is bundled too. */
import { buildSync } from 'esbuild'

/** @returns the path of the bundle */
export function bundleScript(name: string): string {
  const outfile = `dist/bench/${name}.mjs`
  buildSync({
    entryPoints: [`bench/${name}.ts`],
    outfile,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    define: { MURMUR_VERSION: '"bench"' },
    logLevel: 'error',
  })
  return outfile
}
