/** Tests when the doctor reports a lasting overload, and when it stops. */
import { expect, test } from '@jest/globals'
import type { Delay } from '../../../simulations/engine/delay.ts'
import { listHostFindings } from '../../../simulations/swarm/ring/simulated-parts/virtual-agent.ts'
import {
  OVERLOAD_SAMPLE_INTERVAL_MS,
  OverloadTracker,
} from '../../../src/features/doctor/core/overload-tracker.ts'
import { AssembledCluster } from '../../agent/assembled-cluster.ts'

const MINUTE = 60_000
/** Like the wait in a queue, it differs from one message to the next. */
const QUEUEING: Delay = { kind: 'uniform', from: 0, to: 1500 }

/** Returns `!` for each sample after which there is a finding. An `x` is an overloaded sample. */
function track(samples: string): string {
  const tracker = new OverloadTracker()
  return samples.replaceAll(/./g, (sample) => {
    tracker.addSample(sample === 'x' ? 300 : 0)
    return tracker.listFindings().length > 0 ? '!' : '.'
  })
}

test.each([
  ['xxxxxx.......', '.....!!!!!!..'],
  ['xxxxx......xxxxx', '................'],
  ['xx.xx.xx.....x.....x', '.......!!!!!!!!!!!!!'],
])('a minute of overload raises a finding, and a calm minute ends it: %s', (samples, expected) => {
  expect(track(samples)).toBe(expected)
})

/** A cluster of eight, whose first agent is asked for its findings. */
async function observeCluster() {
  const { world } = await AssembledCluster.form(8)
  const { hosts } = world
  return {
    /** Delays all that the last `count` hosts send, until the returned function is called. */
    delay(count: number, delay: Delay): () => void {
      const from = hosts.slice(hosts.length - count).map(({ name }) => name)
      const override = { from, link: { delay } }
      world.network.links.addOverride(override)
      return () => world.network.links.removeOverride(override)
    },
    /** Returns the codes of overloads that were reported at any time. */
    async run(duration: number): Promise<string[]> {
      const codes = new Set<string>()
      for (let elapsed = 0; elapsed < duration; elapsed += OVERLOAD_SAMPLE_INTERVAL_MS) {
        await world.runAsync(OVERLOAD_SAMPLE_INTERVAL_MS)
        for (const { code } of listHostFindings(world.host('n1')))
          if (code === 'cluster.overloaded') codes.add(code)
      }
      return [...codes]
    },
  }
}

test('cluster.overloaded is reported while most members queue their acks, and ends afterwards', async () => {
  const cluster = await observeCluster()
  const end = cluster.delay(7, QUEUEING)
  expect(await cluster.run(2 * MINUTE)).toEqual(['cluster.overloaded'])
  expect(await cluster.run(MINUTE)).toEqual(['cluster.overloaded'])
  end()
  await cluster.run(MINUTE)
  expect(await cluster.run(MINUTE)).toEqual([])
})

test.each<[string, number, Delay]>([
  ['a healthy cluster', 7, { kind: 'uniform', from: 0.2, to: 0.8 }],
  ['a move of all other members to a distance of 400 ms', 7, { kind: 'constant', of: 400 }],
  ['two slow members', 2, QUEUEING],
])('no overload is reported for %s', async (_, count, delay) => {
  const cluster = await observeCluster()
  cluster.delay(count, delay)
  expect(await cluster.run(3 * MINUTE)).toEqual([])
})
