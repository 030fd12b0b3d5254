/** Checks for chapter 29.1: fencing tokens prevent lost updates by a leader that was paused. */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { chapterOf, type Check, type Subject } from '../chapter.ts'
import type * as solution from '../solution/shard.ts'
import { findLeader, OUTAGE_MS, NODE_COUNT } from './29.ts'

const STEP_MS = 20
const PAUSE_COUNT = 5

interface Application {
  readonly token: number
  /** Undefined until it has read something. */
  read: number | undefined
  /** The time of its next step. */
  until: Millis
}

/**
 * Runs an application beside each node, which increments the shard's value while its node leads.
 * Several times, the leader and its application are paused. The application resumes shortly after
 * the next election, and works until its node steps down.
 * @param mapToken gives the token that an application presents to the shard
 * @returns the number of acknowledged increments, and how many were lost, in total and over time
 */
export function runIncrements(
  { cluster, file }: Subject,
  seed: number,
  mapToken: (token: number) => number,
): { done: number; lost: number; history: [at: Millis, lost: number][] } {
  const random = Random.from(seed)
  const nodes = cluster(NODE_COUNT, seed)
  const shard = new (file('shard') as typeof solution).Shard()
  const applications = new Map<string, Application>()
  let done = 0
  let eventCount = 0
  let value = 0
  const history: [Millis, number][] = [[0, 0]]
  const work = (application: Application): void => {
    const token = mapToken(application.token)
    if (application.read !== undefined && shard.write(token, application.read + 1)) {
      value = application.read + 1
      if (++done - value !== history.at(-1)?.[1]) history.push([nodes.now, done - value])
    }
    application.read = shard.read(token)
    application.until = nodes.now + random.between(STEP_MS, 200)
  }
  const processEvents = (): void => {
    for (const { by, event } of nodes.told.slice(eventCount)) {
      if (event.kind === 'stops') applications.delete(by)
      if (event.kind !== 'leads') continue
      for (const old of applications.values()) old.until = nodes.now + random.int(300)
      applications.set(by, { token: event.token, read: undefined, until: 0 })
    }
    eventCount = nodes.told.length
  }
  for (let pause = 0; pause < PAUSE_COUNT; pause++) {
    const end = nodes.now + OUTAGE_MS + 3000
    while (nodes.now < end) {
      nodes.run(STEP_MS)
      processEvents()
      for (const application of applications.values())
        if (nodes.now >= application.until) work(application)
    }
    const leader = findLeader(nodes)
    nodes.fault({ kind: 'stall', nodes: [leader], span: OUTAGE_MS })
    const application = applications.get(leader)
    if (application !== undefined) application.until = Infinity
  }
  return {
    done,
    lost: done - (shard.read(Infinity) ?? 0),
    history: [...history, [nodes.now, done - value]],
  }
}

const nothingLost: Check = {
  promise: 'no update is lost when leaders pause for longer than their lease',
  question: 'The old leader resumes and writes before it reads its clock. What can reject it?',
  shipped: false,
  run: (subject, seed) => {
    const unfenced = runIncrements(subject, seed, () => 1)
    const { done, lost } = runIncrements(subject, seed, (token) => token)
    const saw = `${lost} of ${done} increments lost, and ${unfenced.lost} of ${unfenced.done} without tokens`
    return { ok: lost === 0 && unfenced.lost > 0 && done > 10 * PAUSE_COUNT, saw }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 29.1,
  title: 'Fencing tokens',
  file: 'shard',
  checks: [nothingLost],
  omission: {
    idea: 'the resource rejects a former leader',
    section: 'Why a lease needs a fencing token',
    bug: 'the shard accepts every token',
    violates: 'Fencing',
    breaks: 'no update is lost',
    plant: (file) => ({
      ...file,
      Shard: class extends file.Shard {
        protected override admits(): boolean {
          return true
        }
      },
    }),
  },
  planted: [
    {
      bug: 'reads are not fenced',
      violates: 'Fencing',
      breaks: 'no update is lost',
      plant: (file) => ({
        ...file,
        Shard: class extends file.Shard {
          private last = 0

          override read(): number | undefined {
            return super.read(this.last)
          }

          override write(token: number, value: number): boolean {
            this.last = Math.max(this.last, token)
            return super.write(token, value)
          }
        },
      }),
    },
  ],
})
