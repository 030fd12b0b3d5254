import { expect, test } from '@jest/globals'
import { isExplicitlySet } from '../../../src/agent/configuration/origins.ts'
import { toConfiguration } from '../../../src/agent/configuration/configuration.ts'
import { getRestartConfiguration } from '../../../src/agent/process/restart-configuration.ts'

const PEER = '10.0.0.2:7946'

test.each([{ new: true }, { expect: 1 }, { join: '/deleted/token' }])(
  'an ephemeral agent started with %j restarts with its ring as seeds',
  (settings) => {
    const restart = getRestartConfiguration(toConfiguration({ ephemeral: true, ...settings }), [
      PEER,
    ])
    expect(restart).toMatchObject({ new: false, join: '', seeds: [PEER] })
    expect(isExplicitlySet(restart.origins, 'seeds')).toBe(true)
  },
)

test.each([
  { expected: 1, others: [] },
  { expected: 1, others: [PEER] },
  { expected: 3, others: [PEER] },
])(
  'a restart keeps an expect of $expected with the other members $others',
  ({ expected, others }) => {
    const running = toConfiguration({ ephemeral: true, expect: expected })
    expect(getRestartConfiguration(running, others).expect).toBe(expected)
  },
)
