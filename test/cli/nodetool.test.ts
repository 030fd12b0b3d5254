/** Tests that `murmur nodetool status` prints nothing that nodetool 4 would not. */
import { expect, test } from '@jest/globals'
import { buildProgram } from '../../src/cli/program.ts'
import {
  clusterStatus,
  FakeContext,
  makeHostId,
  nodeStatus,
  sendJson,
  withServer,
} from './fake-context.ts'

const STATUS = clusterStatus([
  nodeStatus(1, { address: '10.0.0.1:7946', owns: 0.5, services: [{ name: 'web', state: 'up' }] }),
  nodeStatus(2, {
    address: '10.0.0.2:7946',
    owns: 0.25,
    load: 1536,
    liveness: 'suspect',
    standby: true,
  }),
  nodeStatus(3, { address: '[fd00::3]:7946', owns: 0.25, dc: 'dc2', liveness: 'down' }),
  nodeStatus(4, { state: 'left' }),
])

/** Runs nodetool's arguments against a stub agent, which it selects with `-h` and `-p`. */
async function runNodetool(...args: string[]): Promise<string[]> {
  const context = new FakeContext()
  await withServer(
    (_, response) => sendJson(response, STATUS),
    async (address) => {
      const [host = '', port = ''] = address.split(':')
      const words = ['nodetool', '-h', host, '-p', port, ...args]
      await buildProgram(context).parseAsync(words, { from: 'user' })
    },
  )
  return context.out.text.split('\n')
}

test('nodetool status has no summary, services, standby column, ports or suspected state', async () => {
  const heading = [
    'Status=Up/Down',
    '|/ State=Normal/Leaving/Joining/Moving',
    '--  Address   Load     Tokens  Owns   Host ID                               Rack ',
  ]
  expect(await runNodetool('status')).toEqual([
    'Datacenter: dc1',
    '===============',
    ...heading,
    `UN  10.0.0.1  0 bytes  16      50.0%  ${makeHostId('1')}  rack1`,
    `UN  10.0.0.2  1.5 KiB  16      25.0%  ${makeHostId('2')}  rack1`,
    '',
    'Datacenter: dc2',
    '===============',
    ...heading,
    `DN  fd00::3   ?        16      25.0%  ${makeHostId('3')}  rack1`,
    '',
    '',
  ])
})

test.each([
  { args: ['--print-port', 'status'], text: 'UN  10.0.0.1:7946 ' },
  { args: ['status', '-r'], text: 'UN  n1 ' },
  { args: ['status', 'orders'], text: 'Owns (effective)' },
])('nodetool $args prints $text', async ({ args, text }) => {
  expect(await runNodetool(...args)).toContainEqual(expect.stringContaining(text))
})
