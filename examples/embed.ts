/**
 * Runs two agents in one process. They discover each other over loopback, log membership events,
 * and leave. Run it with `node examples/embed.ts`; it also works unchanged in your own project.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent, type EmittedEvent } from 'murmuration-cluster'

/** Port 0 selects a free port. The HTTP API is turned off. */
function startAgent(name: string, dataDir: string, seeds: readonly string[]): Promise<Agent> {
  return runAgent({ name, dataDir, seeds, cluster: 'embedded', bind: '127.0.0.1:0', api: 'off' })
}

/** Resolves when `agent` emits `event` for the named node. */
function waitForEvent(agent: Agent, event: string, node: string): Promise<EmittedEvent> {
  return new Promise((resolve) => {
    const unsubscribe = agent.subscribe((received) => {
      if (received.event !== event || received.node !== node) return
      unsubscribe()
      resolve(received)
    })
  })
}

function logMembership(agent: Agent): void {
  const { name } = agent
  agent.on('member.up', ({ node }) => console.log(`${name}: ${node} is up, send it work`))
  agent.on('member.down', ({ node }) => console.log(`${name}: ${node} is down, take its work over`))
  agent.on('member.left', ({ node }) => console.log(`${name}: ${node} has left`))
}

const folder = await mkdtemp(join(tmpdir(), 'murmur-embed-'))
const ada = await startAgent('ada', join(folder, 'ada'), [])
logMembership(ada)
await ada.ready
const adaViewChanged = waitForEvent(ada, 'view.changed', 'ada')
const bob = await startAgent('bob', join(folder, 'bob'), [ada.address])
logMembership(bob)
// `view.changed` fires once membership has been stable for a moment, which is a good time to act on
// it.
await Promise.all([adaViewChanged, waitForEvent(bob, 'view.changed', 'bob')])
const names = ada.node.status(ada.now()).nodes.map(({ name, liveness }) => `${name} ${liveness}`)
console.log(`ada sees ${names.sort().join(', ')}`)

const bobHasLeft = waitForEvent(ada, 'member.left', 'bob')
await bob.stop('leave')
await bobHasLeft
await ada.stop('leave')
await rm(folder, { recursive: true })
