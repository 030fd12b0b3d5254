/** Locks between real agents: one holder at a time, and a hand-over that nobody waits for. */
import { expect, test } from '@jest/globals'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { schedule, type TaskContext } from 'node-cron'
import { coordinatorOf, once } from '../../../examples/timers/once.js'
import { known } from '../../../src/base/assert.js'
import { until } from '../../until.js'
import { clearAfterEach, startAgent, startRing } from './ring.js'

clearAfterEach()

test('one agent of three leads, and when it is drained another one at once', async () => {
  const agents = await startRing(3)
  const story: string[] = []
  let leading = 0
  for (const agent of agents) {
    void agent.lead('nightly', async ({ signal }) => {
      story.push(`${agent.name} of ${++leading}`)
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      leading--
    })
  }
  await until(() => story.length === 1)
  const first = known(
    agents.find(({ name }) => story[0] === `${name} of 1`),
    'a leader',
  )
  const stopping = first.stop('drain')
  await until(() => story.length === 2)
  await stopping
  expect(story[1]).toMatch(/ of 1$/)
  expect(story[1]).not.toBe(story[0])
})

test('a holder that dies is followed once its lease has run out, by a higher token', async () => {
  const [n1, n2] = await startRing(3)
  const held = await known(n1, 'n1').lock('doc:17', { note: 'editor' })
  const refused = known(n2, 'n2').lock('doc:17', { wait: 0 })
  await expect(refused).rejects.toMatchObject({
    code: 'lock.held',
    holder: { name: 'n1', note: 'editor' },
  })
  await n1?.stop('now')
  expect(held.signal.aborted).toBe(true)
  const next = await known(n2, 'n2').lock('doc:17')
  expect(next.token).toBeGreaterThan(held.token)
})

test('an agent that starts again is not ready before it votes on locks', async () => {
  const [first] = await startRing(1)
  const ready = async (agent = first): Promise<unknown> =>
    (await fetch(`http://${agent?.api}/readyz`)).json()
  expect(await ready()).toEqual({ ready: true, reasons: [] })
  await first?.stop('drain')
  // For a third of this time it does not.
  const again = await startAgent('n1', { expect: 1, seeds: [], lockTtl: 60_000 })
  expect(await ready(again)).toMatchObject({ ready: false, reasons: [{ code: 'locks.quiet' }] })
})

test('an agent without a ring says how to found one', async () => {
  const agent = await startAgent('alone')
  await expect(agent.lock('a', { wait: 0 })).rejects.toMatchObject({
    code: 'lock.ring',
    next: expect.stringContaining('murmur cluster bootstrap'),
  })
})

test('of timers that every process has, each run happens in one process', async () => {
  const agents = await startRing(3)
  const seconds = new Map<string, string[]>()
  const tasks = agents.map((agent) => {
    const shared = { name: 'report', distributed: true, runCoordinator: coordinatorOf(agent) }
    const task = schedule('* * * * * *', () => undefined, shared)
    const hear = (does: string) => (context: TaskContext) => {
      const second = context.date.toISOString()
      seconds.set(second, [...(seconds.get(second) ?? []), does])
    }
    task.on('execution:finished', hear('runs'))
    task.on('execution:skipped', hear('skips'))
    return task
  })
  // A process that stood still misses a second: only those count that all three decided on.
  const decided = (): string[][] => [...seconds.values()].filter(({ length }) => length === 3)
  await until(() => decided().length === 3)
  for (const task of tasks) await task.destroy()
  for (const does of decided()) expect(does.sort()).toEqual(['runs', 'skips', 'skips'])
})

test('what every process calls at a time runs once, and goes on once its process has ended', async () => {
  let agents = await startRing(3)
  const done: string[] = []
  const call = (): Promise<unknown> =>
    Promise.all(agents.map((agent) => once(agent, 'report', () => done.push(agent.name), 60_000)))
  await call()
  // A process whose clock is late finds the run taken.
  await call()
  expect(done).toHaveLength(1)
  const [ended] = agents.filter(({ name }) => name === done[0])
  agents = agents.filter((agent) => agent !== ended)
  await ended?.stop('drain')
  await call()
  expect(done).toHaveLength(2)
})

test('a run that takes long does not keep the next one from its turn', async () => {
  let isFree = false
  const release = (): Promise<void> => {
    isFree = true
    return Promise.resolve()
  }
  const { signal } = new AbortController()
  const lock = { name: 'once/report', token: 1, signal, release, [Symbol.asyncDispose]: release }
  await once({ lock: () => Promise.resolve(lock) }, 'report', () => sleep(100), 50)
  await turn()
  expect(isFree).toBe(true)
})
