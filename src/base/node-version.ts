/**
 * The library's check of the Node.js version. The command and the scripts have their own, in
 * `scripts/node-version.mjs`, which versions without TypeScript can run.
 */

/** The oldest supported version, as in `engines` of package.json. */
const MIN_MAJOR = 26
const MIN_MINOR = 15

/** These runtimes also set `versions.node`, to a version that they imitate or embed. */
const OTHER_RUNTIMES = ['bun', 'deno', 'electron']

/** The code of the error with which the library refuses to start. */
export const OLD_NODE_CODE = 'runtime.unsupported'

/**
 * Returns one sentence if the runtime is a Node.js that is too old.
 * @param versions `process.versions`
 */
export function describeOldNode(
  versions: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const { node } = versions
  if (node === undefined || OTHER_RUNTIMES.some((name) => name in versions)) return undefined
  const [major = 0, minor = 0] = node.split('.').map((part) => Number.parseInt(part))
  if (major > MIN_MAJOR || (major === MIN_MAJOR && minor >= MIN_MINOR)) return undefined
  return `Murmuration needs Node ${MIN_MAJOR}.${MIN_MINOR} or newer, and this is Node ${node}: install a newer one.`
}
