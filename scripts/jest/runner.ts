/**
 * Extends Jest's runner to build dist/ and the last release first, if a selected test uses those.
 * Watch mode calls `runTests` again for each run.
 */
import type * as JestRunner from 'jest-runner'
import { mkdtempDisposableSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { root, runTypeScript } from '../run.ts'
import { listImported } from './imports.ts'
import { planStages } from './sequencer.ts'

const { default: TestRunner } = createRequire(import.meta.url)(
  'jest-runner',
) as typeof JestRunner.default

export default class BuildingRunner extends TestRunner {
  override async runTests(...args: Parameters<InstanceType<typeof TestRunner>['runTests']>) {
    const [tests, watcher, options] = args
    // Tests name files relative to the project, and an editor may start Jest anywhere.
    process.chdir(root)
    // No result may depend on the machine's time zone. Workers and their children inherit this one.
    process.env['TZ'] = 'UTC'
    const imported = listImported(tests.map(({ path }) => relative(root, path)))
    // The build loads a few source files, which this process must load only through the tests' hooks.
    if (imported.has('test/harness/built.ts') && runTypeScript('scripts/build.ts', []) !== 0)
      throw new Error('The build failed: see above.')
    if (imported.has('test/harness/release-builds.ts'))
      runTypeScript('test/harness/build-last-release.ts', [])
    using started = mkdtempDisposableSync(join(tmpdir(), 'murmur-started-tests-'))
    // Worker processes inherit both: test/harness/built.ts reads the first, and framework.ts the second.
    process.env['DIST_IS_BUILT'] = 'all'
    process.env['TESTS_STARTED'] = started.path
    for (const stage of planStages(tests, root)) {
      // A serial run has no workers, and this process can run only one file at a time.
      const groups = options.serial ? [stage.flat()] : stage
      await Promise.all(groups.map((group) => super.runTests(group, watcher, options)))
    }
  }
}
