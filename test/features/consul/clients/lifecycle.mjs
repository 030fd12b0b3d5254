/**
 * Runs the life cycle of a service with the npm package `consul`, and prints what it observes as
 * JSON. The arguments are the ports of the API and the service, and the length of a quiet watch.
 */
/* oxlint-disable typescript/no-unsafe-call -- the package's types lack blocking queries */
import { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'

/** @type {any} */
const Consul = createRequire(import.meta.url)('consul')

const [apiPort, port, quietWait] = process.argv.slice(2)
const client = new Consul({ host: '127.0.0.1', port: Number(apiPort) })
let index = '0'

/** @param {string} [wait] */
async function query(wait) {
  const options = { service: 'web_1', tag: 'blue', passing: true, index, wait }
  const [response, entries] = await client.health.service({
    ...options,
    ctx: Object.assign(new EventEmitter(), { includeResponse: true }),
  })
  index = response.headers['x-consul-index']
  return entries
}

/**
 * Blocks until the service has the given number of passing instances.
 * @param {number} count
 */
async function watch(count) {
  for (;;) {
    const entries = await query()
    if (entries.length === count) return entries
  }
}

await client.agent.service.register({
  name: 'web_1',
  port: Number(port),
  tags: ['blue'],
  checks: [
    { name: 'page', http: `http://localhost:${port}/200`, interval: '1s', timeout: '30s' },
    { name: 'alive', ttl: '10m', deregistercriticalserviceafter: '10m' },
  ],
})
await client.agent.check.pass('service:web_1:2')
const [found] = await watch(1)
const quietIndex = index
await query(quietWait)
const stayedQuiet = index === quietIndex
await client.agent.service.maintenance({ id: 'web_1', enable: true, reason: 'upgrade' })
await watch(0)
await client.agent.service.deregister('web_1')
const remaining = Object.keys(await client.agent.service.list()).length
console.log(JSON.stringify({ port: found.Service.Port, stayedQuiet, remaining }))
