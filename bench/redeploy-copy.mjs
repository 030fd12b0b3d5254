/**
 * One instance of a small service for `redeploy.ts`. It campaigns to run a timer, owns some shards,
 * and sends requests to the owners of all keys.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { configurationOf, runAgent } from '../dist/index.js'

const [name, bind, seeds] = process.argv.slice(2)
const PARTS = 16
const TICK = 100
/** Delay between two requests for the same key. */
const PAUSE = 50

/** @param {string} what @param {number} [of] */
const say = (what, of = 0) => process.send?.({ what, of, at: Date.now() })

const agent = await runAgent(
  configurationOf({ name, bind, seeds, ephemeral: true, expect: 3, api: 'off' }),
)
void agent.lead('timer', async ({ signal, token }) => {
  say('lead', token)
  while (!signal.aborted) {
    say('tick', token)
    await sleep(TICK, undefined, { signal }).catch(() => undefined)
  }
  say('rest', token)
})
const share = await agent.share('users', {
  parts: PARTS,
  start: (part) => say('start', part),
  stop: (part) => say('stop', part),
  answer: (_part, _key, question) => question,
})
await agent.joined
say('in')
await Promise.all(
  Array.from({ length: PARTS }, async (_, key) => {
    while (!process.exitCode) {
      const asked = Date.now()
      try {
        await share.ask(`user ${key}`, Buffer.from('?'), { repeatable: true })
        say('answered', Date.now() - asked)
      } catch (error) {
        if (error.code === 'share.closed') return
        say(`failed ${error.code}`, Date.now() - asked)
      }
      await sleep(PAUSE)
    }
  }),
)
