/** `npm run soak` also runs the *.soak.ts files, which are too slow for the normal suite. */
const suffixes = process.env['MURMUR_SOAK'] === '1' ? '{test,soak}' : 'test'

/**
 * Tests are bundled by esbuild and run directly by Node, without Jest's sandbox. See scripts/jest/.
 *
 * @type {import('jest').Config}
 */
const config = {
  runner: '<rootDir>/scripts/jest/runner.mjs',
  testEnvironment: '<rootDir>/scripts/jest/environment.mjs',
  testRunner: '<rootDir>/scripts/jest/framework.mjs',
  injectGlobals: false,
  transform: {},
  roots: ['<rootDir>/test'],
  testMatch: [`<rootDir>/test/**/*.${suffixes}.ts`],
  moduleFileExtensions: ['ts', 'js', 'mjs', 'cjs', 'json', 'node'],
  // Longer than the timeout in test/until.ts, so that a hanging test first reports what it was
  // waiting for.
  testTimeout: 600_000,
}

export { config as default }
