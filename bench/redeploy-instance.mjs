/**
 * One instance of a small service for `redeploy.ts`. It campaigns to run a timer, owns some shards,
 * and sends requests to the owners of all keys.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { configurationOf, runAgent } from '../dist/index.js'

const [name, bind, seeds] = process.argv.slice(2)
const SHARD_COUNT = 16
const TICK_MS = 100
/** Delay between two requests for the same key. */
const REQUEST_INTERVAL_MS = 50

/**
 * Sends an `InstanceReport` to `redeploy.ts`.
 * @param {string} what
 * @param {number} [of]
 */
const report = (what, of = 0) => process.send?.({ what, of, at: Date.now() })

const agent = await runAgent(
  configurationOf({ name, bind, seeds, ephemeral: true, expect: 3, api: 'off' }),
)
void agent.lead('timer', async ({ signal, token }) => {
  report('lead', token)
  while (!signal.aborted) {
    report('tick', token)
    await sleep(TICK_MS, undefined, { signal }).catch(() => undefined)
  }
  report('rest', token)
})
const share = await agent.share('users', {
  parts: SHARD_COUNT,
  start: (part) => report('start', part),
  stop: (part) => report('stop', part),
  answer: (_part, _key, question) => question,
})
await agent.joined
report('in')
await Promise.all(
  Array.from({ length: SHARD_COUNT }, async (_, key) => {
    while (!process.exitCode) {
      const sentAt = Date.now()
      try {
        await share.ask(`user ${key}`, Buffer.from('?'), { repeatable: true })
        report('answered', Date.now() - sentAt)
      } catch (error) {
        if (error.code === 'share.closed') return
        report(`failed ${error.code}`, Date.now() - sentAt)
      }
      await sleep(REQUEST_INTERVAL_MS)
    }
  }),
)
