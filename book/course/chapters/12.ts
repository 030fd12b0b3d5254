/** Chapter 12: all-to-all heartbeats, which suffice for a small cluster on a reliable network. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import type * as solution from '../solution/heartbeat.ts'
import { chapterOf } from '../chapter.ts'
import type { Part, Start } from '../given/node.ts'
import { agreesWithItself, falseAlarms, findsDeath, price, returns } from '../liveness.ts'

export const chapter = chapterOf<typeof solution>({
  number: 12,
  title: 'The node as a deterministic state machine',
  file: 'heartbeat',
  part: {
    name: 'heartbeat',
    line: 'heartbeat: new Heartbeat(start)',
    make: ({ Heartbeat }, start) => new Heartbeat(start),
  },
  checks: [
    findsDeath,
    agreesWithItself,
    returns,
    { ...falseAlarms, until: 18 },
    { ...price, until: 18 },
  ],
  omission: {
    idea: 'all time and randomness are inputs, so a seed reproduces a run',
    section: 'Deterministic simulation',
    bug: 'the jitter comes from a generator that outlives the run',
    violates: 'Determinism',
    breaks: 'the same seed',
    plant: ({ Heartbeat }) => {
      const random = Random.from(1)
      return {
        Heartbeat: class extends Heartbeat {
          constructor(start: Start) {
            super({ ...start, random })
          }
        },
      }
    },
  },
  planted: [
    {
      bug: 'every heartbeat is reported as `up`',
      violates: 'One event per change',
      breaks: 'a node that paused',
      plant: ({ Heartbeat }) => ({
        Heartbeat: class extends Heartbeat {
          override receive(...[from, words, now]: Parameters<Part['receive']>): void {
            super.receive(from, words, now)
            this.tell({ kind: 'up', peer: from })
          }
        },
      }),
    },
    {
      bug: 'a silent peer is reported down every second',
      violates: 'One event per change',
      breaks: 'every node detects a crash',
      plant: ({ Heartbeat }) => ({
        Heartbeat: class extends Heartbeat {
          private readonly silent = new Set<Address>()

          override due(now: Millis): void {
            const { tell } = this
            for (const peer of this.silent) tell({ kind: 'down', peer })
            this.tell = (told) => {
              if (told.kind === 'down') this.silent.add(told.peer)
              tell(told)
            }
            super.due(now)
            this.tell = tell
          }
        },
      }),
    },
    {
      bug: 'a peer that was down is never marked up again',
      breaks: 'a node that paused',
      plant: ({ Heartbeat }) => ({
        Heartbeat: class extends Heartbeat {
          override receive(...[from, words, now]: Parameters<Part['receive']>): void {
            const { tell } = this
            this.tell = (told) => {
              if (told.kind !== 'up') tell(told)
            }
            super.receive(from, words, now)
            this.tell = tell
          }
        },
      }),
    },
  ],
})
