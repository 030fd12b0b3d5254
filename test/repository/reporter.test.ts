/** Tests what the reporter of `npm test` prints. */
import { expect, jest, test } from '@jest/globals'
import { listFailures } from '../../scripts/jest/failures.mjs'
import Reporter from '../../scripts/jest/reporter.mjs'

type FileResult = Parameters<Reporter['onTestResult']>[1]

function report(result: FileResult): string {
  const write = jest.spyOn(process.stderr, 'write').mockReturnValue(true)
  const reporter = new Reporter()
  reporter.onTestResult({}, result)
  reporter.onRunComplete()
  const output = write.mock.calls.map(([text]) => String(text)).join('')
  write.mockRestore()
  return output
}

const logged = [
  { type: 'warn', message: 'warning-1' },
  { type: 'log', message: 'detail-1' },
]

test('the reporter prints the warnings of a file that passes, but not its other output', () => {
  const output = report({ testFilePath: 'a.test.ts', console: logged })
  expect(output.match(/\w+-1/g)).toEqual(['warning-1'])
})

test('the reporter prints all output of a file that fails', () => {
  const output = report({ testFilePath: 'a.test.ts', console: logged, failureMessage: 'failure-1' })
  expect(output.match(/\w+-1/g)).toEqual(['warning-1', 'detail-1', 'failure-1'])
})

test('the summary names each failed test and its error on one line, and a file that fails outside its tests', () => {
  const testResults = [
    { status: 'passed', fullName: 'good', failureMessages: [] },
    { status: 'failed', fullName: 'two\nlines', failureMessages: ['expected 1,\n  received 2'] },
  ]
  expect(
    listFailures([
      { testFilePath: 'a.test.ts', testResults },
      { testFilePath: 'b.test.ts', testResults: [], testExecError: new Error('cannot load') },
    ]),
  ).toEqual([
    'a.test.ts: two lines (expected 1, received 2)',
    expect.stringMatching(/^b\.test\.ts/),
  ])
})
