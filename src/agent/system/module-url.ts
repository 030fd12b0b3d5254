/** Finds files and packages beside a module, also if an application has bundled it. */
import { pathToFileURL } from 'node:url'

/**
 * Returns the URL of the file that contains the calling module. In a bundle, that file is the bundle.
 * As CommonJS, it may have an empty `import.meta`.
 *
 * @param filename that of the caller's `import.meta`. webpack replaces its `url` by the source's
 */
export function getModuleUrl(filename: string | undefined): URL {
  return pathToFileURL(filename ?? __filename)
}

/** webpack replaces the calls of an imported `createRequire`, unless their argument is a constant. */
export function createRequire(path: string | URL): NodeJS.Require {
  return process.getBuiltinModule('node:module').createRequire(path)
}
