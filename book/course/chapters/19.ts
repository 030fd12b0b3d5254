/** Chapter 19: phi accrual and local health around the SWIM detector of chapter 18. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import type * as solution from '../solution/health.ts'
import { chapterOf, type Check, type Planted } from '../chapter.ts'
import { SilentHealth } from '../drafts/health.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import { Part } from '../given/node.ts'
import { falseAlarms, findsDeath, price, returns } from '../liveness.ts'
import { repeatIfUnlucky, type Attempt } from '../luck.ts'
import { askPhi, measureDetection, measurePauses, pauseRepeatedly, runPauses } from '../pauses.ts'
import { PAUSING, STEADY } from '../pauses.ts'
import { Swim } from '../solution/swim.ts'

/** A late detection may be bad luck, because the first probe of a crashed node comes at a random time. */
function judgeDetection(time: Millis): Attempt {
  if (time === Infinity) return { ok: false, saw: 'not detected everywhere' }
  return {
    ok: time <= 11_000,
    saw: `detected after ${(time / 1000).toFixed(1)} s`,
    mayBeLuck: true,
  }
}

const adaptsToEachMember: Check = {
  promise: "n3 pauses repeatedly and is soon tolerated, yet n7's crash is detected within 11 s",
  question: 'No fixed timeout suits both. What has each of them done before?',
  shipped: true,
  run: repeatIfUnlucky(({ cluster }, seed) => {
    const { falsePositives, detectionTime } = measurePauses(runPauses(cluster, seed))
    const detection = judgeDetection(detectionTime)
    const saw = `${falsePositives} false positives, ${detection.saw}`
    return falsePositives === 0 ? { ...detection, saw } : { ok: false, saw }
  }),
}

/** Returns a cluster in which one member has paused twice, and has just recovered. */
function createHistory(cluster: MakeCluster, seed: number): Cluster {
  const nodes = cluster(8, seed)
  pauseRepeatedly(nodes, 50_000)
  nodes.run(60_000)
  return nodes
}

const reportsPhi: Check = {
  promise: 'the same silence gives a member that has paused before a lower phi than a steady one',
  question: 'Phi divides the silence by an estimate. Does each member have its own?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = createHistory(cluster, seed)
    const responding = askPhi(nodes, STEADY)
    if (responding !== 0) return { ok: false, saw: `a responding member has phi ${responding}` }
    nodes.fault({ kind: 'outage', nodes: [PAUSING, STEADY] })
    nodes.run(15_000)
    const pausing = askPhi(nodes, PAUSING)
    const steady = askPhi(nodes, STEADY)
    return {
      ok: pausing > 0 && 1.5 * pausing < steady,
      saw: `${pausing.toFixed(1)} and ${steady.toFixed(1)} after 15 s`,
    }
  },
}

const SAMPLE_MS = 100
/** Phi may be rounded, but one that takes fewer values on its way does not accrue. */
const MIN_PHI_VALUES = 5

/** Cuts the power of both members. Returns each one's phi at n1, up to the first sample after `down`. */
function samplePhiUntilDown(nodes: Cluster): number[][] | undefined {
  const since = nodes.told.length
  const members = [PAUSING, STEADY].map((name) => ({ name, phis: [] as number[], isDown: false }))
  nodes.fault({ kind: 'outage', nodes: [PAUSING, STEADY] })
  for (let waited = 0; waited < 120_000; waited += SAMPLE_MS) {
    nodes.run(SAMPLE_MS)
    for (const member of members.filter(({ isDown }) => !isDown)) {
      const peer = nodes.addressOf(member.name)
      member.phis.push(askPhi(nodes, member.name))
      member.isDown = nodes.told
        .slice(since)
        .some(({ by, event }) => by === 'n1' && event.kind === 'down' && event.peer === peer)
    }
    if (members.every(({ isDown }) => isDown)) return members.map(({ phis }) => phis)
    // The second check allows 11 s for the steady member.
    if (waited > 20_000 && !members.some(({ isDown }) => isDown)) break
  }
  return undefined
}

const hasOneThreshold: Check = {
  promise: 'phi rises during a silence, and both members are marked down at the same phi',
  question: 'Do the deadline and `phi` come from the same formula, with the same estimate?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const curves = samplePhiUntilDown(createHistory(cluster, seed))
    if (curves === undefined) return { ok: false, saw: 'one of them is never marked down' }
    const before = curves.map((phis) => phis.slice(0, -1).filter((phi) => phi > 0))
    if (before.some((phis) => new Set(phis).size < MIN_PHI_VALUES))
      return { ok: false, saw: 'phi does not rise with the silence' }
    // The threshold lies above every value before a verdict, and at or below both after it.
    const after = curves.map((phis) => phis.at(-1) ?? NaN)
    const ok = Math.max(...before.flat()) <= Math.min(...after)
    return { ok, saw: `at ${after.map((phi) => phi.toFixed(ok ? 0 : 1)).join(' and ')}` }
  },
}

const forgetsPauses: Check = {
  promise: 'three minutes after its last pause, a crash of n3 is detected within 11 s',
  question: 'The member is steady again. When do its old silences stop counting?',
  shipped: false,
  run: repeatIfUnlucky(({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    pauseRepeatedly(nodes, 80_000)
    nodes.run(260_000)
    nodes.fault({ kind: 'outage', nodes: [PAUSING] })
    nodes.run(30_000)
    return judgeDetection(measureDetection(nodes, PAUSING, 260_000))
  }),
}

const ignoresOutages: Check = {
  promise: 'a node returns after a minute, and its next crash is detected within 11 s',
  question: 'Does a minute without power say anything about how long a running process pauses?',
  shipped: false,
  run: repeatIfUnlucky(({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    nodes.run(5000)
    nodes.fault({ kind: 'outage', nodes: ['n2'] })
    nodes.run(60_000)
    nodes.fault({ kind: 'restart', nodes: ['n2'], disk: 'kept' })
    nodes.run(15_000)
    nodes.fault({ kind: 'outage', nodes: ['n2'] })
    nodes.run(30_000)
    return judgeDetection(measureDetection(nodes, 'n2', 80_000))
  }),
}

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

const survivesSharedPause: Check = {
  promise: 'all nodes pause for 5 s, and a crash 10 s later is detected within 11 s',
  question: 'Every node has stopped its clock, and waits for a message. Who sends the first?',
  shipped: true,
  run: repeatIfUnlucky(({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(10_000)
    nodes.fault({ kind: 'stall', nodes: nodes.names, span: 5000 })
    nodes.run(15_000)
    nodes.fault({ kind: 'outage', nodes: ['n2'] })
    nodes.run(60_000)
    return judgeDetection(measureDetection(nodes, 'n2', 25_000))
  }),
}

const SEED_COUNT = 10

/** Wraps the book's SWIM, because chapter 18 does not demand that the reader's discovers members. */
const findsOtherSurvivor: Check = {
  promise: 'all ten seeds crash, and the two other nodes detect that within a minute',
  question: 'Does a node call members that were not among its peers? And again, if one replies?',
  shipped: false,
  run: ({ cluster, file }, seed) => {
    const { LocalHealth } = file('health') as typeof solution
    const nodes = cluster(SEED_COUNT + 2, seed, {
      seeds: SEED_COUNT,
      parts: (start) => ({ swim: new LocalHealth(start, new Swim(start)) }),
    })
    const seeds = nodes.names.slice(0, SEED_COUNT)
    nodes.run(30_000)
    nodes.fault({ kind: 'outage', nodes: seeds })
    nodes.fault({ kind: 'stall', nodes: nodes.names.slice(SEED_COUNT), span: 5000 })
    nodes.run(60_000)
    const dead = seeds.map(nodes.addressOf)
    const downs = nodes.told.filter(
      ({ at, event }) => at > 30_000 && event.kind === 'down' && dead.includes(event.peer),
    )
    const last = ((downs.at(-1)?.at ?? Infinity) - 30_000) / 1000
    if (downs.length === 2 * SEED_COUNT) return { ok: true, saw: `after ${last.toFixed(1)} s` }
    return { ok: false, saw: `${downs.length} of ${2 * SEED_COUNT} verdicts` }
  },
}

const EARLY = 'n2'
const LATE = 'n3'
const DEAD = 'n4'
const SILENCE = 20_000
const END = 28_000
const REFUTATION = 31_000

/** Stands in for SWIM: suspects two peers as the isolation begins, and lets them refute that. */
class Accuser extends Part {
  private readonly suspects = new Set<Address>()

  override wakeAt = SILENCE

  override receive(peer: Address): void {
    if (this.suspects.delete(peer)) this.tell({ kind: 'up', peer })
  }

  override due(now: Millis): void {
    if (now < this.wakeAt) return
    this.wakeAt = NEVER
    for (const peer of [LATE, DEAD]) {
      this.suspects.add(peer)
      this.tell({ kind: 'down', peer })
    }
  }
}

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
  question: 'The first message ends the silence. When may the clock resume?',
  shipped: false,
  run: ({ file }, seed) => {
    const { LocalHealth } = file('health') as typeof solution
    const peers = [EARLY, LATE, DEAD]
    const given = { self: 'n1', peers, founders: ['n1', ...peers], program: 1, disk: new Map() }
    const health = new LocalHealth({ ...given, random: Random.from(seed), now: 0 }, new Accuser())
    const downs = new Map<Address, Millis>()
    let now = 0
    health.tell = (told) => {
      if (told.kind === 'down') downs.set(told.peer, now)
    }
    for (; now < 60_000; now += 20) {
      const senders = listSenders(now)
      // One message every 500 ms, round-robin.
      const from = now % 500 === 0 ? senders[(now / 500) % senders.length] : undefined
      if (from !== undefined) health.receive(from, [], now)
      if (now >= health.wakeAt) health.due(now)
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

type Solution = typeof solution

/** Plants a bug in the class `PhiAccrual`. */
function withAccrual(
  extend: (base: Solution['PhiAccrual']) => Solution['PhiAccrual'],
): Planted<Solution>['plant'] {
  return ({ LocalHealth, PhiAccrual }) => ({
    LocalHealth: class extends LocalHealth {
      protected override accrual = new (extend(PhiAccrual))()
    },
  })
}

/** Replaces the silence that the solution tolerates, at its threshold of 8, by a function of it. */
export function withTimeout(replace: (learned: Millis) => Millis): Planted<Solution>['plant'] {
  const factor = 8 * Math.LN10
  return withAccrual(
    (base) =>
      class extends base {
        protected override estimate(peer: Address, now: Millis): Millis {
          return replace(factor * super.estimate(peer, now)) / factor
        }
      },
  )
}

export const chapter = chapterOf<typeof solution>({
  number: 19,
  title: 'Phi accrual and local health',
  file: 'health',
  part: {
    name: 'swim',
    line: 'swim: new LocalHealth(start, new Swim(start))',
    make: ({ LocalHealth }, start) => new LocalHealth(start, new Swim(start)),
  },
  checks: [
    findsDeath,
    adaptsToEachMember,
    reportsPhi,
    hasOneThreshold,
    forgetsPauses,
    ignoresOutages,
    toleratesIsolation,
    awaitsRefutations,
    lastOfThree,
    survivesSharedPause,
    findsOtherSurvivor,
    falseAlarms,
    returns,
    price,
  ],
  omission: {
    idea: "phi judges a silence by the member's own history",
    section: "Learning from a member's silences",
    bug: 'every suspect gets the same timeout',
    violates: 'Learning and forgetting',
    breaks: 'n3 pauses repeatedly',
    plant: withTimeout(() => 5000),
  },
  planted: [
    {
      bug: 'phi is a constant for each member',
      violates: 'One threshold',
      breaks: 'phi rises',
      plant: withAccrual(
        (base) =>
          class extends base {
            override phi(peer: Address, now: Millis): number {
              return (
                Math.sign(super.phi(peer, now)) * (this.listRecent(peer, now).length > 0 ? 1 : 2)
              )
            }
          },
      ),
    },
    {
      bug: 'a member that has paused gets a higher threshold instead of a higher estimate',
      violates: 'One threshold',
      breaks: 'phi rises',
      plant: withAccrual(
        (base) =>
          class extends base {
            override phi(peer: Address, now: Millis): number {
              return (super.phi(peer, now) * this.estimate(peer, now)) / this.estimate('', now)
            }
          },
      ),
    },
    {
      bug: 'an isolated node waits forever',
      violates: 'No verdicts in isolation',
      breaks: 'two of three nodes crash',
      plant: ({ LocalHealth }) => ({
        LocalHealth: class extends LocalHealth {
          protected override schedule(): void {
            super.schedule()
            if (this.isolatedTime(this.wakeAt) > 0) this.wakeAt = NEVER
          }
        },
      }),
    },
    {
      bug: 'isolation is never assumed',
      violates: 'No verdicts in isolation',
      breaks: 'two of 20 nodes are isolated',
      plant: ({ LocalHealth }) => ({
        LocalHealth: class extends LocalHealth {
          protected override isolatedTime(): number {
            return 0
          }
        },
      }),
    },
    {
      bug: 'all members share one history',
      violates: 'Learning and forgetting',
      breaks: 'n3 pauses repeatedly',
      plant: withAccrual(
        (base) =>
          class extends base {
            protected override learn(_peer: Address, duration: Millis, now: Millis): void {
              super.learn('', duration, now)
            }

            protected override listRecent(_peer: Address, now: Millis) {
              return super.listRecent('', now)
            }
          },
      ),
    },
    {
      bug: 'silences are never forgotten',
      violates: 'Learning and forgetting',
      breaks: 'three minutes after',
      plant: withAccrual(
        (base) =>
          class extends base {
            protected override listRecent(peer: Address) {
              return super.listRecent(peer, 0)
            }
          },
      ),
    },
    {
      bug: 'an outage is learned like a pause',
      breaks: 'a node returns after a minute',
      plant: withAccrual(
        (base) =>
          class extends base {
            protected override learn(peer: Address, duration: Millis, now: Millis): void {
              super.learn(peer, Math.min(duration, 20_000), now)
            }
          },
      ),
    },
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
      bug: 'the deadline is not converted to real time',
      breaks: 'two of 20 nodes are isolated',
      plant: ({ LocalHealth }) => ({
        LocalHealth: class extends LocalHealth {
          protected override schedule(): void {
            this.wakeAt = this.deadline
          }
        },
      }),
    },
    {
      bug: 'a node that hears nothing sends nothing',
      violates: 'No shared silence',
      breaks: 'all nodes pause',
      plant: () => ({ LocalHealth: SilentHealth }),
    },
    {
      bug: 'only the initial peers are called',
      violates: 'No shared silence',
      breaks: 'all ten seeds crash',
      plant: ({ LocalHealth }) => ({
        LocalHealth: class extends LocalHealth {
          protected override putFirst(member: Address): void {
            if (this.contacts.includes(member)) super.putFirst(member)
          }
        },
      }),
    },
    {
      bug: 'a member that has replied must wait for its next turn',
      violates: 'No shared silence',
      breaks: 'all ten seeds crash',
      plant: ({ LocalHealth }) => ({
        LocalHealth: class extends LocalHealth {
          protected override putFirst(member: Address): void {
            if (!this.contacts.includes(member)) this.contacts.push(member)
          }
        },
      }),
    },
  ],
})
