/** Chapter 15: checks quorum intersection exhaustively for the reader's stages of a range move. */
import { assertDefined } from '../../../src/base/assert.ts'
import { getReplicaPlan } from '../../../src/cluster/plan/replica-plan.ts'
import {
  createChangeRequest,
  type JoiningNode,
  type RingChange,
} from '../../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../../src/cluster/plan/first-record.ts'
import { computePlan } from '../../../src/cluster/plan/plan.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { getKeyspaceLabel } from '../../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { chapterOf, type Check } from '../chapter.ts'
import type * as solution from '../solution/stages.ts'
import { isWritten as byMajorities } from '../solution/stages.ts'

type Table = Pick<typeof solution, 'stages' | 'isWritten'>

/** The old and the new replicas of each move, one letter per node. */
const MOVES = [
  ['A B C', 'A B D'],
  ['A B C', 'D E F'],
  ['A B C D E', 'A B C D F'],
  ['A B C', 'A B C D E'],
  ['A B C D E', 'A B C'],
  ['A', 'B'],
].map(([old = '', next = '']) => ({ old: old.split(' '), new: next.split(' ') }))

function nodesOf(replicas: solution.Replicas): string[] {
  return [...new Set([...replicas.old, ...replicas.new])]
}

function subsetsOf(nodes: readonly string[]): ReadonlySet<string>[] {
  return Array.from({ length: 2 ** nodes.length }, (_, bits) => {
    return new Set(nodes.filter((_node, i) => Math.floor(bits / 2 ** i) % 2 === 1))
  })
}

/**
 * Whether a read in one stage must find a write of another without the help of streaming. Replicas
 * reject requests that are more than one stage behind.
 */
function mayMeet(stages: readonly solution.Stage[], write: number, read: number): boolean {
  // Streaming delivers everything that was written before it began.
  return read >= write - 1 && !stages.some(({ copies }, i) => copies && write < i && i < read)
}

function neverWritten({ name }: solution.Stage): string {
  return `in "${name}" no write ever succeeds, even if all nodes have it`
}

/** Tries all quorums. Returns the number of pairs, or describes a pair that is disjoint. */
function checkQuorumPairs(
  { stages, isWritten }: Table,
  meets: (write: number, read: number) => boolean,
): number | string {
  let pairs = 0
  for (const replicas of MOVES) {
    const subsets = subsetsOf(nodesOf(replicas))
    for (const [i, write] of stages.entries()) {
      const written = subsets.filter((acks) => isWritten(write, replicas, acks))
      if (written.length === 0) return neverWritten(write)
      for (const read of stages.filter((_, j) => meets(i, j))) {
        const group = replicas[read.reads]
        const asked = subsetsOf(group).filter(({ size }) => size > group.length / 2)
        for (const acks of written)
          for (const readers of asked) {
            pairs++
            if ([...readers].some((node) => acks.has(node))) continue
            const move = `${replicas.old.join('')} to ${replicas.new.join('')}`
            const has = [...acks].join(' and ') || 'no node'
            return `${move}: written in "${write.name}" to ${has}, read in "${read.name}" from ${[...readers].join(' and ')}`
          }
      }
    }
  }
  return pairs
}

/** Derives the reference's stages by replacing n3 with n4, and following one key. */
function deriveReferenceStages(): Table {
  const [n1, n2, n3, n4] = ['1', '2', '3', '4'].map((i) => ({
    hostId: `00000000-0000-0000-0000-00000000000${i}`,
    name: `n${i}`,
    address: `10.0.0.${i}:7946`,
    dc: 'dc1',
    rack: 'rack1',
    tokens: 8,
    features: MAX_FEATURE_LEVEL,
  })) as [JoiningNode, JoiningNode, JoiningNode, JoiningNode]
  const after = (held: EncodedRecord, ...changes: readonly RingChange[]): EncodedRecord => {
    const { epoch, moves } = held.record
    const hosts = [n1, n2, n3, n4].map(({ hostId }) => hostId)
    const made = computePlan(held, {
      requests: changes.map((change) => createChangeRequest(n1.hostId, epoch, 0, change)),
      applied: hosts.map((hostId) => [hostId, epoch]),
      streamed: moves.flatMap(({ id }) => hosts.map((hostId) => [id, hostId] as const)),
    })
    return assertDefined(
      made.kind === 'next' ? encodeRecord(made.record) : undefined,
      'a next record',
    )
  }
  const replication = networkTopologyStrategy({ dc1: 3 })
  const before = after(createFirstRecord([n1, n2, n3], 0), {
    kind: 'create',
    name: 'shop',
    replication,
  })
  const records = [before]
  const change = { kind: 'replace', hostId: n3.hostId, by: n4, loseData: false } as const
  for (let held = after(before, change); ; held = after(held)) {
    records.push(held)
    if (held.record.moves.length === 0) break
  }
  const keyspace = getKeyspaceLabel(assertDefined(before.record.keyspaces[0], 'a keyspace'))
  const token = assertDefined(before.record.members[0]?.tokens[0], 'a token')
  const stages = records.map(({ record }) => {
    const places = assertDefined(getReplicaPlan(record, { keyspace, token }), 'the places of a key')
    const sideOf = ({ members }: typeof places.reads): keyof solution.Replicas =>
      members.some(({ id }) => id === n3.hostId) ? 'old' : 'new'
    const stage = record.moves[0]?.stage
    return {
      name: stage ?? 'no move',
      writes: places.writes.map(sideOf),
      reads: sideOf(places.reads),
      copies: stage === 'prepare',
    }
  })
  return { stages, isWritten: byMajorities }
}

const noneMissed: Check = {
  promise: 'no read misses a write, even if nodes are one stage apart',
  question: 'Which replicas does the writer use in its stage, and which does the reader use?',
  shipped: false,
  run: ({ file }) => {
    const table = file('stages') as typeof solution
    const [found, theirs] = [table, deriveReferenceStages()].map((each) =>
      checkQuorumPairs(each, (write, read) => mayMeet(each.stages, write, read)),
    )
    if (typeof found !== 'number') return { ok: false, saw: found ?? '' }
    // If the reference's stages fail, then either they or this check have a bug.
    const saw = `${found} pairs of quorums (the reference passes ${theirs ?? 0})`
    return { ok: found > 0 && typeof theirs === 'number', saw }
  },
}

const isCancellable: Check = {
  promise: 'a move may be cancelled in every stage but the last',
  question: 'Do the old replicas have everything that was written since the move began?',
  shipped: false,
  run: ({ file }) => {
    const table = file('stages') as typeof solution
    const last = table.stages.length - 1
    const found = checkQuorumPairs(table, (write, read) => read < write && write < last)
    if (typeof found !== 'number') return { ok: false, saw: found }
    return { ok: found > 0, saw: `${found} pairs of quorums` }
  },
}

const toleratesFailure: Check = {
  promise: 'with three or more replicas, writes survive one failure in every stage',
  question: 'Does a write wait for an acknowledgement that it does not need?',
  shipped: false,
  run: ({ file }) => {
    const { stages, isWritten } = file('stages') as typeof solution
    let count = 0
    for (const replicas of MOVES.filter(({ old }) => old.length >= 3))
      for (const stage of stages)
        for (const dead of nodesOf(replicas)) {
          count++
          const living = nodesOf(replicas).filter((node) => node !== dead)
          if (isWritten(stage, replicas, new Set(living))) continue
          if (!isWritten(stage, replicas, new Set(nodesOf(replicas))))
            return { ok: false, saw: neverWritten(stage) }
          return { ok: false, saw: `in "${stage.name}" nothing can be written without ${dead}` }
        }
    return { ok: count > 0, saw: `${count} failures` }
  },
}

const fromOldToNew: Check = {
  promise: 'the first stage uses only the old replicas, and the last only the new ones',
  question: 'Which replicas serve writes and reads before the move, and which after it?',
  shipped: false,
  run: ({ file }) => {
    const { stages } = file('stages') as typeof solution
    const ends = [stages[0], stages.at(-1)].map((stage) =>
      stage === undefined ? 'no node' : [...stage.writes, stage.reads].join(' '),
    )
    const saw = `${stages.length} stages`
    return { ok: ends.join() === 'old old,new new', saw }
  },
}

function withStages(change: (stages: readonly solution.Stage[]) => readonly solution.Stage[]) {
  return (file: Table): Table => ({ ...file, stages: change(file.stages) })
}

export const chapter = chapterOf<typeof solution>({
  number: 15,
  title: 'Moving a range safely',
  file: 'stages',
  checks: [fromOldToNew, noneMissed, isCancellable, toleratesFailure],
  omission: {
    idea: 'a range moves in stages whose quorums overlap',
    section: 'Why switching in one step loses writes',
    bug: 'the range moves in one step',
    violates: 'Quorum intersection',
    breaks: 'no read misses',
    plant: withStages((stages) => [...stages.slice(0, 1), ...stages.slice(-1)]),
  },
  planted: [
    {
      bug: 'the old replicas are no longer written once the new ones are read',
      violates: 'Safe cancellation',
      breaks: 'a move may be cancelled',
      plant: withStages((stages) =>
        stages.map((stage) => (stage.reads === 'new' ? { ...stage, writes: ['new'] } : stage)),
      ),
    },
    {
      bug: 'the new replicas are written only once they are read',
      breaks: 'no read misses',
      plant: withStages((stages) =>
        stages.map((stage) => (stage.copies ? { ...stage, writes: ['old'] } : stage)),
      ),
    },
    {
      bug: 'acknowledgements are counted over old and new replicas together',
      breaks: 'no read misses',
      plant: ({ stages }) => ({
        stages,
        isWritten: (
          { writes }: solution.Stage,
          replicas: solution.Replicas,
          acks: ReadonlySet<string>,
        ): boolean => {
          const all = new Set(writes.flatMap((which) => replicas[which]))
          return [...all].filter((node) => acks.has(node)).length > all.size / 2
        },
      }),
    },
    {
      bug: 'a write waits for all new replicas',
      violates: 'Availability',
      breaks: 'with three or more replicas',
      plant: ({ stages, isWritten }) => ({
        stages,
        isWritten: (
          stage: solution.Stage,
          replicas: solution.Replicas,
          acks: ReadonlySet<string>,
        ): boolean =>
          isWritten(stage, replicas, acks) && replicas.new.every((node) => acks.has(node)),
      }),
    },
  ],
})
