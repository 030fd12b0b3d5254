/** What an agent reports while fewer nodes are running than `expect` asks for. */
import { expect, test } from '@jest/globals'
import { runAgent } from '../../../src/compose/agent.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { until } from '../../harness/until.ts'

test('doctor and a refused lock count the missing nodes, and an operator can still bootstrap', async () => {
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0' }
  const agent = await runAgent(configurationOf({ ...addresses, ephemeral: true, expect: 3 }), {
    signals: false,
  })
  try {
    await agent.ready
    const doctor: unknown = await (await fetch(`http://${agent.api}/v1/doctor`)).json()
    expect(doctor).toMatchObject({
      findings: [{ code: 'ring.none', evidence: { bootstrap: { expected: 3, present: 1 } } }],
    })
    await expect(agent.lock('job', { wait: 100 })).rejects.toMatchObject({
      code: 'lock.ring',
      next: expect.stringContaining('--expect 3'),
    })

    const bootstrap = await fetch(`http://${agent.api}/v1/changes`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ kind: 'found' }),
    })
    expect(bootstrap.status).toBe(202)
    await until(() => agent.node.status(agent.now()).epoch !== null, 'a ring')
  } finally {
    await agent.stop('now')
  }
})
