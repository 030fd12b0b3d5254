/** Tests that the simulator is deterministic: a seed gives the same trace hash on any machine. */
import { describe, expect, test } from '@jest/globals'
import type { Channel, Effect, Machine } from '../../src/base/machine.ts'
import type { Random } from '../../src/base/random.ts'
import { injectFault } from '../../simulations/engine/fault.ts'
import { Kernel } from '../../simulations/engine/kernel.ts'
import { World } from '../../simulations/engine/world.ts'
import { keepSeeds } from '../harness/seed-shift.ts'

/**
 * Runs ten nodes for ten seconds with faults and several delay distributions, and returns the trace
 * hash.
 */
function runWithFaults(seed: number): string {
  const world = new World({
    seed,
    link: { delay: { kind: 'lognormal', median: 1, sigma: 0.5 }, loss: 0.05, repeated: 0.02 },
    links: [
      { between: ['a', 'b'], link: { delay: { kind: 'exponential', from: 5, mean: 3 } } },
      { between: ['b', 'b'], link: { delay: { kind: 'uniform', from: 0.1, to: 0.3 } } },
    ],
  })
  for (let i = 1; i <= 10; i++) world.add(`n${i}`, { dc: i % 2 === 0 ? 'a' : 'b' })
  injectFault(world, { kind: 'start', nodes: world.hosts.map(({ name }) => name) })
  world.run(4000)
  injectFault(world, { kind: 'crash', nodes: ['n4'] })
  injectFault(world, { kind: 'drift', nodes: ['n5'], rate: 1.01, span: 3000 })
  injectFault(world, { kind: 'stall', nodes: ['n6'], span: 2000 })
  injectFault(world, { kind: 'partition', sides: [['n1', 'n2']], span: 3000 })
  world.run(6000)
  return world.traceHash
}

test('the same seed gives the same hash, another seed another', () => {
  const first = runWithFaults(7)
  expect(runWithFaults(7)).toBe(first)
  expect(runWithFaults(8)).not.toBe(first)
})

interface Count {
  readonly kind: 'counted'
  readonly count: number
}

/** A minimal state machine that sends a message to a random host shortly after receiving one. */
class Relay implements Machine<number, Count> {
  wakeAt = Infinity
  private readonly random: Random

  constructor(random: Random) {
    this.random = random
  }

  receive(_from: string, bytes: Uint8Array, _via: Channel, now: number): readonly Effect<Count>[] {
    this.wakeAt = now + 10 + this.random.int(5)
    return [{ kind: 'event', event: { kind: 'counted', count: bytes[0] ?? 0 } }]
  }

  command(to: number): readonly Effect<Count>[] {
    return [{ kind: 'send', to: `10.0.0.${to}:7946`, bytes: new Uint8Array([to]) }]
  }

  wake(): readonly Effect<Count>[] {
    this.wakeAt = Infinity
    return this.command(this.random.int(3))
  }

  stored(): readonly Effect<Count>[] {
    return []
  }

  closed(): readonly Effect<Count>[] {
    return []
  }
}

describe('a recorded run', () => {
  keepSeeds('the test replays a golden trace')

  /** The hash is portable because it depends only on integers and exact arithmetic. */
  test('the kernel runs a custom state machine and produces a fixed trace hash', () => {
    const kernel = new Kernel<Relay, number, Count>({
      seed: 1,
      createMachine: (_, __, random) => new Relay(random),
    })
    for (const name of ['a', 'b', 'c']) kernel.startProcess(kernel.add(name), [1])
    kernel.run(1000)
    expect(kernel.events.length).toBeGreaterThan(50)
    expect(kernel.traceHash).toBe('2ce61821939ad254')
  })
})
