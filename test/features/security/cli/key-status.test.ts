/** Tests `murmur key status` against a stub agent. */
import { expect, test } from '@jest/globals'
import { runCli } from '../../../../src/cli/run.ts'
import {
  clusterStatus,
  FakeContext,
  sendJson,
  nodeStatus,
  withServer,
} from '../../../cli/fake-context.ts'
import { HEALTHY_DOCTOR } from '../../../cli/idle-responses.ts'

test('key status lists a stopped member, but not one that left the ring', async () => {
  const nodes = [
    nodeStatus(1),
    nodeStatus(2, { liveness: 'down' }),
    nodeStatus(3, { liveness: 'down', state: 'left' }),
  ]
  const members = nodes.map(({ hostId, name, address, dc, rack, liveness }) => ({
    ...{ hostId, name, address, dc, rack, liveness, gone: liveness === 'up' ? null : 'left' },
    ...{ generation: 1, incarnation: 0, phi: null, version: 1, ring: null, self: false, facts: [] },
    ...{ status: null, observers: [] },
  }))
  const responses: Readonly<Record<string, unknown>> = {
    '/v1/gossip': { phiThreshold: 8, members },
    '/v1/doctor': HEALTHY_DOCTOR,
    '/v1/status': clusterStatus(nodes),
  }
  const context = new FakeContext()
  await withServer(
    ({ url = '' }, response) => sendJson(response, responses[url]),
    async (api) => {
      expect(await runCli(['key', 'status', '--json', '--api', api], context)).toBe(0)
    },
  )
  expect(JSON.parse(context.out.text)).toMatchObject({ nodes: [{ name: 'n1' }, { name: 'n2' }] })
})
