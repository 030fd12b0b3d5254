/** One web server instance for `services.ts`. Arguments: NAME HOST SEED. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { configurationOf, runAgent } from '../dist/index.js'

const [name, host, seed] = process.argv.slice(2)
const server = createServer((_, response) => response.end(name))
await once(server.listen(9100, host), 'listening')
const settings = { name, ephemeral: true, seeds: [seed], bind: `${host}:7946`, api: 'off' }
const agent = await runAgent(configurationOf(settings), { server })
agent.serve({ name: 'web', port: 9100 })
process.send?.('ready')
