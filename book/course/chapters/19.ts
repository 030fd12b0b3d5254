/** Is it them, or me? Self-doubt around the SWIM of chapter 18. */
import type { Address, Millis } from '../../../src/base/machine.js'
import { Random } from '../../../src/base/random.js'
import type * as solution from '../solution/doubt.js'
import { chapterOf, type Check } from '../chapter.js'
import { Part } from '../given/node.js'
import { falseAlarms, findsDeath, price, returns } from '../liveness.js'
import { Swim } from '../solution/swim.js'

const STOPPED = ['n3', 'n4']

const blamesNobody: Check = {
  promise: 'two of 20 are deaf and dumb for 8 s of every 10, and no healthy node is called down',
  question: 'It heard nothing from anybody. Did 19 others die at once, or is it the one?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(20_000)
    const times = { stop: 8000, run: 2000, span: 60_000 }
    nodes.fault({ kind: 'blink', nodes: STOPPED, ...times, what: 'sockets' })
    nodes.run(30_000)
    nodes.fault({ kind: 'crash', nodes: ['n9'] })
    nodes.run(40_000)
    const [sick, dead] = [STOPPED.map(nodes.addressOf), nodes.addressOf('n9')]
    const verdicts = nodes.told.flatMap(({ at, by, event }) =>
      event.kind === 'down' && !sick.includes(event.peer) ? [{ at, by, peer: event.peer }] : [],
    )
    const wrong = verdicts.filter(({ peer, at }) => peer !== dead || at < 50_000)
    const right = new Set(verdicts.filter(({ peer }) => peer === dead).map(({ by }) => by))
    const [first] = wrong
    if (first !== undefined) {
      const saw = `${wrong.length} times, the first by ${first.by} at ${(first.at / 1000).toFixed(1)} s`
      return { ok: false, saw, at: first.at, node: first.by }
    }
    if (right.size < 17)
      return {
        ok: false,
        saw: `nobody, but of 19 only ${right.size} noticed a real death meanwhile`,
      }
    return { ok: true, saw: `nobody, and ${right.size} noticed a death meanwhile` }
  },
}

const lastOfThree: Check = {
  promise: 'two of three die, and the last one says so within a minute',
  question: 'It hears nothing, and doubts itself. For how long may it?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    nodes.run(10_000)
    nodes.fault({ kind: 'crash', nodes: ['n2', 'n3'] })
    nodes.run(60_000)
    const downs = nodes.told.filter(({ by, event }) => by === 'n1' && event.kind === 'down')
    const last = ((downs.at(-1)?.at ?? Infinity) - 10_000) / 1000
    const saw = downs.length < 2 ? `it knows of ${downs.length}` : `after ${last.toFixed(1)} s`
    return { ok: downs.length === 2, saw, at: 70_000, node: 'n1' }
  },
}

/** An inner part that calls down who was silent for 5 s by its clock. */
class Listener extends Part {
  private readonly heard = new Map<Address, Millis>()

  override wakeAt = 0

  override receive(from: Address, _words: readonly string[], now: Millis): void {
    this.heard.set(from, now)
  }

  override due(now: Millis): void {
    for (const [peer, last] of this.heard)
      if (now - last >= 5000) {
        this.heard.delete(peer)
        this.tell({ kind: 'down', peer })
      }
    this.wakeAt = now + 100
  }
}

const [EARLY, LATE, DEAD] = ['n2', 'n3', 'n4'] as const
const [SILENCE, END, OBJECTION] = [20_000, 28_000, 31_000]

/** Who speaks at a time: nobody in the silence, and of the others one after it and one 3 s later. */
function speakersAt(now: Millis): readonly Address[] {
  if (now <= SILENCE) return [EARLY, LATE, DEAD]
  if (now < END) return []
  return now < OBJECTION ? [EARLY] : [LATE, EARLY]
}

/**
 * Drives the part by itself: in a cluster most objections come within a second, and luck would decide whether the
 * check notices that the clock does not wait for them.
 */
const awaitsObjections: Check = {
  promise: 'a node hears nobody for 8 s, and does not call down who objects 3 s after that',
  question: 'The first message ends the silence. When may the clock of the inner part go on?',
  shipped: false,
  run: ({ file }, seed) => {
    const { Doubt } = file('doubt') as typeof solution
    const peers = [EARLY, LATE, DEAD]
    const given = { self: 'n1', peers, founders: ['n1', ...peers], program: 1, disk: new Map() }
    const doubt = new Doubt({ ...given, random: Random.from(seed), now: 0 }, new Listener())
    const downs = new Map<Address, Millis>()
    let now = 0
    doubt.tell = (told) => {
      if (told.kind === 'down') downs.set(told.peer, now)
    }
    for (; now < 60_000; now += 20) {
      const speakers = speakersAt(now)
      // One message each half second, in turn.
      const from = now % 500 === 0 ? speakers[(now / 500) % speakers.length] : undefined
      if (from !== undefined) doubt.receive(from, [], now)
      if (now >= doubt.wakeAt) doubt.due(now)
    }
    const wrong = downs.get(EARLY) ?? downs.get(LATE)
    if (wrong !== undefined) {
      const when = `${Math.abs(wrong - END) / 1000} s ${wrong < END ? 'before' : 'after'} the end of the silence`
      return { ok: false, saw: `it did, ${when}` }
    }
    if (!downs.has(DEAD))
      return { ok: false, saw: 'it did not, but nor did it call down who never spoke again' }
    return { ok: true, saw: 'it did not' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 19,
  title: 'Fewer false positives: local health',
  file: 'doubt',
  part: {
    name: 'swim',
    line: 'swim: new Doubt(start, new Swim(start))',
    make: ({ Doubt }, start) => new Doubt(start, new Swim(start)),
  },
  checks: [findsDeath, blamesNobody, awaitsObjections, lastOfThree, falseAlarms, returns, price],
  planted: [
    {
      bug: 'after a silence the clock goes on at once',
      breaks: 'a node hears nobody for 8 s',
      plant: ({ Doubt }) => ({
        Doubt: class extends Doubt {
          override receive(...[from, words, now]: Parameters<Part['receive']>): void {
            const isStrange = this.doubted(now) > 0
            super.receive(from, words, now)
            if (isStrange) this.lost -= 3000
            this.plan()
          }
        },
      }),
    },
    {
      bug: 'a deadline of the inner clock is taken for one of this',
      breaks: 'two of 20 are deaf',
      plant: ({ Doubt }) => ({
        Doubt: class extends Doubt {
          protected override plan(): void {
            this.wakeAt = this.inner.wakeAt
          }
        },
      }),
    },
    {
      bug: 'no silence is put down to this node',
      breaks: 'two of 20 are deaf',
      plant: ({ Doubt }) => ({
        Doubt: class extends Doubt {
          protected override doubted(): number {
            return 0
          }
        },
      }),
    },
  ],
})
