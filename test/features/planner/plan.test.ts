/**
 * Tests `murmur token` and `murmur plan`: text and JSON output, written files, and usage errors.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { Command } from 'commander'
import * as v from 'valibot'
import { CommandFailure } from '../../../src/cli/failure.ts'
import { commands as planner } from '../../../src/features/planner/cli/index.ts'
import { addTokenCommand } from '../../../src/cli/token-command.ts'
import { parseTopology } from '../../../src/ring/topology.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const file = new URL('../../../examples/topologies/three-racks.json', import.meta.url)
const Replicas = v.object({
  ranges: v.array(v.object({ token: v.string(), replicas: v.array(v.string()) })),
})
const Change = v.object({
  moved: v.number(),
  nodes: v.array(v.object({ name: v.string(), rack: v.string() })),
})
const Cost = v.object({ moved: v.number(), seconds: v.number() })

let folder = ''

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'plan-'))
  await writeFile(join(folder, 'ring.json'), await readFile(file))
})

afterAll(async () => {
  await rm(folder, { recursive: true })
})

async function runCli(...args: string[]): Promise<string> {
  const context = new FakeContext()
  context.cwd = folder
  const program = new Command('murmur')
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
  addTokenCommand(program, context)
  for (const addCommands of planner.groups?.Plan ?? []) addCommands(program, context)
  await program.parseAsync(args, { from: 'user' })
  return context.out.text
}

async function runExpectingFailure(...args: string[]): Promise<CommandFailure> {
  const thrown: unknown = await runCli(...args).catch((error: unknown) => error)
  if (thrown instanceof CommandFailure) return thrown
  throw new Error(`no failure but ${String(thrown)}`)
}

describe('token', () => {
  test('prints tokens in the order given, and as JSON with the hash', async () => {
    expect(await runCli('token', '123', 'b')).toMatch(/^-7468325962851647638 +123\n\S+ +b\n$/)
    expect(JSON.parse(await runCli('token', '--hex', '0001610000016200', '--json', ''))).toEqual([
      { key: '0001610000016200', hash: '7470152180878494447', token: '7470152180878494447' },
      { key: '', hash: '0', token: '-9223372036854775808' },
    ])
  })

  test('rejects invalid hexadecimal input', async () => {
    expect(await runExpectingFailure('token', '--hex', 'abc')).toMatchObject({ exitCode: 2 })
  })
})

describe('plan', () => {
  const plan = (subcommand: string, ...args: string[]): Promise<string> =>
    runCli('plan', subcommand, '--topology', 'ring.json', ...args)

  test('replicas lists every range', async () => {
    const text: unknown = JSON.parse(await plan('replicas', '--json'))
    const { ranges } = v.parse(Replicas, text)
    expect(ranges).toHaveLength(96)
    expect(new Set(ranges[0]?.replicas).size).toBe(3)
    expect(await plan('replicas')).toContain(`${ranges[0]?.token ?? '-'}  `)
  })

  test('ownership shows shares and the ring', async () => {
    const text = await plan('ownership')
    expect(text).toContain('NetworkTopologyStrategy {dc1=3}, 6 nodes.')
    expect(text).toMatch(/n1 +dc1 \/ r1 +16/)
    expect(JSON.parse(await plan('ownership', '--json'))).toMatchObject({ groups: [{}, {}, {}] })
  })

  test('change prints the data movement and its cost, and writes diagrams and the new topology', async () => {
    const files = ['--html', 'out.html', '--svg', 'out.svg', '--write', 'next.json']
    const text = await plan('change', '--add', 'n7:dc1:r2', '--data', '2TiB', ...files)
    expect(text).toMatch(/^n7 joins dc1\/r2\. 1\d\.\d % of all data moves, \d+ GiB, about /)
    expect(text).toContain('Warning: rack r1 of dc1 has 2 nodes')
    expect(await readFile(join(folder, 'out.svg'), 'utf8')).toMatch(/^<svg /)
    expect(await readFile(join(folder, 'out.html'), 'utf8')).toMatch(/^<!doctype html>/)
    const next = await runCli('plan', 'replicas', '--topology', 'next.json', '--json')
    expect(next.match(/"token"/g)).toHaveLength(112)
  })

  test('text, drawing and report name allocated tokens, and give no verdict on their balance', async () => {
    const nodes = ['a', 'b', 'c'].map((name) => ({ name, tokens: 1 }))
    const topology = { strategy: 'SimpleStrategy', replication: 1, nodes }
    await writeFile(join(folder, 'counts.json'), JSON.stringify(topology))
    for (const command of [['ownership'], ['change', '--remove', 'a']]) {
      const args = ['plan', ...command, '--topology', 'counts.json']
      const text = await runCli(...args, '--svg', 'counts.svg', '--html', 'counts.html')
      const files = ['svg', 'html'].map((type) => readFile(join(folder, `counts.${type}`), 'utf8'))
      for (const output of [text, ...(await Promise.all(files))]) {
        expect(output).toMatch(/assumed/i)
        expect(output).not.toContain('fair share')
      }
      expect(JSON.parse(await runCli(...args, '--json'))).toMatchObject({
        imbalance: expect.anything(),
        assumptions: [{ code: 'tokens.allocated' }],
      })
    }
  })

  test.each([
    [{ tokens: 16 }, { tokens: 32 }],
    [{ tokens: 256 }, { tokens: 512 }],
    [{ tokens: 16, weight: 1 }, { tokens: 32 }],
    [{ tokens: 16 }, { tokens: 16, weight: 2 }],
  ])('beside %j, a node with %j owns twice as much, and keeps it', async (small, large) => {
    const nodes = [
      { name: 'small', ...small },
      { name: 'large', ...large },
    ]
    const topology = { strategy: 'SimpleStrategy', replication: 1, nodes }
    await writeFile(join(folder, 'sizes.json'), JSON.stringify(topology))
    const json = await runCli('plan', 'change', '--rebalance', '--topology', 'sizes.json', '--json')
    const Shares = v.object({
      moved: v.number(),
      nodes: v.array(v.object({ name: v.string(), before: v.object({ effective: v.number() }) })),
    })
    const { moved, nodes: shares } = v.parse(Shares, JSON.parse(json))
    expect(moved).toBe(0)
    expect(shares.find(({ name }) => name === 'large')?.before.effective).toBeCloseTo(2 / 3, 1)
  })

  test('change applies several changes in command-line order', async () => {
    const changes = ['--remove', 'n1', '--replace', 'n2=m2', '--rf', 'dc1=2', '--rack', 'n3=r1']
    const json: unknown = JSON.parse(await plan('change', ...changes, '--rebalance', '--json'))
    const { nodes, moved } = v.parse(Change, json)
    expect(moved).toBeGreaterThan(0)
    expect(nodes.map(({ name }) => name)).toEqual(['n1', 'n3', 'n4', 'm2', 'n2', 'n5', 'n6'])
    expect(await plan('change', ...changes)).toMatch(
      /^n1 leaves, m2 replaces n2, replication factor 2 in dc1,/,
    )
  })

  test.each([
    ['--remove n1', '--add n1:dc1:r1'],
    ['--add n7:dc1:r1', '--rf dc1=4'],
    ['--remove n1', '--rebalance'],
  ])('change adds up the movements of %s and %s, which cannot be one', async (...steps) => {
    const run = async (topology: string, flags: string) => {
      const args = ['plan', 'change', '--topology', topology, '--data', '1TiB', '--json']
      return v.parse(Cost, JSON.parse(await runCli(...args, ...flags.split(' '))))
    }
    const first = await run('ring.json', `${steps[0]} --write between.json`)
    const second = await run('between.json', steps[1])
    const both = await run('ring.json', steps.join(' '))
    expect(both.moved).toBeCloseTo(first.moved + second.moved, 9)
    expect(Math.abs(both.seconds - first.seconds - second.seconds)).toBeLessThanOrEqual(1)
  })

  test('a decommission takes as long as its node needs to send', async () => {
    const flags = ['--remove', 'n1', '--data', '1000B', '--rate', '1B/s', '--json']
    await plan('change', '--add', 'n7:dc1:r1', '--add', 'n8:dc1:r1', '--write', 'wide.json')
    const text = await runCli('plan', 'change', '--topology', 'wide.json', ...flags)
    const { moved, seconds } = v.parse(Cost, JSON.parse(text))
    expect(seconds).toBe(Math.ceil(1000 * moved))
  })

  test('change counts the streaming between remaining replicas when the replication factor drops', async () => {
    const fewer = ['--rf', 'dc1=2', '--data', '1GiB']
    expect(await plan('change', ...fewer)).toMatch(
      /^replication factor 2 in dc1\. .* data moves, 2(\.0+)? GiB/,
    )
    const json: unknown = JSON.parse(await plan('change', ...fewer, '--svg', 'few.svg', '--json'))
    expect(json).toMatchObject({
      moved: expect.closeTo(2),
      transfers: [],
      refills: expect.arrayContaining([
        expect.objectContaining({ to: ['n1', expect.any(String)] }),
      ]),
    })
    expect(await readFile(join(folder, 'few.svg'), 'utf8')).not.toMatch(
      /nothing (moves|is copied)/i,
    )
  })

  test.each([
    [['change'], /--add, --remove/],
    [['change', '--remove', 'n9'], /there is no node n9, did you mean n1\?$/],
  ])('%j is a usage error', async (args, expected) => {
    const [subcommand = '', ...rest] = args
    const failure = await runExpectingFailure(
      'plan',
      subcommand,
      '--topology',
      'ring.json',
      ...rest,
    )
    expect(failure.message).toMatch(expected)
    expect(failure.exitCode).toBe(2)
  })

  test("a topology written after removing a datacenter's last node can be read back", async () => {
    const grown = ['--add', 'm1:dc2:r1', '--rf', 'dc2=1', '--write', 'two.json']
    await plan('change', ...grown)
    const from = ['plan', 'change', '--topology', 'two.json']
    await runCli(...from, '--remove', 'm1', '--write', 'one.json')
    expect(await runCli('plan', 'replicas', '--topology', 'one.json')).toBe(await plan('replicas'))
  })

  test('a node added without a rack gets the same default rack as in a topology file', async () => {
    for (const nodeSpec of ['n9:dc1', 'n9:dc1:', 'n9:dc1::2']) {
      const { nodes } = v.parse(
        Change,
        JSON.parse(await plan('change', '--json', '--add', nodeSpec)),
      )
      expect(nodes).toContainEqual(expect.objectContaining({ name: 'n9', rack: 'rack1' }))
    }
  })

  test('names with invisible characters are matched the same way in text and JSON mode', async () => {
    const name = 'a\u200db'
    const nodes = [name, 'c'].map((each, i) => ({ name: each, tokens: [`${i}`] }))
    const topology = { strategy: 'SimpleStrategy', replication: 1, nodes }
    await writeFile(join(folder, 'unseen.json'), JSON.stringify(topology))
    for (const flags of [[], ['--json']]) {
      const change = ['change', '--topology', 'unseen.json', '--remove', name]
      expect(await runCli('plan', ...change, ...flags)).toContain(
        flags.length === 0 ? 'u200db' : name,
      )
    }
  })

  test('change rejects a rate of zero', async () => {
    const sizes = ['--data', '1TB', '--rate', '0']
    await expect(plan('change', '--remove', 'n1', ...sizes)).rejects.toThrow('above 0')
  })

  test('an invalid topology file lists all its problems, and a missing one is named', async () => {
    await writeFile(join(folder, 'bad.json'), '{ "strategy": "X", "nodes": [], "more": 1 }')
    const failure = await runExpectingFailure('plan', 'replicas', '--topology', 'bad.json')
    expect(failure).toMatchObject({ exitCode: 2 })
    expect(failure.message.split('\n')).toHaveLength(4)
    expect(
      (await runExpectingFailure('plan', 'replicas', '--topology', 'no.json')).message,
    ).toContain('no.json')
    await writeFile(join(folder, 'half.json'), '{')
    expect(
      (await runExpectingFailure('plan', 'replicas', '--topology', 'half.json')).message,
    ).toMatch(/not JSON/)
  })

  test.each(['--add=n7', '--rf=x', '--rack=n1', '--replace=n1', '--data=much', '--tokens=0'])(
    'change %s is rejected as an invalid argument',
    async (flag) => {
      await expect(plan('change', flag)).rejects.toThrow(
        expect.objectContaining({ code: 'commander.invalidArgument' }),
      )
    },
  )
})

test('a plan does not depend on how the topology path is spelled', async () => {
  const planWithPath = (path: string): Promise<string> =>
    runCli('plan', 'change', '--topology', path, '--add', 'n7:dc2:r1', '--rf', 'dc2=1', '--json')
  expect(await planWithPath('./ring.json')).toBe(await planWithPath('ring.json'))
})

test.each(['three-racks', 'two-datacenters'])('the example topology %s is valid', async (name) => {
  const text = await readFile(new URL(`${name}.json`, file), 'utf8')
  expect(parseTopology(JSON.parse(text))).not.toHaveProperty('problems')
})
