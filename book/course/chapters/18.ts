/** One ping a second: SWIM, under which the red checks of chapter 12 turn green. */
import type { Millis } from '../../../src/base/machine.js'
import type * as solution from '../solution/swim.js'
import { chapterOf, type Check } from '../chapter.js'
import type { Part } from '../given/node.js'
import { agreesWithItself, falseAlarms, findsDeath, price, returns } from '../liveness.js'

const growsTogether: Check = {
  promise: 'a cluster that was cut in two for 20 s is one again 30 s later',
  question: 'Both halves call the other dead. Who tells the dead, so that they can object?',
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
    if (verdicts === 0) return { ok: false, saw: 'neither half noticed that the other was silent' }
    const saw = `${still} of ${verdicts} verdicts still stand`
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
  checks: [findsDeath, falseAlarms, price, returns, growsTogether, agreesWithItself],
  planted: [
    {
      bug: 'who is called dead does not object',
      breaks: 'a cluster that was cut in two',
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
      bug: 'the dead are asked no more',
      breaks: 'a cluster that was cut in two',
      plant: ({ Swim }) => ({
        Swim: class extends Swim {
          override due(now: Millis): void {
            this.without(() => super.due(now))
          }

          override receive(...[from, words, now]: Parameters<Part['receive']>): void {
            this.without(() => super.receive(from, words, now))
          }

          private without(work: () => void): void {
            const { send } = this
            this.send = (to, ...words) => {
              if ((this.belief.get(to) ?? 0) % 3 !== 2) send(to, ...words)
            }
            work()
            this.send = send
          }
        },
      }),
    },
    {
      bug: 'of several deadlines only the next ping wakes it',
      breaks: 'one message in ten is lost',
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
      bug: 'a relay does not pass the answer on',
      breaks: 'one message in ten is lost',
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
