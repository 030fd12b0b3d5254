/** Tests the advice of a command that cannot reach its agent. */
import { expect, test } from '@jest/globals'
import { AgentUnreachable } from '../../src/cli/failure.ts'

const getAdvice = (url: string): string =>
  new AgentUnreachable(url, 'Cannot reach it').toErrorObject().next

test.each([
  'http://127.0.0.2:7980',
  'http://localhost',
  'https://[::1]:7980',
  'http://0.0.0.0:7980',
  'unix:/run/a.sock',
  'unix:./a.sock',
])('for the local address %s, the advice is to start an agent', (url) =>
  expect(getAdvice(url)).toContain('`murmur agent`'),
)

test.each(['http://10.9.0.1:7980', 'https://db1:7980/murmur', 'http://[fd00::1]:7980'])(
  'for the remote address %s, the advice names loopback instead of a second agent',
  (url) => {
    expect(getAdvice(url)).toContain('loopback')
    expect(getAdvice(url)).not.toContain('`murmur agent`')
  },
)
