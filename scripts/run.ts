/** Helpers that run the project's installed tools. */
import { execFile, spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

/** The project's folder. */
export const root = fileURLToPath(new URL('..', import.meta.url))

/** Entry scripts under node_modules. Node runs them directly, without a shell. */
const TOOL_PATHS = {
  tsc: 'typescript-native/bin/tsc',
  oxfmt: 'oxfmt/bin/oxfmt',
  oxlint: 'oxlint/bin/oxlint',
  knip: 'knip/bin/knip.js',
}

/**
 * tsc, esbuild and tsgolint are written in Go and exit before they run out of memory. Without
 * garbage collection they take a third less time.
 */
process.env['GOGC'] ??= 'off'
process.env['GOMEMLIMIT'] ??= '2GiB'

/** `output` has both streams */
export interface ToolResult {
  ok: boolean
  stdout: string
  output: string
}

/** Runs a tool and collects its output. */
export function captureTool(
  name: keyof typeof TOOL_PATHS,
  args: readonly string[],
): Promise<ToolResult> {
  const all = [`${root}node_modules/${TOOL_PATHS[name]}`, ...args]
  return new Promise((resolve) => {
    execFile(process.execPath, all, { cwd: root, maxBuffer: Infinity }, (error, stdout, stderr) =>
      resolve({ ok: error === null, stdout, output: stdout + stderr }),
    )
  })
}

/**
 * Runs one of the project's TypeScript files.
 *
 * @param path relative to the project root
 * @returns the exit code
 */
export function runTypeScript(path: string, args: readonly string[]): number {
  const all = [`${root}${path}`, ...args]
  return spawnSync(process.execPath, all, { stdio: 'inherit' }).status ?? 1
}
