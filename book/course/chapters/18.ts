/** Chapter 18: SWIM, which passes the two checks that heartbeats fail in chapter 12. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type * as solution from '../solution/swim.ts'
import { chapterOf, type Check, type Draft, type Planted } from '../chapter.ts'
import type { Part, Start } from '../given/node.ts'
import { agreesWithItself, falseAlarms, findsDeath, price, returns } from '../liveness.ts'
import { Heartbeat } from '../solution/heartbeat.ts'

const healsPartition: Check = {
  promise: 'a partition of 20 s heals within 30 s',
  question: 'Each side has declared the other dead. How do those nodes learn of it, and refute it?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(10_000)
    nodes.fault({ kind: 'partition', sides: [nodes.names.slice(0, 10)], span: 20_000 })
    nodes.run(50_000)
    const last = new Map<string, { kind: string; by: string; peer: Address }>()
    let verdicts = 0
    for (const { by, event } of nodes.told) {
      if (!('peer' in event)) continue
      last.set(`${by} of ${event.peer}`, { ...event, by })
      if (event.kind === 'down') verdicts++
    }
    const still = [...last.values()].filter(({ kind }) => kind === 'down')
    if (verdicts === 0) return { ok: false, saw: 'neither side detected the partition' }
    const saw = `${still.length} of ${verdicts} down verdicts remain`
    const [first] = still
    const peer = nodes.names.find((name) => nodes.addressOf(name) === first?.peer)
    return { ok: first === undefined, saw, since: 30_000, node: first?.by, peer }
  },
}

const PAUSE_MS = 1500

/** A pause outlasts a probe with its relays, and leaves most of the suspicion timeout to refute. */
const suspectsFirst: Check = {
  promise: 'a node that pauses for 1.5 s is not declared down, but one that loses power is',
  question: 'A probe has failed. What can the member still do before the others act on that?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    for (const name of [...nodes.names, ...nodes.names]) {
      nodes.run(8000)
      nodes.fault({ kind: 'stall', nodes: [name], span: PAUSE_MS })
    }
    nodes.run(8000)
    const findVerdict = () => nodes.told.find(({ event }) => event.kind === 'down')
    const early = findVerdict()
    if (early !== undefined)
      return { ok: false, saw: `${early.by} declared one down`, at: early.at, node: early.by }
    nodes.fault({ kind: 'outage', nodes: ['n2'] })
    nodes.run(30_000)
    const ok = findVerdict() !== undefined
    return { ok, saw: ok ? '8 pauses, no false positives' : 'no node detects the loss of power' }
  },
}

const omitsIndirectProbes: Draft<typeof solution> = {
  bug: 'indirect probes are ignored',
  breaks: falseAlarms.promise,
  section: 'Indirect probes',
  sees: /197 false positives/,
  plant: ({ Swim }) => ({
    Swim: class extends Swim {
      override receive(...[from, words, now]: Parameters<Part['receive']>): void {
        if (words[0] !== 'relay') super.receive(from, words, now)
      }
    },
  }),
}

const omitsSuspicion: Planted<typeof solution> = {
  bug: 'a failed probe declares a member dead',
  violates: 'Suspicion first',
  breaks: 'a node that pauses for 1.5 s',
  plant: ({ Swim }) => ({
    Swim: class extends Swim {
      constructor(start: Start) {
        super(start)
        this.command(['timeout', '0'])
      }
    },
  }),
}

const drafts: readonly Draft<typeof solution>[] = [
  omitsIndirectProbes,
  {
    bug: 'each node believes only its own probes',
    section: 'Telling the others',
    breaks: findsDeath.promise,
    sees: /some never do/,
    plant: ({ Swim }) => ({
      Swim: class extends Swim {
        override receive(from: Address, words: readonly string[], now: Millis): void {
          const [word, subject = '', origin] = words
          const state = this.states.get(subject) ?? 0
          // The state after dead is alive, in the next incarnation.
          if (word === 'ack' && origin === this.self && state % 3 === 2)
            this.applyUpdate(subject, state + 1, now)
          super.receive(from, words.slice(0, 3), now)
        }
      },
    }),
  },
  {
    bug: 'a death is final',
    section: 'Refutation',
    breaks: returns.promise,
    sees: /19 still have it down/,
    plant: ({ Swim }) => ({
      Swim: class extends Swim {
        protected override applyUpdate(member: Address, reported: number, now: Millis): void {
          if (member !== this.self) super.applyUpdate(member, reported, now)
        }
      },
    }),
  },
  {
    ...omitsSuspicion,
    section: 'Suspicion',
    breaks: falseAlarms.promise,
    sees: /149 false positives/,
  },
  {
    bug: 'an expired update is never sent again',
    section: 'After a partition',
    breaks: healsPartition.promise,
    sees: /\d+ of \d+ down verdicts remain/,
    plant: ({ Swim }) => ({
      Swim: class extends Swim {
        protected override listAlwaysIncluded(): Address[] {
          return []
        }
      },
    }),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 18,
  title: 'SWIM failure detection',
  file: 'swim',
  part: {
    name: 'swim',
    instead: 'heartbeat',
    line: 'swim: new Swim(start)',
    make: ({ Swim }, start) => new Swim(start),
  },
  checks: [
    findsDeath,
    falseAlarms,
    price,
    returns,
    suspectsFirst,
    healsPartition,
    agreesWithItself,
  ],
  omission: {
    idea: 'probes and suspicion replace heartbeats to everyone',
    section: 'Failure detection with probes',
    bug: 'the heartbeats of chapter 12 are kept',
    violates: 'Bounded load',
    breaks: price.promise,
    plant: () => ({ Swim: Heartbeat }),
  },
  drafts,
  planted: [
    omitsSuspicion,
    {
      bug: 'a node that is declared dead does not refute it',
      violates: 'Refutation',
      breaks: 'a partition of 20 s',
      plant: ({ Swim }) => ({
        Swim: class extends Swim {
          override receive(...[from, words, now]: Parameters<Part['receive']>): void {
            const self = String(words[0] === 'ping' ? words[1] : words[2])
            super.receive(
              from,
              words.filter((word) => !word.startsWith(`${self}=`)),
              now,
            )
          }
        },
      }),
    },
    {
      bug: 'dead members are no longer probed',
      breaks: 'a partition of 20 s',
      plant: ({ Swim }) => ({
        Swim: class extends Swim {
          override due(now: Millis): void {
            this.withoutDeadMembers(() => super.due(now))
          }

          override receive(...[from, words, now]: Parameters<Part['receive']>): void {
            this.withoutDeadMembers(() => super.receive(from, words, now))
          }

          private withoutDeadMembers(work: () => void): void {
            const { send } = this
            this.send = (to, ...words) => {
              if ((this.states.get(to) ?? 0) % 3 !== 2) send(to, ...words)
            }
            work()
            this.send = send
          }
        },
      }),
    },
    {
      bug: 'only the next probe sets the deadline',
      breaks: 'with 10 % message loss',
      plant: ({ Swim }) => ({
        Swim: class extends Swim {
          override due(now: Millis): void {
            super.due(now)
            this.wakeAt = now + 1000
          }
        },
      }),
    },
    omitsIndirectProbes,
  ],
})
