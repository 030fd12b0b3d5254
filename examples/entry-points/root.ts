/** Starts an ephemeral agent that forms a ring by itself, and takes a lock. */
import { configurationOf, runAgent } from 'murmuration-cluster'

const agent = await runAgent(
  configurationOf({ bind: '127.0.0.1:0', api: 'off', ephemeral: true, expect: 1 }),
)
const lock = await agent.lock('report')
console.log(`holding the lock with fencing token ${lock.token}`)
await lock.release()
await agent.stop()
