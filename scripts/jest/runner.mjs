/**
 * Extends Jest's runner to bundle the selected tests first, and to build dist/ and the last release
 * if one of them uses those. Watch mode calls `runTests` again for each run.
 */
import { createRequire } from 'node:module'
import { build } from '../build.mjs'
import { root, runTypeScript } from '../run.mjs'
import { bundleTests, removeBundle } from './bundle.mjs'
import { groupTests } from './sequencer.mjs'

/** @type {typeof import('jest-runner')} */
const { default: TestRunner } = createRequire(import.meta.url)('jest-runner')

export default class BundlingRunner extends TestRunner {
  /**
   * @override
   * @param {Parameters<InstanceType<typeof TestRunner>['runTests']>} args
   */
  async runTests(...args) {
    const [tests, ...rest] = args
    // Tests name files relative to the project, and an editor may start Jest anywhere.
    process.chdir(root)
    // No result may depend on the machine's time zone. Workers and their children inherit this one.
    process.env['TZ'] = 'UTC'
    const paths = tests.map(({ path }) => path)
    const { folder, sources } = await bundleTests(paths, {
      coverage: this._globalConfig.collectCoverage,
    })
    try {
      if (sources.includes('test/harness/built.ts') && !(await build({ library: true })))
        throw new Error('The build failed: see above.')
      if (sources.includes('test/harness/release-builds.ts'))
        runTypeScript('test/harness/build-last-release.ts', [])
      // Worker processes inherit both: test/harness/built.ts reads the first, and framework.mjs the second.
      process.env['DIST_IS_BUILT'] = 'all'
      process.env['TESTS_BUNDLE'] = folder
      for (const group of groupTests(tests, root)) await super.runTests(group, ...rest)
    } finally {
      removeBundle(folder)
    }
  }
}
