/** Tests locks, leader election and run-once jobs between real agents. */
import { expect, test } from '@jest/globals'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { schedule, type TaskContext } from 'node-cron'
import { coordinatorOf, once } from '../../../examples/timers/once.js'
import { assertDefined } from '../../../src/base/assert.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentCleanup, startAgent, startRing } from './ring.ts'

setUpAgentCleanup()

test('one of three agents leads, and another takes over when it is drained', async () => {
  const agents = await startRing(3)
  const history: string[] = []
  let leaderCount = 0
  for (const agent of agents) {
    void agent.lead('nightly', async ({ signal }) => {
      history.push(`${agent.name} of ${++leaderCount}`)
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      leaderCount--
    })
  }
  await until(() => history.length === 1)
  const first = assertDefined(
    agents.find(({ name }) => history[0] === `${name} of 1`),
    'a leader',
  )
  const stopping = first.stop('drain')
  await until(() => history.length === 2)
  await stopping
  expect(history[1]).toMatch(/ of 1$/)
  expect(history[1]).not.toBe(history[0])
})

test('a request for a lock that another agent holds fails with the holder', async () => {
  const [n1, n2] = await startRing(2)
  await assertDefined(n1, 'n1').lock('doc:17', { note: 'editor' })
  const attempt = assertDefined(n2, 'n2').lock('doc:17', { wait: 0 })
  await expect(attempt).rejects.toMatchObject({
    code: 'lock.held',
    holder: { name: 'n1', note: 'editor' },
  })
})

test("a dead holder's lock passes on with a higher token after its lease expires", async () => {
  const [n1, n2] = await startRing(3, { lockTtl: 2000 })
  const held = await assertDefined(n1, 'n1').lock('doc:17')
  await n1?.stop('now')
  expect(held.signal.aborted).toBe(true)
  const next = await assertDefined(n2, 'n2').lock('doc:17')
  expect(next.token).toBeGreaterThan(held.token)
})

test('a restarted agent is not ready until it votes on locks', async () => {
  const [first] = await startRing(1)
  const fetchReadiness = async (agent = first): Promise<unknown> =>
    (await fetch(`http://${agent?.api}/readyz`)).json()
  expect(await fetchReadiness()).toEqual({ ready: true, reasons: [] })
  await first?.stop('drain')
  // A restarted voter does not vote for a third of the lock TTL.
  const restarted = await startAgent('n1', { expect: 1, seeds: [] })
  expect(await fetchReadiness(restarted)).toMatchObject({
    ready: false,
    reasons: [{ code: 'locks.quiet' }],
  })
})

test('a lock request without a ring advises bootstrapping one', async () => {
  const agent = await startAgent('alone')
  await expect(agent.lock('a', { wait: 0 })).rejects.toMatchObject({
    code: 'lock.ring',
    next: expect.stringContaining('murmur cluster bootstrap'),
  })
})

test('a cron task scheduled on every agent runs on exactly one per tick', async () => {
  const agents = await startRing(3)
  const outcomesByTick = new Map<string, string[]>()
  const tasks = agents.map((agent) => {
    const taskOptions = { name: 'report', distributed: true, runCoordinator: coordinatorOf(agent) }
    const task = schedule('* * * * * *', () => undefined, taskOptions)
    const recordOutcome = (outcome: string) => (context: TaskContext) => {
      const second = context.date.toISOString()
      outcomesByTick.set(second, [...(outcomesByTick.get(second) ?? []), outcome])
    }
    task.on('execution:finished', recordOutcome('runs'))
    task.on('execution:skipped', recordOutcome('skips'))
    return task
  })
  // A paused process may miss a tick, so count only ticks that all three agents handled.
  const listCompleteTicks = (): string[][] =>
    [...outcomesByTick.values()].filter(({ length }) => length === 3)
  await until(() => listCompleteTicks().length >= 3)
  for (const task of tasks) await task.destroy()
  for (const outcome of listCompleteTicks())
    expect(outcome.sort()).toEqual(['runs', 'skips', 'skips'])
})

test('once runs a job on one agent, and on another after that agent stops', async () => {
  let agents = await startRing(3)
  const ranOn: string[] = []
  const callOnAll = (): Promise<unknown> =>
    Promise.all(agents.map((agent) => once(agent, 'report', () => ranOn.push(agent.name), 60_000)))
  await callOnAll()
  // Late callers find that the job has already run.
  await callOnAll()
  expect(ranOn).toHaveLength(1)
  const [runner] = agents.filter(({ name }) => name === ranOn[0])
  agents = agents.filter((agent) => agent !== runner)
  await runner?.stop('drain')
  await callOnAll()
  expect(ranOn).toHaveLength(2)
})

test('once releases its lock immediately if the job outlasts the interval', async () => {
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
