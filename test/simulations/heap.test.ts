/**
 * Checks the simulator's event heap against a stable sort, for any interleaving of pushes and pops.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { EventHeap } from '../../simulations/engine/heap.ts'

test('entries are popped by time, and in insertion order for equal times', async () => {
  const operation = fc.oneof(fc.nat(9), fc.constant(null))
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 400 }), (operations) => {
      const heap = new EventHeap<number>()
      const model: { time: number; order: number }[] = []
      const popAndCompare = (): void => {
        model.sort((a, b) => a.time - b.time || a.order - b.order)
        const first = model.shift()
        if (first === undefined) return
        expect(heap.nextTime).toBe(first.time)
        expect(heap.pop()).toBe(first.order)
      }
      operations.forEach((time, order) => {
        if (time === null) return popAndCompare()
        heap.push(time, order)
        model.push({ time, order })
      })
      while (heap.size > 0) popAndCompare()
      expect(model).toEqual([])
      expect(heap.nextTime).toBe(Infinity)
    }),
  )
})

test('the heap grows beyond its initial capacity and stays sorted', () => {
  const heap = new EventHeap<number>()
  for (let i = 0; i < 5000; i++) heap.push((i * 7919) % 5003, i)
  const times: number[] = []
  while (heap.size > 0) {
    times.push(heap.nextTime)
    heap.pop()
  }
  expect(times).toHaveLength(5000)
  expect(times).toEqual([...times].sort((a, b) => a - b))
})

test('a time that is not a whole number of microseconds throws', () => {
  expect(() => new EventHeap<number>().push(0.5, 0)).toThrow('event times are integers')
})
