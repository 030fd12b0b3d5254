/** Tests what the reporter of `npm test` prints. */
import { expect, jest, test } from '@jest/globals'
import { listFailures } from '../../scripts/jest/failures.ts'
import { Progress } from '../../scripts/jest/progress.ts'
import Reporter from '../../scripts/jest/reporter.ts'

type FileResult = Parameters<Reporter['onTestResult']>[1]

function report(result: FileResult): string {
  const write = jest.spyOn(process.stderr, 'write').mockReturnValue(true)
  const reporter = new Reporter({ rootDir: '.', nonFlagArgs: [result.testFilePath] })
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

test('progress rises by the cost of each file, and counts a new file as one second', () => {
  const costs = new Map(Object.entries({ long: 12, short: 3, unselected: 100 }))
  const files = ['new', 'long', 'short']
  const progress = new Progress(files, costs)
  const shares = [progress.share]
  for (const file of files) {
    progress.finish(file)
    shares.push(progress.share)
  }
  expect(shares).toEqual([0, 1 / 16, 13 / 16, 1])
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
