import { expect, jest, test } from '@jest/globals'
import { toConfiguration } from '../../../src/agent/configuration/configuration.ts'
import { startAfterReload } from '../../../src/agent/process/module-reloads.ts'

test('reloads of a module that replace its agent cause one warning', async () => {
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  const failure = new Error('no agent is needed')
  const starts = ['1', '2', '3'].map((evaluation) =>
    startAfterReload(toConfiguration({}), { file: '/node.mjs', evaluation }, () =>
      Promise.reject(failure),
    ),
  )
  await Promise.allSettled(starts)
  expect(warn).toHaveBeenCalledTimes(1)
  warn.mockRestore()
})
