/**
 * The baseline for `redeploy.ts`: a service instance that uses Redlock to elect the runner of a
 * timer. Needs a Redis server and a folder with the packages `redlock@5.0.0-beta.2` and `ioredis`:
 *
 *   REDLOCK=FOLDER REDIS_URL=redis://127.0.0.1:PORT node --import tsx bench/redeploy.ts SIGKILL 8 redlock-instance.ts
 */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

interface Redis {
  ping(): Promise<string>
}
interface Redlock {
  using(names: string[], lease: number, act: (signal: AbortSignal) => Promise<void>): Promise<void>
}

const { REDLOCK = '', REDIS_URL = '' } = process.env
if (REDLOCK === '' || REDIS_URL === '') throw new Error('Give REDLOCK and REDIS_URL.')
const load = createRequire(join(REDLOCK, 'index.js'))
const ioredis = load('ioredis') as { default: new (url: string) => Redis }
const redlocks = load('redlock') as { default: new (clients: Redis[]) => Redlock }
/** The lease used in Redlock's examples. All other options are the library's defaults. */
const LEASE_MS = 5000
const TICK_MS = 100

const report = (what: string): unknown => process.send?.({ what, of: 0, at: Date.now() })

const redis = new ioredis.default(REDIS_URL)
const redlock = new redlocks.default([redis])
await redis.ping()
report('in')
for (;;)
  try {
    await redlock.using(['timer'], LEASE_MS, async (signal) => {
      report('lead')
      while (!signal.aborted) {
        report('tick')
        await sleep(TICK_MS)
      }
      report('rest')
    })
  } catch (error) {
    // An ExecutionError means that another instance held the lock through all retries; try again.
    if (!(error instanceof Error) || error.name !== 'ExecutionError') throw error
  }
