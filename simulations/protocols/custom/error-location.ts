/** Finds the place in a user's protocol at which an error arose. */

/** The package's folder as a stack frame spells it, and whether this code is built. */
const PACKAGE_FOLDER = /(\/.*?)\/(?:(dist)\/(?!.*\/dist\/)|simulations\/protocols\/custom\/)/

/** Returns the innermost stack frame that is neither in Node.js nor in this package. */
export function findUserFrame(thrown: unknown): string | undefined {
  const [, root, built] = PACKAGE_FOLDER.exec(listFrames(new Error())[0] ?? '') ?? []
  const ownFolders = (built ? ['dist'] : ['src', 'simulations']).map((name) => `${root}/${name}/`)
  return listFrames(thrown).find(
    (frame) => !/[ (]node:/.test(frame) && !ownFolders.some((folder) => frame.includes(folder)),
  )
}

/** Returns an error's name and message, and where it arose in the protocol. */
export function formatErrorLocation(thrown: unknown): string {
  return `${String(thrown)} ${findUserFrame(thrown) ?? ''}`.trim()
}

function listFrames(thrown: unknown): string[] {
  const stack = thrown instanceof Error ? (thrown.stack ?? '') : ''
  return stack.match(/(?<=^ {4})at .*:\d+:\d+\)?$/gm) ?? []
}
