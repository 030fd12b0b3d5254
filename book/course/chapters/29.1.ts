/** The leader that slept: a token for whoever has not heard that it is over. */
import type { Millis } from '../../../src/base/machine.js'
import { Random } from '../../../src/base/random.js'
import { chapterOf, type Check, type Subject } from '../chapter.js'
import type * as solution from '../solution/shard.js'
import { findLeader, OUTAGE_MS, NODE_COUNT } from './29.js'

const STEP = 20
const PAUSES = 5

interface Program {
  readonly token: number
  /** Undefined until it has read something. */
  read: number | undefined
  /** It thinks or stands still until then. */
  until: Millis
}

/**
 * Beside each node runs a program. While its node leads it adds one to the value of the shard, again
 * and again: it reads, thinks and writes. Now and then a leader stands still, and so does its program;
 * that goes on a moment after another leads, and works until it hears from its node.
 * @param shown the token that a program shows to the shard
 * @returns how many additions succeeded, and how many of them the value lacks, in the end and on the way
 */
export function additions(
  { cluster, file }: Subject,
  seed: number,
  shown: (token: number) => number,
): { done: number; lost: number; course: [at: Millis, lost: number][] } {
  const random = Random.from(seed)
  const nodes = cluster(NODE_COUNT, seed)
  const shard = new (file('shard') as typeof solution).Shard()
  const programs = new Map<string, Program>()
  let [done, heard, value] = [0, 0, 0]
  const course: [Millis, number][] = [[0, 0]]
  const work = (program: Program): void => {
    const token = shown(program.token)
    if (program.read !== undefined && shard.write(token, program.read + 1)) {
      value = program.read + 1
      if (++done - value !== course.at(-1)?.[1]) course.push([nodes.now, done - value])
    }
    program.read = shard.read(token)
    program.until = nodes.now + random.between(STEP, 200)
  }
  const listen = (): void => {
    for (const { by, event } of nodes.told.slice(heard)) {
      if (event.kind === 'stops') programs.delete(by)
      if (event.kind !== 'leads') continue
      for (const old of programs.values()) old.until = nodes.now + random.int(300)
      programs.set(by, { token: event.token, read: undefined, until: 0 })
    }
    heard = nodes.told.length
  }
  for (let pause = 0; pause < PAUSES; pause++) {
    const end = nodes.now + OUTAGE_MS + 3000
    while (nodes.now < end) {
      nodes.run(STEP)
      listen()
      for (const program of programs.values()) if (nodes.now >= program.until) work(program)
    }
    const leader = findLeader(nodes)
    nodes.fault({ kind: 'stall', nodes: [leader], span: OUTAGE_MS })
    const program = programs.get(leader)
    if (program !== undefined) program.until = Infinity
  }
  return {
    done,
    lost: done - (shard.read(Infinity) ?? 0),
    course: [...course, [nodes.now, done - value]],
  }
}

const nothingLost: Check = {
  promise: 'leaders pause for longer than their lease, and nothing is lost',
  question: 'The old leader wakes up and writes before it looks at the clock. Who can refuse it?',
  shipped: false,
  run: (subject, seed) => {
    const naive = additions(subject, seed, () => 1)
    const { done, lost } = additions(subject, seed, (token) => token)
    const saw = `${lost} of ${done} additions, and ${naive.lost} of ${naive.done} without tokens`
    return { ok: lost === 0 && naive.lost > 0 && done > 10 * PAUSES, saw }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 29.1,
  title: 'Fencing tokens',
  file: 'shard',
  checks: [nothingLost],
  planted: [
    {
      bug: 'the shard takes every token',
      breaks: 'leaders pause',
      plant: (file) => ({
        ...file,
        Shard: class extends file.Shard {
          protected override admits(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'who only reads need not show its token',
      breaks: 'leaders pause',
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
