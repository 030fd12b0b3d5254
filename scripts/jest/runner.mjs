/**
 * Extends Jest's runner to bundle the selected tests first, unless scripts/test.mjs already has.
 * Also builds the CLI if a selected test runs it.
 */
import { createRequire } from 'node:module'
import { build } from '../build.mjs'
import { bundleTests, removeBundle } from './bundle.mjs'

/** @type {typeof import('jest-runner')} */
const { default: TestRunner } = createRequire(import.meta.url)('jest-runner')

/**
 * Tests connect only to this host and need no extra CAs. Node 20 would parse the file at every
 * start, which makes startup four times as slow.
 */
delete process.env['NODE_EXTRA_CA_CERTS']

export default class BundlingRunner extends TestRunner {
  /**
   * @override
   * @param {Parameters<InstanceType<typeof TestRunner>['runTests']>} args
   */
  async runTests(...args) {
    if (process.env['TESTS_BUNDLE'] !== undefined) return super.runTests(...args)
    const [tests] = args
    const { folder, sources } = await bundleTests(tests.map(({ path }) => path))
    if (process.env['DIST_IS_BUILT'] === undefined && sources.includes('test/built.ts')) {
      if (!(await build({ library: false }))) throw new Error('The command cannot be built.')
      process.env['DIST_IS_BUILT'] = 'command'
    }
    // Worker processes inherit this variable; framework.mjs reads it.
    process.env['TESTS_BUNDLE'] = folder
    try {
      await super.runTests(...args)
    } finally {
      removeBundle(folder)
    }
  }
}
