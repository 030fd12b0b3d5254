/** Queries an agent over HTTP. To be self-contained, the example starts that agent itself. */
import { runAgent } from 'murmuration-cluster'
import { Client } from 'murmuration-cluster/client'

const agent = await runAgent({
  name: 'ada',
  bind: '127.0.0.1:0',
  api: '127.0.0.1:0',
  ephemeral: true,
})
await agent.ready

const client = new Client({ agents: agent.api })
const { nodes } = await client.status()
for (const { name, liveness } of nodes) console.log(`${name} is ${liveness}`)

await agent.stop()
