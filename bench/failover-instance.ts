/**
 * One instance of the application of `failover.ts`. It campaigns to lead, owns some shards, and
 * sends requests to the owners of all keys.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { runAgent, ShareError } from '../src/index.ts'

export type InstanceReport =
  | { readonly kind: 'joined' | 'leads' }
  | { readonly kind: 'request'; readonly millis: number; readonly hasFailed: boolean }

const SHARD_COUNT = 16
const KEYS = Array.from({ length: 16 }, (_, i) => `user ${i}`)
/** The pause between two requests for the same key. */
const PAUSE_MS = 50

function report(message: InstanceReport): void {
  // The callback ignores the error of a send that meets the exit of the parent.
  process.send?.(message, () => undefined)
}

process.on('disconnect', () => process.exit(1))
const [name = '', bind = '', seeds = ''] = process.argv.slice(2)
const cluster = `failover-${process.ppid}`
const agent = await runAgent({ cluster, name, bind, seeds, ephemeral: true, expect: 3, api: 'off' })
void agent.lead('leader', async ({ signal }) => {
  report({ kind: 'leads' })
  await once(signal, 'abort')
})
const users = await agent.share('users', {
  parts: SHARD_COUNT,
  answer: (_part, _key, request) => request,
})

async function sendRequests(key: string): Promise<void> {
  for (;;) {
    const sentAt = performance.now()
    let hasFailed = false
    try {
      await users.ask(key, Buffer.from('?'), { repeatable: true })
    } catch (error) {
      if (error instanceof ShareError && error.code === 'share.closed') return
      console.error(error)
      hasFailed = true
    }
    report({ kind: 'request', millis: performance.now() - sentAt, hasFailed })
    await sleep(PAUSE_MS)
  }
}

await agent.joined
report({ kind: 'joined' })
await Promise.all(KEYS.map(sendRequests))
