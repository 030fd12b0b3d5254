/** Tests how simulated processes queue for a limited number of cores, at an agent's costs. */
import { expect, test } from '@jest/globals'
import { AGENT_CPU_COSTS_US as COSTS } from '../../simulations/engine/cpu-costs.ts'
import { injectDisturbance, type Disturbance } from '../../simulations/engine/disturbance.ts'
import { Kernel } from '../../simulations/engine/kernel.ts'
import { parseGossipScenario } from '../../simulations/command/gossip-file.ts'
import { TIME_SLICE_US } from '../../simulations/engine/processor.ts'
import { runScenario } from '../../simulations/scenarios/run.ts'
import { NEVER, STREAM_IDLE_TIMEOUT_MS } from '../../src/base/machine.ts'
import type { Channel, Effect, Machine, Millis } from '../../src/base/machine.ts'

/** Lists its inputs, and has no effects. */
class Listener implements Machine<never, never> {
  readonly inputs: (Channel | 'timer')[] = []
  wakeAt: Millis = NEVER

  receive(_from: string, _bytes: Uint8Array, via: Channel): Effect<never>[] {
    this.inputs.push(via)
    return []
  }

  wake(): Effect<never>[] {
    this.inputs.push('timer')
    this.wakeAt = NEVER
    return []
  }

  command = (): Effect<never>[] => []
  stored = this.command
  closed = this.command
}

function createHosts(...names: string[]) {
  const kernel = new Kernel<Listener, never, never>({
    seed: 1,
    createMachine: () => new Listener(),
  })
  for (const name of names) kernel.add(name)
  return {
    kernel,
    inject: (fault: Disturbance) =>
      injectDisturbance(kernel, fault, (host) => kernel.startProcess(host, [])),
    send: (name: string, count: number, via: Channel, bytes = 0) => {
      for (let i = 0; i < count; i++)
        kernel.inject(kernel.host(name).address, '10.9.9.9:1', new Uint8Array(bytes), via)
    },
    getInputs: (name: string) => kernel.host(name).node?.inputs ?? [],
  }
}

test.each([0.5, 1, 2])('four processes that start on %d cores load side by side', (cores) => {
  const nodes = ['a', 'b', 'c', 'd']
  const { kernel, inject } = createHosts(...nodes)
  kernel.limitCpu(cores)
  inject({ kind: 'start', nodes })
  const expected = (nodes.length * COSTS.start) / 1000 / cores
  kernel.run(0.95 * expected)
  expect(kernel.live).toHaveLength(0)
  kernel.run(0.05 * expected)
  expect(kernel.live).toHaveLength(4)
})

test('a process that is killed while it loads never runs, and one that is started twice runs once', () => {
  const { kernel, inject } = createHosts('a', 'b')
  kernel.limitCpu(1)
  inject({ kind: 'start', nodes: ['a', 'b'] })
  kernel.run(10)
  inject({ kind: 'crash', nodes: ['a'] })
  inject({ kind: 'start', nodes: ['b'] })
  kernel.run(10_000)
  expect(kernel.hosts.map(({ startCount }) => startCount)).toEqual([0, 1])
})

test('a frame costs a step and its bytes, and a connection only after the idle timeout', () => {
  const { kernel, inject, send } = createHosts('a')
  inject({ kind: 'start', nodes: ['a'] })
  kernel.limitCpu(1)
  for (const gap of [0, STREAM_IDLE_TIMEOUT_MS - 100, STREAM_IDLE_TIMEOUT_MS + 100]) {
    kernel.run(gap)
    send('a', 1, 'stream', 1000)
  }
  expect(kernel.host('a').cpu.used).toBeCloseTo(
    3 * (COSTS.step + 1000 * COSTS.byte) + 2 * COSTS.connection,
  )
})

test('a busy process loses datagrams but no frames, and reads them before it runs a late timer', () => {
  const { kernel, inject, send, getInputs } = createHosts('a')
  inject({ kind: 'start', nodes: ['a'] })
  kernel.limitCpu(1)
  kernel.drive(kernel.host('a'), (node) => ((node.wakeAt = 1), []))
  send('a', 1000, 'stream')
  send('a', 1000, 'datagram')
  kernel.run(10_000)
  expect(getInputs('a')).toEqual([
    ...Array<string>(1000).fill('stream'),
    ...Array<string>(200).fill('datagram'),
    'timer',
  ])
})

test('the messages of a long step leave once it has had its CPU time', () => {
  const { kernel, inject } = createHosts('a', 'b')
  inject({ kind: 'start', nodes: ['a', 'b'] })
  kernel.limitCpu(0.1)
  const bytes = new Uint8Array(1_000_000)
  const sentAt: Millis[] = []
  kernel.network.onSent = ({ at }) => void sentAt.push(at)
  kernel.drive(kernel.host('a'), () => [{ kind: 'stream', to: kernel.host('b').address, bytes }])
  const turns = Math.floor(kernel.host('a').cpu.used / TIME_SLICE_US)
  expect(turns).toBeGreaterThan(10)
  expect(sentAt).toEqual([(10 * turns * TIME_SLICE_US) / 1000])
})

test('starvation slows only its nodes, and ends on time', () => {
  const { kernel, inject, send, getInputs } = createHosts('a', 'b')
  inject({ kind: 'start', nodes: ['a', 'b'] })
  inject({ kind: 'cpu contention', nodes: ['a'], cores: 0.001, span: 10_000 })
  for (const name of ['a', 'b']) send(name, 1000, 'stream')
  kernel.run(9999)
  expect(getInputs('b')).toHaveLength(1000)
  expect(getInputs('a').length * COSTS.step).toBeLessThan(10_000 + 2 * TIME_SLICE_US)
  kernel.run(1)
  expect(getInputs('a')).toHaveLength(1000)
})

test('after starvation, a node is back on the cores that all nodes share', () => {
  const { kernel, inject } = createHosts('a', 'b')
  kernel.limitCpu(1)
  inject({ kind: 'cpu contention', nodes: ['a'], cores: 0.001, span: 1000 })
  kernel.run(1000)
  expect(kernel.host('a').processor).toBe(kernel.host('b').processor)
})

test('the `cores` of a scenario file delay a cold start, which still converges', () => {
  const measure = (fields: object) => {
    const parsed = parseGossipScenario({ nodes: 4, ...fields }, 'start')
    if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems))
    let firstEventAt = NEVER
    const { violations } = runScenario(parsed.buildScenario(1), 1, {
      extraChecks: [
        () => ({
          name: 'first event',
          onEvent: (_event, _host, now) => void (firstEventAt = Math.min(firstEventAt, now)),
        }),
      ],
    })
    expect(violations).toEqual([])
    return firstEventAt
  }
  expect(measure({})).toBeLessThan(10)
  expect(measure({ cores: 0.5 })).toBeGreaterThan((0.95 * 8 * COSTS.start) / 1000)
})
