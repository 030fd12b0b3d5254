/**
 * Tests the line protocol of course parts that run as external programs. A misbehaving program must
 * produce a clear error.
 */
import { afterAll, describe, expect, test } from '@jest/globals'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Subject } from '../../book/course/chapter.ts'
import { balanceProgram, ballotProgram, ringProgram } from '../../book/course/given/adapters.ts'
import { chosen, firstRing, listed } from '../../book/course/given/agreed.ts'
import { clusterOf, Crash } from '../../book/course/given/cluster.ts'
import { faultsProgram } from '../../book/course/given/faults-adapter.ts'
import { interfacesProgram } from '../../book/course/given/interfaces-adapter.ts'
import { Part, type Start } from '../../book/course/given/node.ts'
import { planProgram } from '../../book/course/given/plan-adapter.ts'
import { built, endPrograms, program } from '../../book/course/given/program.ts'
import type { ProgramPart, Recipe } from '../../book/course/given/program.ts'
import { rowsProgram } from '../../book/course/given/rows-adapter.ts'
import { reportOf, SEED } from '../../book/course/report.ts'
import { unseeded } from '../../book/course/seeded.ts'
import { rebalance, tokensFor } from '../../book/course/solution/balance.ts'
import * as ring from '../../book/course/solution/ring.ts'
import * as stages from '../../book/course/solution/stages.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { findFailedChecks, getChapter } from './chapters.ts'
import { hasJava, isInstalled } from './reader.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-programs-'))
afterAll(() => {
  endPrograms()
  rmSync(folder, { recursive: true, force: true })
})

const createStart = (disk = new Map<string, string>()): Start => {
  const nodes = { self: 'a', peers: ['b', 'c'], founders: [] }
  return { ...nodes, random: Random.from(SEED), now: 0.5, program: 1, disk }
}

const createSinglePartSubject = (name: string, PartClass: ProgramPart): Subject => ({
  cluster: clusterOf((start) => ({ [name]: new PartClass(start) })),
  file: () => undefined,
})

let scripts = 0

function createScriptPart(text: string, recipe: Partial<Recipe> = {}): ProgramPart {
  writeFileSync(join(folder, `${++scripts}.sh`), text)
  return program({ folder, run: `sh ${scripts}.sh`, ...recipe })
}

describe('an external program used as a course part', () => {
  const faults = [
    ['crashes', 'exit 3', /given "1 start 0.5 a b,c \d+", and ended with status 3. Begin with/],
    [
      'gives an invalid time',
      'echo done NaN',
      /wrote "done NaN". Write `done TIME` or `done never`/,
    ],
    ['reads one line only', 'echo done 1', /given "1 due 1", and ended with status 0. It has to/],
    ['prints for debugging', 'echo here I am', /wrote "here I am". A line begins .* stderr/],
    ['prints after its response', 'printf "done 1\\nx\\n"', /wrote "x" after `done`/],
    ['is killed', 'kill -9 $$', /ended with SIGKILL/],
    ['does not escape a space', 'echo tell fact a k two words', /`tell fact OF KEY VALUE`.*%20/],
    ['does not escape a percent sign', 'echo tell answer 90%', /write the sign itself as %25/],
    ['sends at its start', 'printf "send b x\\ndone 1\\n"', /answer `done 0`, and do it when/],
    ['calls an inner part that does not exist', 'echo inner due 1', /Give it an inner module/],
    ['writes lines for ever', 'exec yes send b x', /10000 lines without `done`/],
    ['writes one line for ever', 'exec cat /dev/zero', /a line without an end/],
  ] as const

  test.each(faults)('produces an actionable error if it %s', (_, text, expectedError) => {
    const PartClass = createScriptPart(`read line; ${text}`)
    expect(() => new PartClass(createStart()).due(1)).toThrow(expectedError)
  })

  test.each([
    ['calls an unknown function', 'call nothing', /`call start-ring`/],
    ['passes a truncated ring', 'call describe {', /with a whole RING/],
    ['emits a truncated ring', 'tell ring {', /`tell ring RING`/],
    ['emits a token that is no integer', 'tell leads 1.5', /`tell leads TOKEN`/],
    ['does not escape a space in a saved value', 'save vote 1 2', /`save KEY TEXT`.*%20/],
    ['stores a row outside chapter 25', 'keep k 1 v', /`save KEY TEXT`/],
    ['stores a row without a timestamp', 'keep k v', /`keep KEY TIMESTAMP VALUE`/],
    ['ends a step with return', 'return', /ends with `done`/],
  ])('names the valid lines if it %s', (_, line, expectedError) => {
    writeFileSync(join(folder, `${++scripts}.sh`), `read line; echo ${line}; read line`)
    const { Ballot } = ballotProgram({ folder, run: `sh ${scripts}.sh` })
    expect(() => new Ballot(createStart())).toThrow(expectedError)
  })

  test.each(['return 1 n1', 'return x n1 r1', 'done never'])(
    'names the valid response if it responds to `call ring` with "%s"',
    (line) => {
      writeFileSync(join(folder, `${++scripts}.sh`), `read line; echo ${line}; read line`)
      const { ringOf } = ringProgram({ folder, run: `sh ${scripts}.sh` })
      expect(() => ringOf([])).toThrow('`return TOKEN NAME RACK...`')
    },
  )

  test.each([
    ['tokens', 'return 1.5', '`return TOKEN...`'],
    ['rebalance', 'return n1 r1', '`return NAME RACK TOKENS...`'],
    ['rebalance', 'return n1 r1 1,,2', '`return NAME RACK TOKENS...`'],
  ])('names the valid response if it responds to `call %s` with "%s"', (name, line, form) => {
    writeFileSync(join(folder, `${++scripts}.sh`), `read line; echo ${line}; read line`)
    const [allocate, move] = balanceProgram({ folder, run: `sh ${scripts}.sh` })
    expect(() => (name === 'tokens' ? allocate : move)([])).toThrow(form)
  })

  test.each([
    ['return 1 n1 r1 5', '`return EPOCH MEMBERS | GRANTED | OLD`'],
    ['return 1 n1 r1 5 | n1 join 1 |', '`return EPOCH MEMBERS | GRANTED | OLD`'],
    ['call tokens n1', '`call tokens NAME RACK TOKENS...`'],
  ])('names the valid lines if it responds to `call plan` with "%s"', (line, form) => {
    writeFileSync(join(folder, `${++scripts}.sh`), `read line; echo '${line}'; read line`)
    const { nextRing } = planProgram({ folder, run: `sh ${scripts}.sh` }, [tokensFor, rebalance])
    expect(() => nextRing(firstRing(['n1']), new Map())).toThrow(form)
  })

  function loadFaults(script: string): ReturnType<typeof faultsProgram> {
    writeFileSync(join(folder, `${++scripts}.sh`), `read line; ${script}; read line`)
    return faultsProgram({ folder, run: `sh ${scripts}.sh` })
  }

  test.each(['5 melt n1 5', '5 crash n1', '5 write n1', '5 leave'])(
    'names the valid steps if it responds to `call scenario` with "return %s"',
    (words) => {
      const [drawScenario] = loadFaults(`echo return ${words}`)
      expect(() => drawScenario(['n1'], Random.from(SEED))).toThrow('`AT FAULT NODES SPAN`')
    },
  )

  test('reads each documented step of chapter 35', () => {
    const words = '1 write n1 a 2 read n2 a 3 leave n4 4.5 join n4 5 slow-disk n1,n2 9'
    const [drawScenario] = loadFaults(`echo return ${words}`)
    expect(drawScenario(['n1'], Random.from(SEED))).toEqual([
      { at: 1, kind: 'write', node: 'n1', key: 'a' },
      { at: 2, kind: 'read', node: 'n2', key: 'a' },
      { at: 3, kind: 'leave', node: 'n4' },
      { at: 4.5, kind: 'join', node: 'n4' },
      { at: 5, kind: 'slow-disk', nodes: ['n1', 'n2'], span: 9 },
    ])
  })

  test('offers the documented history of chapter 35', () => {
    const [, findViolation] = loadFaults(
      'echo call operations; read a; echo call verdicts; read b; echo "$a $b"',
    )
    const read = { kind: 'read', node: 'n1', key: 'a', value: '', start: 1, end: 2 } as const
    const verdicts = [{ at: 3, by: 'n1', peer: 'n2', isDown: true }]
    expect(findViolation({ operations: [{ ...read, isOk: true }], verdicts, end: 9 })).toBe(
      'read n1 a  1 2 ok return 3 n1 n2 down',
    )
  })

  test('lets the shrinker of chapter 35 try steps by their indices', () => {
    const [, , shrink] = loadFaults(
      'echo call fails 0 2; read a; [ "$a" = "return yes" ] && echo return 2',
    )
    expect(shrink(['a', 'b', 'c'], (steps) => steps.join() === 'a,c')).toEqual(['c'])
    const [, , invalid] = loadFaults('echo return 3')
    expect(() => invalid(['a', 'b', 'c'], () => true)).toThrow('`return INDEX...`')
  })

  test.each(['return 0', 'return 0 0g', 'return x 00'])(
    'names the valid response if it responds to `call read` with "%s"',
    async (line) => {
      const text = `read line; echo return 0; read line; echo ${line}; read line`
      writeFileSync(join(folder, `${++scripts}.sh`), text)
      const { Log } = interfacesProgram({ folder, run: `sh ${scripts}.sh` })
      const records = new Log().read(0)[Symbol.asyncIterator]()
      await expect(records.next()).rejects.toThrow('`return POSITION RECORD...`')
    },
  )

  test('exchanges the documented lines of chapter 25, and shares its rows with later modules', () => {
    writeFileSync(
      join(folder, `${++scripts}.sh`),
      `take() { IFS= read -r line && printf '%s\\n' "$line" >>rows-input; }
      read line; echo call stored k; take; echo done never
      take; echo call epoch; take; echo call stage; take; echo call keepers k; take
      echo keep k 2 green%20tea; echo keep k 1 milk then ack; echo pass ballot show b; echo done never
      take; echo done never
      take; echo call stored k; take; echo tell read r1 ''; echo done never`,
    )
    const Rows = rowsProgram({ folder, run: `sh ${scripts}.sh` }, { ...ring, ...stages })
    const rows = new Rows({ ...createStart(), founders: ['a'] })
    const outputs: unknown[] = []
    const writes: (() => void)[] = []
    rows.save = (_key, _text, then) => writes.push(assertDefined(then, 'a callback'))
    rows.pass = (...command) => outputs.push(command)
    rows.tell = (event) => outputs.push(event)
    rows.noticed(chosen({ ...listed(firstRing(['a']), 'b'), stage: 1 }))
    rows.due(2)
    for (const then of writes) then()
    expect(readFileSync(join(folder, 'rows-input'), 'utf8').split('\n')).toEqual([
      'return',
      '1 due 2',
      'return 1',
      'return old,new old',
      'return a b',
      '1 saved 2 k',
      '1 saved 2 k ack',
      'return 2 green%20tea',
      '',
    ])
    expect(outputs).toEqual([['ballot', ['show', 'b'], 2], { kind: 'read', id: 'r1', value: '' }])
    expect([...rows.rows.values()]).toEqual([{ key: 'k', value: 'green tea', time: 2 }])
    expect([...rows.copiesFor('write', 'k')]).toEqual(['a', 'b'])
    expect(rows.isEnough('read', 'k', new Set('a'))).toBe(true)
    expect(rows.isEnough('write', 'k', new Set('a'))).toBe(false)
  })

  test('times out once if it hangs, and is not run again', () => {
    const PartClass = createScriptPart('exec sleep 600', { stepTimeout: 200 })
    expect(() => new PartClass(createStart())).toThrow(
      /silent for 0.2 s. End each step .* and flush/,
    )
    writeFileSync(join(folder, `${scripts}.sh`), 'exit 3')
    expect(() => new PartClass(createStart())).toThrow(/silent/)
  })

  test('is restarted for the next check after a crash', () => {
    const PartClass = createScriptPart('read line; [ -e crashed ] && echo done 7; : >crashed')
    expect(() => new PartClass(createStart())).toThrow(/ended/)
    expect(new PartClass(createStart()).wakeAt).toBe(7)
  })

  test('ends the report at its first crash, with the whole input line and no hint', async () => {
    const PartClass = createScriptPart('read -r line; printf "%s\\n" "$line" >>inputs; exit 3')
    const subject = createSinglePartSubject('swim', PartClass)
    const { lines, failures } = await reportOf(
      getChapter(18),
      [getChapter(17), getChapter(18)],
      subject,
    )
    const [input = '', ...rest] = readFileSync(join(folder, 'inputs'), 'utf8').split('\n')
    expect({ failures, rest }).toEqual({ failures: 1, rest: [''] })
    expect(input.length).toBeGreaterThan(100)
    expect(lines.filter((line) => line.includes(input))).toHaveLength(1)
    expect(lines.join()).not.toContain(getChapter(17).checks[0]?.question)
  })

  test('is not run again after a crash in the test for determinism', () => {
    const subject = createSinglePartSubject('swim', createScriptPart('exit 3'))
    expect(() => unseeded(subject)).toThrow(Crash)
  })

  test('produces a specific error if it is missing or fails to compile', () => {
    const PartClass = program({ folder, run: 'no-such-program' })
    expect(() => new PartClass(createStart())).toThrow(
      /`no-such-program` cannot be started .* Install it/,
    )
    expect(built({ folder, run: '', build: 'no-such-tool' })).toMatch(/install it/)
    expect(built({ folder, run: '', build: 'false' })).toMatch(/`false` failed in/)
    expect(built({ folder: join(folder, 'none'), run: '' })).toMatch(/There is no folder/)
  })

  test('exchanges the documented protocol lines, including those for an inner part', () => {
    const PartClass = createScriptPart(`
      take() { IFS= read -r line && printf '%s\\n' "$line" >>heard; }
      take; echo inner start 0 'a#2' b; take; echo done never
      take; echo done never
      take; echo inner command 3 x%20y; take; take; take; echo save k v; echo done 1.5e3
      take; echo inner saved 3 own; take; take; echo tell fact a '' %C3%A4%0A; echo done 0`)
    class Echo extends Part {
      constructor(start: Start) {
        super()
        this.command = (words) => {
          this.send(start.peers.join(), start.self, ...words)
          this.save('own', '', () => this.tell({ kind: 'up', peer: 'b' }))
        }
      }
    }
    const start = { ...createStart(new Map([['a key', '']])), peers: ['b'] }
    const part = new PartClass(start, (own) => new Echo(own))
    const outputs: unknown[] = []
    part.save = (key, text, next) => {
      outputs.push([key, text, part.wakeAt])
      next?.()
    }
    part.tell = (event) => outputs.push(event)
    start.peers.push('c')
    part.command(['90 %', '', 'ä\n'], 2)
    expect(readFileSync(join(folder, 'heard'), 'utf8').split('\n')).toEqual([
      `1 start 0.5 a b ${Random.from(SEED).bits()} a%20key `,
      'done never',
      '1 meet 2 c',
      '1 command 2 90%20%25  ä%0A',
      'send b a#2 x%20y',
      'save own ',
      'done never',
      '1 saved 2 k',
      'tell up b',
      'done never',
      '',
    ])
    expect(outputs).toEqual([['k', 'v', 1500], { kind: 'fact', of: 'a', key: '', value: 'ä\n' }])
  })

  test('is reported as nondeterministic if its messages differ between processes', () => {
    const createSender = (word: string): Subject => {
      const due = `[ $verb = due ] && echo send 10.0.0.1:7946 ${word}`
      const done = '[ $verb = start ] && echo done 0 || echo done never'
      return createSinglePartSubject(
        'swim',
        createScriptPart(`while read n verb rest; do ${due}; ${done}; done`),
      )
    }
    expect(unseeded(createSender('same'))).toBeUndefined()
    expect(unseeded(createSender('$$'))).toMatch(/first in a message of the module `swim`/)
  })
})

test('the trace of a failing run shows node names, even for URL-encoded addresses', async () => {
  class Greeting extends Part {
    constructor({ self, peers }: Start) {
      super()
      this.command = () => this.send(peers[0] ?? '', self, encodeURIComponent(self))
    }
  }
  const firstCheckOnly = { ...getChapter(17), checks: getChapter(17).checks.slice(0, 1) }
  const { lines } = await reportOf(
    firstCheckOnly,
    [firstCheckOnly],
    createSinglePartSubject('facts', Greeting),
    { show: {} },
  )
  expect(lines.join('\n')).toMatch(/facts (n\d+) \1\b/)
})

for (const { language, run, isAvailable } of [
  {
    language: 'python',
    run: 'python3 heartbeat.py',
    isAvailable: isInstalled('python3 --version', 7),
  },
  { language: 'java', run: 'java Heartbeat.java', isAvailable: hasJava() },
]) {
  const testIfAvailable = isAvailable ? test : test.skip
  testIfAvailable(
    `the appendix's module in ${language} passes the checks of chapter 12`,
    async () => {
      const recipe = { folder: `book/course/${language}`, run }
      const subject = createSinglePartSubject('heartbeat', program(recipe))
      expect(unseeded(subject)).toBeUndefined()
      const checks = getChapter(12).checks.filter(({ until }) => until === undefined)
      expect(await findFailedChecks(subject, checks)).toEqual([])
    },
  )
}
