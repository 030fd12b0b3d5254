/** The scheduler's chains and the parsing of addresses are shortcuts, which must equal the plain way. */
import { expect, test } from '@jest/globals'
import { addressForIndex, parseHostIndex } from '../../simulations/engine/addresses.ts'
import { VirtualScheduler } from '../../simulations/engine/scheduler.ts'
import { Random } from '../../src/base/random.ts'

test.each([1, 2, 3])('tasks run by time, and then in the order of scheduling (seed %d)', (seed) => {
  const random = Random.from(seed)
  const scheduler = new VirtualScheduler()
  const scheduled: { time: number }[] = []
  const run: { time: number }[] = []
  const add = (): void => {
    // Equal times, times with equal low bits, and times beyond 32 bits.
    const task = { time: scheduler.now + random.pick([0, 1, 2, 1024, 2048, 2 ** 32]) }
    scheduled.push(task)
    scheduler.schedule(task.time, () => {
      run.push(task)
      for (let i = random.int(4); i > 0 && scheduled.length < 5000; i--) add()
    })
  }
  for (let i = 0; i < 50; i++) add()
  while (scheduler.hasTaskBy(Number.MAX_SAFE_INTEGER)) scheduler.runNextTask()
  const numbers = new Map(scheduled.map((task, index) => [task, index]))
  const expected = scheduled.toSorted((one, other) => one.time - other.time)
  expect(run.map((task) => numbers.get(task))).toEqual(expected.map((task) => numbers.get(task)))
})

test.each([0, 9, 10, 255, 256, 65_536, 1_000_000])('host %d is found by its address', (index) => {
  expect(parseHostIndex(addressForIndex(index))).toBe(index)
})

test.each([
  ...['', '10.0.0.1', '10.0.0.01:7946', '10.0.0.256:7946', '10.0..1:7946', '10.0.1:7946'],
  ...['10.0.0.1:7947', '10.0.0.1:79460', '11.0.0.1:7946', '10.0.0.0.1:7946'],
])('"%s" is the first address of no host', (address) => {
  expect(parseHostIndex(address)).toBe(Infinity)
})
