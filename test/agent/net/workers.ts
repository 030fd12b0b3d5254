/**
 * Starts two `node:cluster` workers, as pm2 does, each with an agent. Prints the addresses of each
 * agent, or its startup error.
 */
import cluster from 'node:cluster'
import { once } from 'node:events'

if (cluster.isPrimary) {
  const results: unknown[] = []
  for (const name of ['w1', 'w2'])
    results.push((await once(cluster.fork({ NAME: name }), 'message'))[0])
  console.log(JSON.stringify(results))
  for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill('SIGKILL')
} else {
  const { runAgent } = await import('../../../src/compose/agent.ts')
  const { configurationOf } = await import('../../../src/agent/configuration/configuration.ts')
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0' }
  const settings = configurationOf({ name: process.env['NAME'], ephemeral: true, ...addresses })
  process.send?.(await runAgent(settings).then(({ address, api }) => `${address} ${api}`, String))
}
