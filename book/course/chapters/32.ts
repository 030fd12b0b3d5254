/** Checks for chapter 32: admin requests that are repeated, delayed, previewsChange or invalid. */
import { NEVER } from '../../../src/base/machine.ts'
import { rejection, type AdminRequest, type Rejection, type NodeStatus } from '../given/change.ts'
import type { Cluster } from '../given/cluster.ts'
import type { Ring } from '../given/agreed.ts'
import type { Rows } from '../solution/rows.ts'
import * as solution from '../solution/changes.ts'
import { chapterOf, type Check } from '../chapter.ts'

type AdminResponse = Partial<NodeStatus & Rejection>
/** A request that names a node instead of giving its address, and may have any other field. */
type AnyRequest = Omit<AdminRequest, 'to'> & {
  readonly to?: string
  readonly [field: string]: unknown
}

/** Returns a node's immediate response, or `{}` unless there is exactly one, in JSON. */
export function callAdminApi(
  nodes: Cluster,
  by: string,
  request: AnyRequest | string,
): AdminResponse {
  const from = nodes.told.length
  const text =
    typeof request === 'string'
      ? request
      : JSON.stringify({ ...request, node: nodes.addressOf(request.node) })
  nodes.ask(by, 'changes', ...text.split(' '))
  const answers = nodes.told
    .slice(from)
    .flatMap(({ by: who, event }) => (who === by && event.kind === 'answer' ? [event.text] : []))
  try {
    return answers.length === 1 ? (JSON.parse(answers[0] ?? '') as AdminResponse) : {}
  } catch {
    return {}
  }
}

/** Polls n4 until the node has reached a state. Returns Infinity after 20 s. */
function secondsUntil(nodes: Cluster, node: string, is: string): number {
  for (let second = 1; second <= 20; second++) {
    nodes.run(1000)
    const found = callAdminApi(nodes, 'n4', { node })
    if (found.is === is && found.moving === false) return second
  }
  return Infinity
}

function getRings({ told }: Cluster): Ring[] {
  const rings = new Map<number, Ring>()
  for (const { event } of told)
    if (event.kind === 'ring') rings.set(event.epoch, JSON.parse(event.members) as Ring)
  return [...rings.values()]
}

const isIdempotent: Check = {
  promise: 'a change sent to three nodes while its target is partitioned is applied once',
  question: 'The first response was lost, so the operator retries. What does the second node do?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(5000)
    const { seen } = callAdminApi(nodes, 'n1', { node: 'n6' })
    if (seen === undefined) return { ok: false, saw: 'a query gets no status', at: nodes.now }
    nodes.fault({ kind: 'partition', sides: [['n6'], nodes.names.slice(0, 5)], span: 3000 })
    const answers = ['n1', 'n2', 'n3'].map((by) =>
      callAdminApi(nodes, by, { node: 'n6', to: 'out', seen }),
    )
    const wrong = answers.find(({ node }) => node === undefined)
    if (wrong !== undefined) return { ok: false, saw: JSON.stringify(wrong), at: nodes.now }
    const took = secondsUntil(nodes, 'n6', 'out')
    nodes.run(15_000)
    const late = callAdminApi(nodes, 'n5', { node: 'n6', to: 'out', seen })
    const moves = getRings(nodes).filter(({ stage }) => stage === 1).length
    const saw = `removed after ${took} s in ${moves} move${moves === 1 ? '' : 's'}`
    const ok = took < Infinity && moves === 1 && late.is === 'out'
    return {
      ok,
      saw: late.is === 'out' ? saw : `${saw}; a further retry got: ${JSON.stringify(late)}`,
      at: nodes.now,
      node: 'n6',
    }
  },
}

const checksPrecondition: Check = {
  promise: 'a delayed retry does not undo a later change',
  question:
    'n6 was removed and added again. How can a node tell that the first request is outdated?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(5000)
    const first = {
      node: 'n6',
      to: 'out',
      seen: callAdminApi(nodes, 'n1', { node: 'n6' }).seen ?? 0,
    }
    // Messages sent now are delivered again, much later.
    nodes.fault({ kind: 'link', link: { repeated: 1, lateMax: 30_000 }, span: 2000 })
    callAdminApi(nodes, 'n1', first)
    const out = secondsUntil(nodes, 'n6', 'out')
    // This request comes from an older client, which sends no precondition.
    callAdminApi(nodes, 'n3', { node: 'n6', to: 'in' })
    const back = secondsUntil(nodes, 'n6', 'in')
    if (out + back === Infinity)
      return { ok: false, saw: 'n6 was not removed and added again', at: nodes.now, node: 'n6' }
    const { error } = callAdminApi(nodes, 'n2', first)
    nodes.run(30_000)
    const { is = 'unknown' } = callAdminApi(nodes, 'n4', { node: 'n6' })
    const saw = `${error?.code ?? 'it was accepted'}, and n6 is ${is}`
    return { ok: error?.code === 'change.overtaken' && is === 'in', saw, at: nodes.now, node: 'n6' }
  },
}

const reversesChange: Check = {
  promise: 'a change that is reversed a moment later leaves the node in the ring',
  question: 'n6 is still a member, as requested. Is there really nothing to do?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(5000)
    const { node } = callAdminApi(nodes, 'n1', { node: 'n6', to: 'out' })
    if (node !== nodes.addressOf('n6')) return { ok: false, saw: 'n1 returns no status for n6' }
    nodes.run(100)
    callAdminApi(nodes, 'n1', { node: 'n6', to: 'in' })
    nodes.run(20_000)
    const { is = 'unknown' } = callAdminApi(nodes, 'n4', { node: 'n6' })
    return { ok: is === 'in', saw: `n6 is ${is}`, at: nodes.now, node: 'n6' }
  },
}

const previewsChange: Check = {
  promise: 'a dry run changes nothing, and predicts the real change',
  question: 'Does the dry run use the same planner as the real change?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(5000)
    const { plan } = callAdminApi(nodes, 'n1', { node: 'n6', to: 'out', dry: true })
    nodes.run(10_000)
    const { is } = callAdminApi(nodes, 'n1', { node: 'n6' })
    if (plan === undefined || is !== 'in')
      return {
        ok: false,
        saw: plan === undefined ? 'there is no plan' : 'n6 is out',
        at: nodes.now,
      }
    callAdminApi(nodes, 'n1', { node: 'n6', to: 'out' })
    secondsUntil(nodes, 'n6', 'out')
    const moved = getRings(nodes).find(({ stage }) => stage === 1)
    const real = moved === undefined ? 0 : solution.movedBetween({ members: moved.old }, moved)
    const members = moved?.members.length ?? 0
    const saw = `${plan.members} members and ${(plan.moved * 100).toFixed(0)} % of the keys; actually ${members} and ${(real * 100).toFixed(0)} %`
    return {
      ok: plan.members === members && Math.abs(plan.moved - real) < 0.02,
      saw,
      at: nodes.now,
    }
  },
}

const INVALID_REQUESTS: readonly (readonly [Rejection['error']['code'], AnyRequest | string])[] = [
  ['request.unknown', 'n6 out'],
  ['request.unknown', { node: 'n3', to: 'away' }],
  // A newer client's name for a dry run.
  ['request.unknown', { node: 'n3', to: 'out', preview: true }],
  ['node.unknown', '{"node":"10.9.9.9:7946","to":"out"}'],
  ['ring.small', { node: 'n3', to: 'out' }],
]

const rejectsInvalid: Check = {
  promise: 'invalid and unsafe requests are rejected with advice, and change nothing',
  question: 'A newer client sends "preview" instead of "dry". What does this node do?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    nodes.run(5000)
    for (const [code, request] of INVALID_REQUESTS) {
      const { error } = callAdminApi(nodes, 'n1', request)
      const isRight = error?.code === code && error.message !== '' && error.next !== ''
      const text = typeof request === 'string' ? request : JSON.stringify(request)
      if (!isRight)
        return { ok: false, saw: `${text}: ${error?.code ?? 'no error'}`, at: nodes.now }
    }
    // An unknown field in a query is harmless.
    const { is } = callAdminApi(nodes, 'n1', { node: 'n3', colour: true })
    nodes.run(10_000)
    const rings = getRings(nodes).filter(({ members }) => members.length < 3).length
    const saw = `${INVALID_REQUESTS.length} requests rejected, ${rings} changes`
    return { ok: is === 'in' && rings === 0, saw: is === 'in' ? saw : 'a query was rejected' }
  },
}

/** Plants a bug: the API ignores one field. */
function ignoreField(field: string) {
  return (file: typeof solution): typeof solution => ({
    ...file,
    Changes: class extends file.Changes {
      protected override handleRequest(text: string, now: number): NodeStatus | Rejection {
        return super.handleRequest(text.replace(new RegExp(`,"${field}":\\w+`), ''), now)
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
  checks: [isIdempotent, checksPrecondition, reversesChange, previewsChange, rejectsInvalid],
  omission: {
    idea: 'a change names the version that its sender saw',
    section: 'Preconditions',
    bug: 'the precondition is ignored',
    violates: 'No lost updates',
    breaks: 'a delayed retry',
    plant: ignoreField('seen'),
  },
  planted: [
    {
      bug: 'a retry of an applied change is rejected as outdated',
      violates: 'Idempotence',
      breaks: 'a change sent to three',
      plant: (file) => ({
        ...file,
        Changes: class extends file.Changes {
          protected override handleRequest(text: string, now: number): NodeStatus | Rejection {
            const { node, seen = Infinity } = JSON.parse(text) as AdminRequest
            return seen < this.getStatus(node).seen
              ? rejection('change.overtaken', 'It is outdated.', 'Query again.')
              : super.handleRequest(text, now)
          }
        },
      }),
    },
    {
      bug: 'an unknown field is ignored',
      violates: 'No silent misunderstanding',
      breaks: 'invalid and unsafe',
      plant: ignoreField('preview'),
    },
    {
      bug: 'the target does not check the version of a forwarded change',
      breaks: 'a delayed retry',
      plant: (file) => ({
        ...file,
        Changes: class extends file.Changes {
          override receive(from: string, [to = '']: readonly string[], now: number): void {
            super.receive(from, [to, String(this.getStatus(this.self).seen)], now)
          }
        },
      }),
    },
    {
      bug: 'a pending change is overlooked when the node is in the desired state',
      breaks: 'a change that is reversed',
      plant: (file) => ({
        ...file,
        Changes: class extends file.Changes {
          protected override handleRequest(text: string, now: number): NodeStatus | Rejection {
            const { node, to } = JSON.parse(text) as AdminRequest
            const status = this.getStatus(node)
            return to === status.is ? status : super.handleRequest(text, now)
          }
        },
      }),
    },
    {
      bug: 'a dry run is applied',
      violates: 'No silent misunderstanding',
      breaks: 'a dry run',
      plant: ignoreField('dry'),
    },
    {
      bug: 'a change is forwarded once, without retries',
      breaks: 'a change sent to three',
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
