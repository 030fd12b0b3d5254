/** The suite of a store library. It runs that library's example, which keeps its rows in memory. */
import type { ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../src/base/assert.ts'
import { until } from '../../test/harness/until.ts'
import { VALUE } from './contents.ts'
import { createKeyspaces, getApi, RING_SIZE, startRing } from './real-ring.ts'
import { PROGRAMS, type Subject } from './subject.ts'
import { createCaseBuilders, range, request, single, type Suite } from './suite.ts'

/** Far shorter than the gap between two routine rounds of an agent. */
const ROUNDS_POLL_MS = 4000

/**
 * A store that has connected compares all its ranges, and is idle only afterwards. That begins
 * after a few seconds, so an interval with few rounds counts only once many have completed.
 */
async function awaitCatchUp(): Promise<void> {
  for (let before = 0, rounds = 0; before <= RING_SIZE || rounds - before > RING_SIZE;) {
    await sleep(ROUNDS_POLL_MS)
    before = rounds
    rounds = 0
    for (const index of range(RING_SIZE)) {
      const metrics = await (await fetch(`http://${getApi(index)}/metrics`)).text()
      rounds += Number(/^murmur_repair_segments_total\S* (\d+)/m.exec(metrics)?.[1])
    }
  }
}

export function externalStore(language: 'TypeScript' | 'Go'): Suite<'tokens' | 'keyspaces'> {
  const { idle } = createCaseBuilders<'tokens' | 'keyspaces'>()
  const getAddress = (index: number): string => `127.0.0.1:${9000 + index}`
  const startStore = (subject: Subject, index: number): ChildProcess =>
    subject.startServer(
      language === 'Go'
        ? [join(PROGRAMS, 'go-store')]
        : [process.execPath, join(PROGRAMS, 'store.mjs')],
      { MURMUR_API: getApi(index), STORE_PORT: 9000 + index, STORE_SECRET: 'growth' },
    )
  const put = (index = 0) => request(getAddress(index), 'PUT /rows/key', VALUE)
  const awaitStore = (index: number) =>
    until(() =>
      put(index).then(
        () => true,
        () => false,
      ),
    )
  let first: ChildProcess | undefined
  return {
    name: `${language} store`,
    limits: {
      tokens: { small: [16, 16], large: [900, 1024] },
      keyspaces: { small: [1, 1], large: [230, 256] },
    },
    start: (subject, { tokens }) => startRing(subject, { externalData: true, tokens }),
    fill: createKeyspaces,
    async finishStart(subject) {
      ;[first] = range(RING_SIZE).map((index) => startStore(subject, index))
      for (const index of range(RING_SIZE)) await awaitStore(index)
      await awaitCatchUp()
    },
    cases: [
      { name: 'put', job: [], call: () => put() },
      { name: 'get', job: [], call: () => request(getAddress(0), 'GET /rows/key') },
      idle(),
      single({
        name: 'restart',
        job: ['tokens'],
        async call(subject) {
          await subject.kill(assertDefined(first, 'a store'))
          first = startStore(subject, 0)
          await awaitStore(0)
        },
      }),
    ],
  }
}
