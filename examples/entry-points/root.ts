/** Starts an agent that forms a ring by itself, and takes a lock. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent } from 'murmuration-cluster'

const dataDir = await mkdtemp(join(tmpdir(), 'murmur-agent-'))
const agent = await runAgent({
  cluster: 'shop',
  bind: '127.0.0.1:0',
  api: 'off',
  dataDir,
  expect: 1,
})

const lock = await agent.lock('report')
console.log(`holding the lock with fencing token ${lock.token}`)
await lock.release()

await agent.stop()
await rm(dataDir, { recursive: true })
