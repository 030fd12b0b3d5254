/** A reader's chapter 35 may inject faults under the names of version 0.2.0. */
import { expect, test } from '@jest/globals'
import { clusterOf } from '../../book/course/given/cluster.js'
import { Part } from '../../book/course/given/node.js'
import type { Disturbance } from '../../simulations/engine/disturbance.js'

/** Returns the times of its own clock at which a node's timer fires under a fault. */
function listTicks(fault: object): number[] {
  const ticks: number[] = []
  class Ticker extends Part {
    override wakeAt = 100
    override due(now: number): void {
      ticks.push(now)
      this.wakeAt = now + 100
    }
  }
  const cluster = clusterOf(() => ({ ticker: new Ticker() }))(1, 1)
  cluster.fault(fault as Disturbance)
  cluster.run(500)
  return ticks
}

test('the course accepts a fault under its former name', () => {
  const pauses = { nodes: ['n1'], stop: 350, run: 1000, span: 500 }
  expect(listTicks({ kind: 'blink', ...pauses })).toEqual([350, 450])
})
