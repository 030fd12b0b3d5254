/**
 * The module that tests import as `@jest/globals`. Its bindings are replaced for each test file.
 */

/** @typedef {Omit<typeof import('@jest/globals'), 'jest'> & { jest: object }} Globals */

/** @type {Globals} */
export let { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } =
  /** @type {Globals} */ ({})

/** @param {Globals} globals the globals for the next test file */
export function setGlobals(globals) {
  ;({ afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } = globals)
}
