/** Connects two socket.io servers through their agents, and sends an event from one to the other. */
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { runAgent } from 'murmuration-cluster'
import { createAdapter } from 'murmuration-cluster/socket.io'
import { Server } from 'socket.io'

async function startServer(seeds: readonly string[]) {
  const agent = await runAgent({ bind: '127.0.0.1:0', api: 'off', ephemeral: true, seeds })
  return { agent, io: new Server(createServer(), { adapter: createAdapter(agent) }) }
}

const sender = await startServer([])
const receiver = await startServer([sender.agent.address])
const greeting = new Promise<string>((resolve) => receiver.io.once('greeting', resolve))

// An event reaches only the servers that are known when it is sent.
while ((await sender.io.of('/').adapter.serverCount()) < 2) await sleep(50)
sender.io.serverSideEmit('greeting', 'hello')
console.log(`the other server says: ${await greeting}`)

for (const { agent, io } of [sender, receiver]) {
  await io.close()
  await agent.stop()
}
