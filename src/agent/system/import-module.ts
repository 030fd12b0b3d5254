/**
 * Imports a user's module. A script with a code cache cannot do that itself, so its build replaces
 * this file with a function from its loader.
 */
export function importModule(url: string): Promise<unknown> {
  return import(url)
}
