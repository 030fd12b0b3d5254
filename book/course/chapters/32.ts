/** Ask twice: changes that operators ask for at several nodes, late, dry and with mistakes. */
import { NEVER } from '../../../src/base/machine.js'
import type { Asked, Refusal, Standing } from '../given/change.js'
import type { Cluster } from '../given/cluster.js'
import type { Ring } from '../given/agreed.js'
import type { Rows } from '../solution/rows.js'
import * as solution from '../solution/changes.js'
import { chapterOf, type Check } from '../chapter.js'

type Answer = Partial<Standing & Refusal>
/** With the name of a node instead of its address, and whatever else somebody may write. */
type Wanted = Omit<Asked, 'to'> & { readonly to?: string; readonly [field: string]: unknown }

/** What a node answers at once; an empty object where that is no JSON, or not one answer. */
export function asked(nodes: Cluster, by: string, wanted: Wanted | string): Answer {
  const from = nodes.told.length
  const text =
    typeof wanted === 'string'
      ? wanted
      : JSON.stringify({ ...wanted, node: nodes.addressOf(wanted.node) })
  nodes.ask(by, 'changes', ...text.split(' '))
  const answers = nodes.told
    .slice(from)
    .flatMap(({ by: who, event }) => (who === by && event.kind === 'answer' ? [event.text] : []))
  try {
    return answers.length === 1 ? (JSON.parse(answers[0] ?? '') as Answer) : {}
  } catch {
    return {}
  }
}

/** Asks n4 until it is so; Infinity where it never is. */
function secondsUntil(nodes: Cluster, node: string, is: string): number {
  for (let second = 1; second <= 20; second++) {
    nodes.run(1000)
    const found = asked(nodes, 'n4', { node })
    if (found.is === is && found.moving === false) return second
  }
  return Infinity
}

function ringsOf({ told }: Cluster): Ring[] {
  const rings = new Map<number, Ring>()
  for (const { event } of told)
    if (event.kind === 'ring') rings.set(event.epoch, JSON.parse(event.members) as Ring)
  return [...rings.values()]
}

const followed: Check = {
  promise:
    'asked for at three nodes while n6 hears nobody, a change happens once and is seen to end',
  question: 'The first answer was lost, so the operator asks again. What does the second node do?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(5000)
    const { seen } = asked(nodes, 'n1', { node: 'n6' })
    if (seen === undefined) return { ok: false, saw: 'a question is not answered', at: nodes.now }
    nodes.fault({ kind: 'partition', sides: [['n6'], nodes.names.slice(0, 5)], span: 3000 })
    const answers = ['n1', 'n2', 'n3'].map((by) =>
      asked(nodes, by, { node: 'n6', to: 'out', seen }),
    )
    const wrong = answers.find(({ node }) => node === undefined)
    if (wrong !== undefined) return { ok: false, saw: JSON.stringify(wrong), at: nodes.now }
    const took = secondsUntil(nodes, 'n6', 'out')
    nodes.run(15_000)
    const late = asked(nodes, 'n5', { node: 'n6', to: 'out', seen })
    const moves = ringsOf(nodes).filter(({ stage }) => stage === 1).length
    const saw = `out after ${took} s by ${moves} move${moves === 1 ? '' : 's'}`
    const ok = took < Infinity && moves === 1 && late.is === 'out'
    return {
      ok,
      saw: late.is === 'out' ? saw : `${saw}; asked once more: ${JSON.stringify(late)}`,
      at: nodes.now,
      node: 'n6',
    }
  },
}

const overtaken: Check = {
  promise: 'a request that comes again late does not undo what somebody else has done since',
  question:
    'n6 was put out, and a colleague let it in again. Now the first request comes once more. How is it known?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(5000)
    const first = { node: 'n6', to: 'out', seen: asked(nodes, 'n1', { node: 'n6' }).seen ?? 0 }
    // What is sent now arrives again, much later.
    nodes.fault({ kind: 'link', link: { repeated: 1, lateMax: 30_000 }, span: 2000 })
    asked(nodes, 'n1', first)
    const out = secondsUntil(nodes, 'n6', 'out')
    // The colleague has an old program, which says nothing of what it has seen.
    asked(nodes, 'n3', { node: 'n6', to: 'in' })
    const back = secondsUntil(nodes, 'n6', 'in')
    if (out + back === Infinity)
      return { ok: false, saw: 'it was not put out and let in again', at: nodes.now, node: 'n6' }
    const { error } = asked(nodes, 'n2', first)
    nodes.run(30_000)
    const { is = 'unknown' } = asked(nodes, 'n4', { node: 'n6' })
    const saw = `${error?.code ?? 'it is taken'}, and n6 is ${is}`
    return { ok: error?.code === 'change.overtaken' && is === 'in', saw, at: nodes.now, node: 'n6' }
  },
}

const takenBack: Check = {
  promise: 'a wish that is taken back a moment later leaves things as they were',
  question: 'n6 is still in, and shall be in. Is there really nothing to do?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(5000)
    const { node } = asked(nodes, 'n1', { node: 'n6', to: 'out' })
    if (node !== nodes.addressOf('n6')) return { ok: false, saw: 'n1 does not answer for n6' }
    nodes.run(100)
    asked(nodes, 'n1', { node: 'n6', to: 'in' })
    nodes.run(20_000)
    const { is = 'unknown' } = asked(nodes, 'n4', { node: 'n6' })
    return { ok: is === 'in', saw: `n6 is ${is}`, at: nodes.now, node: 'n6' }
  },
}

const previewed: Check = {
  promise: 'a dry run changes nothing, and says what the change then does',
  question: 'Which function computes the next ring when it is meant? Is it the same one?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(5000)
    const { plan } = asked(nodes, 'n1', { node: 'n6', to: 'out', dry: true })
    nodes.run(10_000)
    const { is } = asked(nodes, 'n1', { node: 'n6' })
    if (plan === undefined || is !== 'in')
      return {
        ok: false,
        saw: plan === undefined ? 'there is no plan' : 'n6 is out',
        at: nodes.now,
      }
    asked(nodes, 'n1', { node: 'n6', to: 'out' })
    secondsUntil(nodes, 'n6', 'out')
    const moved = ringsOf(nodes).find(({ stage }) => stage === 1)
    const real = moved === undefined ? 0 : solution.movedBetween({ members: moved.old }, moved)
    const members = moved?.members.length ?? 0
    const saw = `${plan.members} members and ${(plan.moved * 100).toFixed(0)} % of the keys; then ${members} and ${(real * 100).toFixed(0)} %`
    return {
      ok: plan.members === members && Math.abs(plan.moved - real) < 0.02,
      saw,
      at: nodes.now,
    }
  },
}

const MISTAKES: readonly (readonly [Refusal['error']['code'], Wanted | string])[] = [
  ['request.unknown', 'n6 out'],
  ['request.unknown', { node: 'n3', to: 'away' }],
  // A name of tomorrow for a dry run.
  ['request.unknown', { node: 'n3', to: 'out', preview: true }],
  ['node.unknown', '{"node":"10.9.9.9:7946","to":"out"}'],
  ['ring.small', { node: 'n3', to: 'out' }],
]

const refused: Check = {
  promise: 'what is misunderstood or dangerous is refused with the next step, and nothing happens',
  question: 'Tomorrow somebody writes "preview" instead of "dry". What does a node of today do?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    nodes.run(5000)
    for (const [code, wanted] of MISTAKES) {
      const { error } = asked(nodes, 'n1', wanted)
      const isRight = error?.code === code && error.message !== '' && error.next !== ''
      const text = typeof wanted === 'string' ? wanted : JSON.stringify(wanted)
      if (!isRight)
        return { ok: false, saw: `${text}: ${error?.code ?? 'no error'}`, at: nodes.now }
    }
    // Whoever only asks may know a field more.
    const { is } = asked(nodes, 'n1', { node: 'n3', colour: true })
    nodes.run(10_000)
    const rings = ringsOf(nodes).filter(({ members }) => members.length < 3).length
    const saw = `${MISTAKES.length} mistakes, ${rings} changes`
    return { ok: is === 'in' && rings === 0, saw: is === 'in' ? saw : 'a question is refused' }
  },
}

/** A door that does not look at one field. */
function without(field: string) {
  return (file: typeof solution): typeof solution => ({
    ...file,
    Changes: class extends file.Changes {
      protected override answerTo(text: string, now: number): Standing | Refusal {
        return super.answerTo(text.replace(new RegExp(`,"${field}":\\w+`), ''), now)
      }
    },
  })
}

export const chapter = chapterOf<typeof solution>({
  number: 32,
  title: 'The admin API: conditional changes',
  file: 'changes',
  part: {
    name: 'changes',
    line: 'changes: new Changes(start, rows)',
    make: ({ Changes }, start, { rows }) => new Changes(start, rows as Rows),
  },
  checks: [followed, overtaken, takenBack, previewed, refused],
  planted: [
    {
      bug: 'a field that nobody knows is ignored',
      breaks: 'what is misunderstood',
      plant: without('preview'),
    },
    {
      bug: 'a change is made, whatever has happened since',
      breaks: 'a request that comes again late',
      plant: without('seen'),
    },
    {
      bug: 'a node goes whenever it is told to, however old the message is',
      breaks: 'a request that comes again late',
      plant: (file) => ({
        ...file,
        Changes: class extends file.Changes {
          override receive(from: string, [to = '']: readonly string[], now: number): void {
            super.receive(from, [to, String(this.standingOf(this.self).seen)], now)
          }
        },
      }),
    },
    {
      bug: 'whoever is still in, and shall be in, is left alone',
      breaks: 'a wish that is taken back',
      plant: (file) => ({
        ...file,
        Changes: class extends file.Changes {
          protected override answerTo(text: string, now: number): Standing | Refusal {
            const { node, to } = JSON.parse(text) as Asked
            const standing = this.standingOf(node)
            return to === standing.is ? standing : super.answerTo(text, now)
          }
        },
      }),
    },
    {
      bug: 'a dry run is no dry run',
      breaks: 'a dry run',
      plant: without('dry'),
    },
    {
      bug: 'the node is told once, whether it hears or not',
      breaks: 'asked for at three nodes',
      plant: (file) => ({
        ...file,
        Changes: class extends file.Changes {
          override due(now: number): void {
            super.due(now)
            this.wakeAt = NEVER
          }
        },
      }),
    },
  ],
})
