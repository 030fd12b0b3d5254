/** Tests that the setting of a deleted mechanism is accepted everywhere, with one warning. */
import { afterEach, describe, expect, jest, test } from '@jest/globals'
import {
  configurationOf,
  loadConfiguration,
} from '../../../src/agent/configuration/configuration.js'
import { acceptedNames, documentedName, environmentName } from '../../../src/base/settings.js'
import { retiredSettings } from '../../../src/gossip/protocol-settings.js'
import { gossipSettings } from '../../../src/gossip/settings.js'
import { runCli } from '../../../src/cli/run.js'
import { resolveOptions } from '../../../src/membership/options.js'
import { FakeContext } from '../../cli/fake-context.js'

const retired = Object.entries(gossipSettings).flatMap(([key, setting]) => {
  const documented = documentedName(key, setting)
  if (!(documented in retiredSettings)) return []
  return acceptedNames(key, setting).map((name) => ({ name, documented, value: setting.default }))
})

afterEach(() => {
  jest.restoreAllMocks()
})

describe.each(retired)('the retired setting $name', ({ name, documented, value }) => {
  const warning = expect.stringContaining(documented)

  test.each([
    ['a flag', { [name]: value }, {}],
    ['a variable', {}, { [environmentName(name)]: String(value) }],
    ['a key of the file', { config: 'agent.yaml' }, {}],
  ])('is accepted as %s, with a warning even for its default', async (_, flags, env) => {
    const readFile = () => Promise.resolve(`${name}: ${value}`)
    expect(await loadConfiguration({ flags, env, readFile })).toMatchObject({
      kind: 'settled',
      warnings: [warning],
    })
  })

  test.each([
    ['--set', `${name}=${value}`],
    ['--protocols', `murmur:${name}=${value}`],
  ])('is accepted by simulate %s, with a warning', async (...option) => {
    const context = new FakeContext()
    expect(await runCli(['simulate', 'detection', '--dry-run', ...option], context)).toBe(0)
    expect(context.err.text).toEqual(warning)
  })

  test('is accepted by the membership library, with a warning', async () => {
    const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
    await resolveOptions({ bind: '127.0.0.1:0', gossip: { [name]: value } })
    expect(emitWarning.mock.calls.map(([text]) => text)).toEqual([warning])
  })
})

test('an embedded agent warns of each retired setting once', () => {
  const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
  for (const { name, value } of [...retired, ...retired]) configurationOf({ [name]: value })
  expect(emitWarning).toHaveBeenCalledTimes(Object.keys(retiredSettings).length)
})
