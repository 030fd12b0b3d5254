/** Chapter 19: local health around the SWIM detector of chapter 18. */
import type { Address, Millis } from '../../../src/base/machine.js'
import { Random } from '../../../src/base/random.js'
import type * as solution from '../solution/health.js'
import { chapterOf, type Check } from '../chapter.js'
import { Part } from '../given/node.js'
import { falseAlarms, findsDeath, price, returns } from '../liveness.js'
import { Swim } from '../solution/swim.js'

const STOPPED = ['n3', 'n4']

const toleratesIsolation: Check = {
  promise: 'two of 20 nodes are isolated for 8 s of every 10, and no healthy node is declared down',
  question: 'A node receives nothing at all. Did 19 others crash at once, or is it isolated?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(20_000)
    const times = { stop: 8000, run: 2000, span: 60_000 }
    nodes.fault({ kind: 'intermittent stall', nodes: STOPPED, ...times, scope: 'sockets' })
    nodes.run(30_000)
    nodes.fault({ kind: 'crash', nodes: ['n9'] })
    nodes.run(40_000)
    const isolated = STOPPED.map(nodes.addressOf)
    const dead = nodes.addressOf('n9')
    const verdicts = nodes.told.flatMap(({ at, by, event }) =>
      event.kind === 'down' && !isolated.includes(event.peer) ? [{ at, by, peer: event.peer }] : [],
    )
    const wrong = verdicts.filter(({ peer, at }) => peer !== dead || at < 50_000)
    const right = new Set(verdicts.filter(({ peer }) => peer === dead).map(({ by }) => by))
    const [first] = wrong
    if (first !== undefined) {
      const saw = `${wrong.length} false positives, the first by ${first.by} at ${(first.at / 1000).toFixed(1)} s`
      return { ok: false, saw, at: first.at, node: first.by }
    }
    if (right.size < 17)
      return {
        ok: false,
        saw: `no false positives, but only ${right.size} of 19 detected a real crash`,
      }
    return { ok: true, saw: `no false positives, and ${right.size} detected a real crash` }
  },
}

const lastOfThree: Check = {
  promise: 'two of three nodes crash, and the survivor detects both within a minute',
  question: 'The survivor assumes that it is isolated. When does it stop assuming that?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    nodes.run(10_000)
    nodes.fault({ kind: 'crash', nodes: ['n2', 'n3'] })
    nodes.run(60_000)
    const downs = nodes.told.filter(({ by, event }) => by === 'n1' && event.kind === 'down')
    const last = ((downs.at(-1)?.at ?? Infinity) - 10_000) / 1000
    const saw = downs.length < 2 ? `it detects ${downs.length}` : `after ${last.toFixed(1)} s`
    return { ok: downs.length === 2, saw, at: 70_000, node: 'n1' }
  },
}

/** A minimal detector: declares a peer down after 5 s of silence on its own clock. */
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

const EARLY = 'n2'
const LATE = 'n3'
const DEAD = 'n4'
const SILENCE = 20_000
const END = 28_000
const REFUTATION = 31_000

/**
 * The peers that send at a given time. After the silence one resumes at once, and one 3 s later.
 */
function listSenders(now: Millis): readonly Address[] {
  if (now <= SILENCE) return [EARLY, LATE, DEAD]
  if (now < END) return []
  return now < REFUTATION ? [EARLY] : [LATE, EARLY]
}

/**
 * Drives the module without a cluster. In a cluster most refutations arrive within a second, so a
 * missing grace period would be detected only by luck.
 */
const awaitsRefutations: Check = {
  promise: 'after 8 s of isolation, a node waits 3 s for refutations',
  question: 'The first message ends the silence. When may the inner clock resume?',
  shipped: false,
  run: ({ file }, seed) => {
    const { LocalHealth } = file('health') as typeof solution
    const peers = [EARLY, LATE, DEAD]
    const given = { self: 'n1', peers, founders: ['n1', ...peers], program: 1, disk: new Map() }
    const doubt = new LocalHealth({ ...given, random: Random.from(seed), now: 0 }, new Listener())
    const downs = new Map<Address, Millis>()
    let now = 0
    doubt.tell = (told) => {
      if (told.kind === 'down') downs.set(told.peer, now)
    }
    for (; now < 60_000; now += 20) {
      const senders = listSenders(now)
      // One message every 500 ms, round-robin.
      const from = now % 500 === 0 ? senders[(now / 500) % senders.length] : undefined
      if (from !== undefined) doubt.receive(from, [], now)
      if (now >= doubt.wakeAt) doubt.due(now)
    }
    const wrong = downs.get(EARLY) ?? downs.get(LATE)
    if (wrong !== undefined) {
      const when = `${Math.abs(wrong - END) / 1000} s ${wrong < END ? 'before' : 'after'} the end of the silence`
      return { ok: false, saw: `it declared a live node down ${when}` }
    }
    if (!downs.has(DEAD))
      return { ok: false, saw: 'it never detected the node that really crashed' }
    return { ok: true, saw: 'no false positives' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 19,
  title: 'Fewer false positives: local health',
  file: 'health',
  part: {
    name: 'swim',
    line: 'swim: new LocalHealth(start, new Swim(start))',
    make: ({ LocalHealth }, start) => new LocalHealth(start, new Swim(start)),
  },
  checks: [
    findsDeath,
    toleratesIsolation,
    awaitsRefutations,
    lastOfThree,
    falseAlarms,
    returns,
    price,
  ],
  omission: {
    idea: 'a node that hears nobody suspects itself',
    section: 'Local health',
    bug: 'isolation is never assumed',
    breaks: 'two of 20 nodes are isolated',
    plant: ({ LocalHealth }) => ({
      LocalHealth: class extends LocalHealth {
        protected override isolatedTime(): number {
          return 0
        }
      },
    }),
  },
  planted: [
    {
      bug: 'the clock resumes without a grace period',
      breaks: 'after 8 s of isolation',
      plant: ({ LocalHealth }) => ({
        LocalHealth: class extends LocalHealth {
          override receive(...[from, words, now]: Parameters<Part['receive']>): void {
            const wasIsolated = this.isolatedTime(now) > 0
            super.receive(from, words, now)
            if (wasIsolated) this.stoppedTime -= 3000
            this.schedule()
          }
        },
      }),
    },
    {
      bug: 'the inner deadline is not converted to real time',
      breaks: 'two of 20 nodes are isolated',
      plant: ({ LocalHealth }) => ({
        LocalHealth: class extends LocalHealth {
          protected override schedule(): void {
            this.wakeAt = this.inner.wakeAt
          }
        },
      }),
    },
  ],
})
