/** The module that tests import as `@jest/globals`. Its bindings are replaced for each test file. */
import type * as JestGlobals from '@jest/globals'

export type Globals = Omit<typeof JestGlobals, 'jest'> & { jest: object }

export let { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test }: Globals =
  {} as Globals

/** @param globals the globals for the next test file */
export function setGlobals(globals: Globals) {
  ;({ afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } = globals)
}
