/** Chapter 18: SWIM, which passes the two checks that heartbeats fail in chapter 12. */
import type { Millis } from '../../../src/base/machine.js'
import type * as solution from '../solution/swim.js'
import { chapterOf, type Check } from '../chapter.js'
import type { Part } from '../given/node.js'
import { agreesWithItself, falseAlarms, findsDeath, price, returns } from '../liveness.js'
import { Heartbeat } from '../solution/heartbeat.js'

const healsPartition: Check = {
  promise: 'a partition of 20 s heals within 30 s',
  question: 'Each side has declared the other dead. How do those nodes learn of it, and refute it?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(10_000)
    nodes.fault({ kind: 'partition', sides: [nodes.names.slice(0, 10)], span: 20_000 })
    nodes.run(50_000)
    const last = new Map<string, string>()
    let verdicts = 0
    for (const { by, event } of nodes.told) {
      if (!('peer' in event)) continue
      last.set(`${by} of ${event.peer}`, event.kind)
      if (event.kind === 'down') verdicts++
    }
    const still = [...last.values()].filter((kind) => kind === 'down').length
    if (verdicts === 0) return { ok: false, saw: 'neither side detected the partition' }
    const saw = `${still} of ${verdicts} down verdicts remain`
    return { ok: still === 0, saw, at: 60_000 }
  },
}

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
  checks: [findsDeath, falseAlarms, price, returns, healsPartition, agreesWithItself],
  omission: {
    idea: 'probes and suspicion replace heartbeats to everyone',
    section: 'Failure detection with probes and suspicion',
    bug: 'the heartbeats of chapter 12 are kept',
    breaks: price.promise,
    plant: () => ({ Swim: Heartbeat }),
  },
  planted: [
    {
      bug: 'a node that is declared dead does not refute it',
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
    {
      bug: 'indirect probes are ignored',
      breaks: 'with 10 % message loss',
      plant: ({ Swim }) => ({
        Swim: class extends Swim {
          override receive(...[from, words, now]: Parameters<Part['receive']>): void {
            if (words[0] !== 'relay') super.receive(from, words, now)
          }
        },
      }),
    },
  ],
})
