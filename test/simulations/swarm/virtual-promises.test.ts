/** Tests the order in which the simulator runs async code. */
import { expect, test } from '@jest/globals'
import { VirtualPromises } from '../../../simulations/swarm/ring/simulated-parts/virtual-promises.ts'

test.each([
  { start: 'an event', schedule: (run: () => void) => setImmediate(run) },
  { start: 'an await', schedule: (run: () => void) => Promise.resolve().then(run) },
])(
  'a run that starts from $start flushes a host once its code is blocked',
  async ({ schedule }) => {
    let steps = 0
    const work = async (): Promise<void> => {
      for (; steps < 10; steps++) await Promise.resolve()
    }
    const flushed = Promise.withResolvers<number>()
    void schedule(() => {
      const promises = new VirtualPromises()
      promises.markRunnable('n1', () => flushed.resolve(steps))
      void work()
      void promises.drain()
    })
    expect(await flushed.promise).toBe(10)
  },
)
