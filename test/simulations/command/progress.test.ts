/** Tests progress output if stderr is not a terminal. */
import { expect, test } from '@jest/globals'
import { withProgress } from '../../../simulations/command/progress.ts'
import { FakeContext } from '../../cli/fake-context.ts'

test('without a terminal, progress prints one line every ten seconds', async () => {
  const context = new FakeContext()
  let seconds = 0
  context.wallTime = () => seconds * 1000
  await withProgress(context, (progress) => {
    for (; seconds < 25; seconds++) progress.update(seconds / 25, `${seconds} of 25 runs`)
    return Promise.resolve()
  })
  expect(context.err.text).toBe('40 % after 10 s: 10 of 25 runs\n80 % after 20 s: 20 of 25 runs\n')
  expect(context.out.text).toBe('')
})
