/** Agents of this build and of the last release, which has no claims, never run two rings. */
import { beforeAll, expect, test } from '@jest/globals'
import { dirname, join } from 'node:path'
import { ensureBuilt } from '../../harness/built.ts'
import { buildCommit, LAST_RELEASE } from '../../harness/release-builds.ts'
import { canIsolate } from './isolation.ts'
import { runSteps } from './model/real-programs.ts'

const testIfIsolated = canIsolate ? test : test.skip

const CASES = [
  {
    name: 'a reload with `new` into another directory waits, with and without a disk',
    steps: `
      const outcomes = []
      for (const ephemeral of [false, true]) {
        const running = start({ new: true, ephemeral }, { env: first, cwd: 'a' + ephemeral })
        await running.get('ring')
        const next = start({ new: true, ephemeral }, { env: second, cwd: 'b' + ephemeral })
        outcomes.push(await next.outcome())
        await running.stop()
        await next.get('ring')
        await next.stop()
      }
      return outcomes`,
    expected: ['waits', 'waits'],
  },
  {
    name: 'an ephemeral `new` waits for another script with its keyring',
    steps: `
      await start({ new: true, ephemeral: true }, { env: first }).get('ring')
      return start({ new: true, ephemeral: true }, { env: second, script: 'worker', cwd: 'web' }).outcome()`,
    expected: 'waits',
  },
  {
    name: 'a reload with `new` is refused if the ring has other members',
    steps: `
      const running = start({ new: true }, { env: first })
      start({ join: await running.get('token') }, { script: 'worker', env: first })
      await running.get('size2')
      return start({ new: true }, { env: second, cwd: 'next' }).outcome()`,
    expected: 'new.again',
  },
  {
    name: 'an instance joins, and one under another home is refused',
    // The last release cannot join a ring that this build has bootstrapped, at a higher feature level.
    steps: `
      if (first !== old) await storeRing({ expect: 1 }, { env: old })
      const ring = await start({ expect: 1 }, { env: first }).get('ring')
      const hidden = await start({ expect: 1 }, { env: second, cwd: 'theirs', home: 'other' }).get('start')
      const joiner = start({ expect: 1 }, { env: second })
      if ((await joiner.get('start')) !== 'started') return joiner.seen
      await joiner.get('size2')
      await joiner.stop()
      return [hidden, joiner.seen.ring === ring, await start({ expect: 1 }, { env: second }).get('start')]`,
    expected: ['application.unclear', true, 'started'],
  },
  {
    name: 'a stored ring is refused beside another ring of its script, under any home',
    steps: `
      await storeRing({ expect: 1 }, { env: second })
      const outcomes = []
      for (const options of [{ cwd: 'service' }, { cwd: 'theirs', home: 'other' }]) {
        const running = start({ expect: 1 }, { ...options, env: first })
        await running.get('ring')
        outcomes.push(await start({ expect: 1 }, { env: second }).get('start'))
        await running.stop()
      }
      return outcomes`,
    expected: ['application.unclear', 'application.unclear'],
  },
]

beforeAll(ensureBuilt)

testIfIsolated.each(
  CASES.flatMap((each) => ['upgrade', 'rollback'].map((order) => Object.assign({ order }, each))),
)(
  '$order: $name',
  async ({ order, steps, expected }) => {
    const old = { LIBRARY: join(dirname(buildCommit(LAST_RELEASE)), 'index.js') }
    const builds = order === 'upgrade' ? '[old, {}]' : '[{}, old]'
    const start = `const old = ${JSON.stringify(old)}, [first, second] = ${builds}`
    expect(await runSteps(`${start}; ${steps}`)).toEqual(expected)
  },
  300_000,
)
