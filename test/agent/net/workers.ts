/**
 * Starts two `node:cluster` workers, as pm2 does, each with an agent. Prints the addresses of each
 * agent, or its startup error.
 */
import cluster from 'node:cluster'
import { once } from 'node:events'

if (cluster.isPrimary) {
  const said: unknown[] = []
  for (const name of ['w1', 'w2'])
    said.push((await once(cluster.fork({ NAME: name }), 'message'))[0])
  console.log(JSON.stringify(said))
  for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill('SIGKILL')
} else {
  const { runAgent } = await import('../../../src/agent/agent.js')
  const { configurationOf } = await import('../../../src/agent/configuration/configuration.js')
  const places = { bind: '127.0.0.1:0', api: '127.0.0.1:0' }
  const settings = configurationOf({ name: process.env['NAME'], ephemeral: true, ...places })
  process.send?.(await runAgent(settings).then(({ address, api }) => `${address} ${api}`, String))
}
