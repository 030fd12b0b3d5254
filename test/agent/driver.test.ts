/** Tests the driver with fake timers and a state machine that only records its inputs. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { Driver } from '../../src/agent/driver.ts'
import { NEVER, type Effect, type Machine } from '../../src/base/machine.ts'

interface TestEvent {
  readonly label: string
}

class RecordingMachine implements Machine<string, TestEvent> {
  wakeAt = NEVER
  readonly inputs: string[] = []
  /** The effects to return for the next input. */
  nextEffects: Effect<TestEvent>[] = []

  receive(from: string, bytes: Uint8Array, via: string, now: number): readonly Effect<TestEvent>[] {
    return this.record(`receive ${from} ${bytes.length} ${via} at ${now}`)
  }

  command(command: string, now: number): readonly Effect<TestEvent>[] {
    return this.record(`command ${command} at ${now}`)
  }

  stored(writeId: number, ok: boolean, now: number): readonly Effect<TestEvent>[] {
    return this.record(`stored ${writeId} ${String(ok)} at ${now}`)
  }

  closed(peer: string, reason: string, now: number): readonly Effect<TestEvent>[] {
    return this.record(`closed ${peer} ${reason} at ${now}`)
  }

  wake(now: number): readonly Effect<TestEvent>[] {
    this.wakeAt = NEVER
    return this.record(`wake at ${now}`)
  }

  private record(line: string): readonly Effect<TestEvent>[] {
    this.inputs.push(line)
    return this.nextEffects.splice(0)
  }
}

function createDriver() {
  const machine = new RecordingMachine()
  const performed: string[] = []
  const outlets = {
    send: (to: string) => void performed.push(`send ${to}`),
    stream: (to: string) => void performed.push(`stream ${to}`),
    persist: (writeId: number, key: string) => void performed.push(`persist ${writeId} ${key}`),
    event: ({ label }: TestEvent) => void performed.push(`event ${label}`),
  }
  const driver = new Driver(machine, outlets)
  return { machine, performed, outlets, driver }
}

beforeEach(() => {
  jest.useFakeTimers({ now: 0 })
})

afterEach(() => {
  jest.useRealTimers()
})

test('effects are performed in order', () => {
  const { machine, performed, driver } = createDriver()
  const bytes = new Uint8Array(1)
  machine.nextEffects = [
    { kind: 'send', to: 'a', bytes },
    { kind: 'event', event: { label: 'x' } },
    { kind: 'persist', ticket: 1, key: 'k', bytes: null },
    { kind: 'stream', to: 'b', bytes },
  ]
  driver.command('go')
  expect(performed).toEqual(['send a', 'event x', 'persist 1 k', 'stream b'])
})

test('a command issued from an effect runs after the remaining effects', () => {
  const { machine, performed, outlets, driver } = createDriver()
  outlets.event = ({ label }) => {
    performed.push(`event ${label}`)
    if (label !== 'first') return
    machine.nextEffects = [{ kind: 'event', event: { label: 'inner' } }]
    driver.command('inner')
  }
  machine.nextEffects = [
    { kind: 'event', event: { label: 'first' } },
    { kind: 'event', event: { label: 'second' } },
  ]
  driver.command('outer')
  expect(performed).toEqual(['event first', 'event second', 'event inner'])
})

test('the machine is woken at its deadline and not before', () => {
  const { machine, driver } = createDriver()
  machine.wakeAt = 100
  driver.command('go')
  jest.advanceTimersByTime(99)
  expect(machine.inputs).toEqual(['command go at 0'])
  jest.advanceTimersByTime(1)
  expect(machine.inputs).toEqual(['command go at 0', 'wake at 100'])
})

test('the timer follows a deadline that moves later or earlier', () => {
  const { machine, driver } = createDriver()
  machine.wakeAt = 100
  driver.command('a')
  machine.wakeAt = 300
  driver.command('b')
  jest.advanceTimersByTime(250)
  expect(machine.inputs).not.toContain('wake at 100')
  machine.wakeAt = 260
  driver.command('c')
  jest.advanceTimersByTime(10)
  expect(machine.inputs.at(-1)).toBe('wake at 260')
})

test('no timer is set without a deadline', () => {
  const { driver } = createDriver()
  driver.command('go')
  expect(jest.getTimerCount()).toBe(0)
})

test('a deadline years ahead does not fire immediately', () => {
  const { machine, driver } = createDriver()
  machine.wakeAt = 1e12
  driver.command('go')
  jest.advanceTimersByTime(1000)
  expect(machine.inputs).toEqual(['command go at 0'])
})

test('after a process pause, pending datagrams are delivered before deadlines fire', () => {
  const { machine, driver } = createDriver()
  machine.wakeAt = 10
  driver.command('go')
  // Simulates a pause: the timer fires late, and the sockets are read in the following ticks.
  jest.setSystemTime(5000)
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => 5000)
  jest.advanceTimersToNextTimer()
  expect(machine.inputs).toEqual(['command go at 0'])
  driver.receive('peer', new Uint8Array(2), 'datagram')
  jest.advanceTimersToNextTimer()
  expect(machine.inputs).not.toContain('wake at 5000')
  jest.advanceTimersToNextTimer()
  expect(machine.inputs.slice(1)).toEqual(['receive peer 2 datagram at 5000', 'wake at 5000'])
  clock.mockRestore()
})

test.each(['stop', Symbol.dispose] as const)('nothing reaches the machine after %s', (stop) => {
  const { machine, driver } = createDriver()
  machine.wakeAt = 10
  driver.command('go')
  driver[stop]()
  driver.receive('peer', new Uint8Array(1), 'datagram')
  driver.closed('peer', 'lost')
  driver.stored(1, true)
  jest.advanceTimersByTime(1000)
  expect(machine.inputs).toEqual(['command go at 0'])
})

test('an outlet that throws blocks neither later effects nor the next deadline', () => {
  const { machine, performed, outlets, driver } = createDriver()
  outlets.event = () => {
    throw new Error('nobody listens')
  }
  machine.nextEffects = [
    { kind: 'event', event: { label: 'hello' } },
    { kind: 'persist', ticket: 1, key: 'a', bytes: null },
  ]
  machine.wakeAt = performance.now() + 5
  expect(() => driver.command('go')).toThrow('nobody listens')
  expect(performed).toEqual(['persist 1 a'])
  jest.advanceTimersByTime(5)
  expect(machine.inputs.at(-1)).toMatch(/^wake/)
})
