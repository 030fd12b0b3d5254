/**
 * Tests the book's programs in Rust: each solution passes its chapter's checks, and each skeleton
 * fails. Beyond chapters 17 to 20, a solution with one mistake fails the check that is meant to find it.
 */
import { afterAll, describe, expect, test } from '@jest/globals'
import { balanceProgram, ballotProgram } from '../../book/course/given/adapters.ts'
import { leaseProgram, ringProgram } from '../../book/course/given/adapters.ts'
import { listed, ringAt, ringIn, type Ring } from '../../book/course/given/agreed.ts'
import { clusterOf } from '../../book/course/given/cluster.ts'
import { doctorProgram } from '../../book/course/given/doctor-adapter.ts'
import { faultsProgram } from '../../book/course/given/faults-adapter.ts'
import { interfacesProgram } from '../../book/course/given/interfaces-adapter.ts'
import { joiningProgram } from '../../book/course/given/joining-adapter.ts'
import { planProgram } from '../../book/course/given/plan-adapter.ts'
import { program, type Recipe } from '../../book/course/given/program.ts'
import { rowsProgram } from '../../book/course/given/rows-adapter.ts'
import { slosProgram } from '../../book/course/given/slos-adapter.ts'
import { judge, type Judged } from '../../book/course/judge.ts'
import { SEED } from '../../book/course/report.ts'
import { rebalance, tokensFor } from '../../book/course/solution/balance.ts'
import { nextRing } from '../../book/course/solution/plan.ts'
import * as ring from '../../book/course/solution/ring.ts'
import * as stages from '../../book/course/solution/stages.ts'
import { planted, solution } from '../../book/course/subjects.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { seeds } from '../harness/soak.ts'
import { allChapters, findFailedChecks, getChapter } from './chapters.ts'
import { testMembershipPorts } from './membership-ports.ts'
import { Project, type Variant } from './project.ts'
import { configureCargo, hasRust } from './reader.ts'

const loadRows = (recipe: Recipe) => ({ Rows: rowsProgram(recipe, { ...ring, ...stages }) })
const loadPlan = (recipe: Recipe) => planProgram(recipe, [tokensFor, rebalance])

const CASES = [
  {
    file: 'slos',
    load: (recipe: Recipe) => ({ slos: slosProgram(recipe)[0] }),
    mistake: 'no node may have more data than the mean',
    edit: ['balance: 1.1', 'balance: 1.0'],
    breaks: 'balance',
  },
  {
    file: 'heartbeat',
    load: (recipe: Recipe) => ({ Heartbeat: program(recipe) }),
    mistake: 'a peer that resumes is not marked up',
    edit: ['out.tell(Event::Up(from.into()));', '_ = out;'],
    breaks: 'a node that paused',
  },
  {
    file: 'interfaces',
    load: interfacesProgram,
    mistake: 'a trimmed log renumbers its records',
    edit: ['(self.first..).zip', '(0..).zip'],
    breaks: 'the log passes',
  },
  {
    file: 'ring',
    load: ringProgram,
    mistake: 'a key on a token goes to the next token',
    edit: ['entry.token < position', 'entry.token <= position'],
    breaks: 'each key has the same owner',
  },
  {
    file: 'balance',
    load: (recipe: Recipe) => {
      const functions = balanceProgram(recipe)
      return { tokensFor: functions[0], rebalance: functions[1] }
    },
    mistake: 'a joining node takes too little of each range',
    edit: ['widest.width * 3 / 4', 'widest.width / 4'],
    breaks: 'twelve nodes join',
  },
  {
    file: 'replica',
    load: (recipe: Recipe) => ({ Replica: program(recipe) }),
    mistake: 'a follower responds before its log is durable',
    edit: [
      'self.election.keep(out, |out| out.send(leader, &response))',
      'out.send(leader, &response)',
    ],
    breaks: 'a follower restarts',
  },
  {
    file: 'ballot',
    load: ballotProgram,
    mistake: 'a proposer takes the first reported ring',
    edit: ['it.ballot > attempt.highest.ballot', 'it.ballot > 0 && attempt.highest.ballot == 0'],
    breaks: 'one ring per epoch when the promises',
  },
  {
    file: 'plan',
    load: loadPlan,
    mistake: 'requests are applied in their order of arrival',
    edit: ['    pending.sort_by(|(a, _), (b, _)| a.cmp(b));\n', ''],
    breaks: 'the same requests',
  },
  {
    file: 'joining',
    load: (recipe: Recipe) => joiningProgram(recipe, nextRing),
    mistake: 'a member proposes as soon as the views agree',
    edit: ['now >= since + self.window()', 'now >= since'],
    breaks: 'with a window of 15 s',
  },
  {
    file: 'rows',
    load: loadRows,
    mistake: 'a replica acknowledges a write without storing it',
    edit: [
      'out.keep(&row, |out| out.send(from, &words!["ack", epoch, id, row]))',
      'out.send(from, &words!["ack", epoch, id, row])',
    ],
    breaks: 'with every message duplicated',
  },
  {
    file: 'lease',
    load: leaseProgram,
    mistake: 'a renewal lowers the highest token',
    edit: ['self.voted.highest.max(token)', 'token'],
    breaks: 'the voter grants and rejects',
  },
  {
    file: 'doctor',
    load: doctorProgram,
    mistake: 'a partition is reported with its larger side',
    edit: ['near.len() < far.len()', 'near.len() > far.len()'],
    breaks: 'network faults',
  },
  {
    file: 'faults',
    load: (recipe: Recipe) => {
      const [drawScenario, findViolation, shrink] = faultsProgram(recipe)
      return { drawScenario, findViolation, shrink }
    },
    mistake: 'the property examines only the final state',
    edit: ['it.at > end - CALM_MS', 'it.at > end + CALM_MS'],
    breaks: 'it finds jitters',
  },
] as const

const describeIfInstalled = hasRust() ? describe : describe.skip

const project = new Project('rust')
configureCargo(project.folder)
afterAll(() => project.remove())

describeIfInstalled('the course in Rust', () => {
  test.each(['cargo fmt --check', 'cargo clippy --quiet --locked -- -D warnings'])(
    '%s finds nothing',
    (command) => project.lint(command),
  )

  testMembershipPorts(project, seeds(SEED, 8, 9))

  test('a ring that a TypeScript module proposes to the Rust ballot module is chosen', () => {
    const { Ballot } = ballotProgram(project.compile('ballot', 'solution'))
    let next: Ring | undefined
    const nodes = clusterOf((start) => {
      const ballot = new Ballot(start)
      next = { ...listed(ringAt(start), start.founders.join()), stage: 1 }
      ballot.propose(next, start.now)
      return { ballot }
    })(3, SEED)
    nodes.run(3000)
    expect(nodes.told.map(({ event }) => ringIn(event))).toEqual([next, next, next])
  })

  test('a new node gets its share when gossip, the planner, Paxos and the wait are in Rust', async () => {
    const plan = loadPlan(project.compile('plan', 'solution'))
    const files = new Map<string, unknown>([
      ['facts', { Facts: program(project.compile('facts', 'solution')) }],
      ['ballot', ballotProgram(project.compile('ballot', 'solution'))],
      ['joining', joiningProgram(project.compile('joining', 'solution'), plan.nextRing)],
    ])
    const checks = getChapter(24).checks.slice(0, 1)
    expect(await findFailedChecks(await solution(24, files), checks)).toEqual([])
  })

  test.each([
    [27, 'rows', 'all ranges move to other nodes', loadRows],
    [28, 'rows', 'a hint reaches a replica', loadRows],
  ])('chapter %d works on top of %s in Rust: %s', async (number, file, title, load) => {
    const exports = load(project.compile(file, 'solution'))
    const checks = allChapters.flatMap((each) => each.checks)
    const results = await judge(
      await solution(number, new Map([[file, exports]])),
      checks.filter(({ promise }) => promise.startsWith(title)),
      SEED,
    )
    expect(results.map(({ verdict }) => verdict)).toMatchObject([{ ok: true }])
  })

  describe.each(CASES)('$file', ({ file, load, mistake, edit, breaks }) => {
    const { number, checks: allChecks } = assertDefined(
      allChapters.find((each) => each.file === file),
      file,
    )
    const checks = allChecks.filter(({ until }) => until === undefined)

    /** Runs checks on the book's TypeScript solution, with this chapter's file replaced. */
    async function check(variant: Variant, selected = checks): Promise<Judged[]> {
      const plant = (): unknown => load(project.compile(file, variant))
      const results = await judge(
        await planted(number, { bug: variant, breaks, plant }),
        selected,
        SEED,
      )
      expect(results.filter(({ verdict }) => verdict.hasCrashed)).toEqual([])
      return results
    }

    test('the solution passes every check', async () => {
      expect((await check('solution')).filter(({ verdict }) => !verdict.ok)).toEqual([])
    })

    test('the skeleton fails every check', async () => {
      expect((await check('skeleton')).filter(({ verdict }) => verdict.ok)).toEqual([])
    })

    test(`the checks detect that ${mistake}`, async () => {
      project.plant(file, edit[0], edit[1])
      const selected = checks.filter(({ promise }) => promise.startsWith(breaks))
      expect((await check('mistake', selected)).map(({ verdict }) => verdict.ok)).toEqual([false])
    })
  })
})
