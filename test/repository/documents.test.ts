/**
 * Checks the documentation against the code: links resolve, and the commands, flags, routes and
 * events that it names exist.
 */
import { describe, expect, test } from '@jest/globals'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { addSimulations } from '../../simulations/command/commands.ts'
import { FOREIGN_COMMANDS } from '../../src/cli/foreign-equivalents.ts'
import { runCli } from '../../src/cli/run.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { FINDINGS } from '../../src/reports/finding.ts'
import { getStepCommand } from '../../src/base/text/advice.ts'
import { listRecoverySteps } from '../../src/cluster/recovery-advice.ts'
import type { Command } from 'commander'
import { bootstrapRing, hostIdFor } from '../cluster/fixture.ts'
import { listHeadingAnchors } from '../harness/headings.ts'
import { readSources } from '../harness/sources.ts'
import { RELEASES } from '../released/fixtures.ts'
import { FakeContext } from '../cli/fake-context.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const PAGES = [
  ...readdirSync(join(root, 'docs')).flatMap((name) =>
    name.endsWith('.md') ? [`docs/${name}`] : [],
  ),
  ...['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md'],
  ...['SECURITY.md', 'examples/README.md', 'bench/README.md'],
  ...['examples/postgresql/README.md', 'examples/rooms/README.md'],
  ...[
    'src/README.md',
    ...['cluster', 'locks', 'reports', 'store'].map((folder) => `src/${folder}/README.md`),
    'simulations/README.md',
    'simulations/swarm/README.md',
    'simulations/swarm/ring/README.md',
  ],
  ...[
    'test/simulations/swarm/README.md',
    'test/linearizability/README.md',
    'test/repository/security-claims.md',
  ],
]

const context = new FakeContext()
const program = buildProgram(context)
addSimulations(program, context)

describe.each(PAGES)('%s', (page) => {
  const text = read(page)

  test('has no broken links to files', () => {
    const links = [...text.matchAll(/\]\(([^)#\s]+)[^)]*\)/g)].map((match) => match[1] ?? '')
    const local = links.filter((link) => !link.startsWith('http'))
    // The manual's site cannot publish a folder.
    const missing = local.filter(
      (link) => !statSync(join(root, dirname(page), link), { throwIfNoEntry: false })?.isFile(),
    )
    expect(missing).toEqual([])
  })

  test('has no broken links to headings', () => {
    const links = [...text.matchAll(/\]\(([^)#\s]*)#([^)\s]+)\)/g)]
    const missing = links.filter(([, path = '', anchor = '']) => {
      const target = path === '' ? page : join(dirname(page), path)
      return target.endsWith('.md') && !listHeadingAnchors(read(target)).includes(anchor)
    })
    expect(missing.map(([link]) => link)).toEqual([])
  })

  test('names only commands and flags that exist', () => {
    const calls = [...text.matchAll(/(?<![\w/.-])murmur ((?:[a-z]+|-)[^`\n|>]*)/g)]
    for (const [, line = ''] of calls) expect(checkCommandLine(line.trim().split(/\s+/))).toBe('')
  })
})

test('docs/coming-from.md lists every foreign command that the CLI recognizes, with the same equivalent', () => {
  const page = read('docs/coming-from.md')
  for (const [name, { commandLine }] of FOREIGN_COMMANDS) {
    const rows = page.split('\n').filter((row) => row.startsWith('| '))
    const row = rows.find((each) => each.split(' | ')[0]?.match(`\`${name}\\b`))
    const words = commandLine === '' ? '| none |' : commandLine.split(' ')[0]
    expect([name, row]).toEqual([name, expect.stringContaining(words ?? '')])
  }
})

test('every command in docs/coming-from.md exists, or prints the equivalent that the page gives', async () => {
  const [commands = ''] = read('docs/coming-from.md').split('## Libraries')
  const rows = commands.matchAll(/^\| (`.+?) \| (.+) \|$/gm)
  for (const [, foreignCell = '', murmurCell = ''] of rows)
    for (const [, commandLine = ''] of foreignCell.matchAll(/`([a-z][^`]*)`/g)) {
      const words = commandLine.split(' ')
      if (
        program.commands.some(
          (each) => each.name() === words[0] && !FOREIGN_COMMANDS.has(each.name()),
        )
      )
        continue
      const context = new FakeContext()
      expect([commandLine, await runCli(words, context)]).toEqual([commandLine, 2])
      const [command] = /(?<=`murmur )[a-z]+/.exec(murmurCell) ?? [
        murmurCell === 'none' ? 'no equivalent' : 'murmur',
      ]
      expect([commandLine, context.err.text]).toEqual([
        commandLine,
        expect.stringContaining(command),
      ])
      expect(context.err.text).not.toContain('did you mean')
    }
})

describe('src/README.md', () => {
  const page = read('src/README.md')

  test('refers only to existing files and functions', () => {
    expect(findBrokenReferences(page)).toEqual([])
    const drawing = `
    gossip/gossip.ts         runDueTasks(), mishear(): prober.ts answers
    gossip/probes/prober.ts  wake(): as probe-order.ts and notation.ts say`
    expect(findBrokenReferences(drawing)).toEqual([
      'gossip/gossip.ts mishear()',
      'gossip/prober.ts',
      'gossip/probes/notation.ts',
    ])
  })

  test('lists every message kind', () => {
    const kinds = [
      ...read('src/gossip/wire/message.ts').matchAll(
        /readonly kind: '(?!decode-failure)([\w-]+)'/g,
      ),
      ...[
        ...['cluster/changes/wire/message', 'locks/lock-message'],
        'features/kv/core/requests/request-codec',
      ].flatMap((path) => [...read(`src/${path}.ts`).matchAll(/\b(\w+): \{/g)]),
      ...readSources(join(root, 'src/features/kv/core')).flatMap(({ text }) => [
        ...text.matchAll(/^(?:export )?const \w+ = '(\w+\/\w+)'$/gm),
      ]),
    ].map(([, kind = '']) => kind)
    expect(kinds).toEqual(expect.arrayContaining(['ack', 'prepare', 'renew', 'bid', 'copy/bounds']))
    expect(kinds.filter((kind) => !page.includes(`\`${kind}\``))).toEqual([])
  })
})

/**
 * Returns the file names in the page that do not exist, and the functions in a diagram line that
 * are missing from the file named at the start of that line. A file name without a directory is
 * resolved in the directory of the previous name.
 */
function findBrokenReferences(page: string): readonly string[] {
  let folder = ''
  return page.split('\n').flatMap((line) => {
    const names = [...line.matchAll(/[\w/-]+(?:\.\w+)*\.ts\b/g)].map(([name]) => {
      if (name.includes('/')) folder = dirname(name)
      return name.includes('/') ? name : `${folder}/${name}`
    })
    const [, first] = /^ {4}(\S+\.ts) /.exec(line) ?? []
    const code = first === undefined ? '' : readSourceFile(first)
    const functions =
      first === undefined ? [] : [...line.matchAll(/\b\w+\(/g)].map(([call]) => call)
    const isMissing = (call: string): boolean =>
      !code.includes(call) && !code.includes(`function ${call.slice(0, -1)}<`)
    return [
      ...functions.filter(isMissing).map((call) => `${first ?? ''} ${call})`),
      ...names.filter((name) => readSourceFile(name) === ''),
    ]
  })
}

/** Reads a file relative to `src/` or the repository root. Returns '' if it does not exist. */
function readSourceFile(name: string): string {
  const path = [`src/${name}`, name].find((each) => existsSync(join(root, each)))
  return path === undefined ? '' : read(path)
}

/**
 * Returns a description of any unknown command or flag in a documented command line, or '' if it is
 * valid.
 */
function checkCommandLine(words: readonly string[]): string {
  let command: Command = program
  // For `lock` and `on`, the words after `--` are the user's command, not murmur's.
  const runsUserCommand = words[0] === 'lock' || words[0] === 'on'
  let rest = runsUserCommand && words.includes('--') ? words.slice(0, words.indexOf('--')) : words
  for (;;) {
    const next = command.commands.find((each) =>
      [each.name(), ...each.aliases()].includes(rest[0] ?? ''),
    )
    if (next === undefined) break
    command = next
    rest = rest.slice(1)
    // `murmur simulate FILE` is short for `murmur simulate file FILE`.
    const file = command.name() === 'simulate' && /\.(yaml|json)$/.test(rest[0] ?? '')
    if (file) rest = ['file', ...rest]
  }
  if (command === program && !GLOBAL_OPTIONS.has(words[0] ?? ''))
    return `no command ${words.join(' ')}`
  const known = new Set(command.options.flatMap((option) => [option.long, option.short]))
  // Flags after `--` are passed on to the started agents.
  const agent = program.commands.find((each) => each.name() === 'agent')
  const dashes = rest.indexOf('--')
  if (dashes >= 0 && agent !== undefined) {
    for (const option of agent.options) known.add(option.long)
  }
  const flags = rest
    .filter((word) => /^--?[a-z]/.test(word))
    .map((word) => word.replace(/[.,;)]+$/, ''))
  const unknownFlags = flags.filter((flag) => !known.has(flag) && flag !== '--help')
  return unknownFlags.map((flag) => `no flag ${flag} of ${command.name()}`).join(', ')
}

/** Words that may follow `murmur` without being a command. */
const GLOBAL_OPTIONS = new Set(['--help'])

test('docs/session.svg shows the ring before, during and after a join', () => {
  const picture = read('docs/session.svg')
  for (const text of [
    '$ murmur ring --draw --watch',
    '5 nodes',
    'joining',
    '% streamed',
    'epoch 5',
  ]) {
    expect(picture).toContain(text)
  }
})

test('docs/SUMMARY.md lists every page of the manual', () => {
  const summary = read('docs/SUMMARY.md')
  const names = readdirSync(join(root, 'docs')).filter((name) => name.endsWith('.md'))
  expect(names.filter((name) => !summary.includes(`](${name})`))).toEqual(['SUMMARY.md'])
})

test('the changelog holds only the present release', () => {
  const { version } = JSON.parse(read('package.json')) as { version: string }
  expect(read('CHANGELOG.md').match(/^## .*/gm)).toEqual([`## ${version}`])
})

test('docs/older-releases.md has the commit and the feature level of every release', () => {
  const rows = read('docs/older-releases.md').matchAll(/^\| 0\.[^|]+\| (`[^|]+) \| ([\d, ]+) \|/gm)
  const listed = [...rows].flatMap(([, commits = '', levels = '']) =>
    commits.split(', ').map((commit, i) => [commit.slice(1, 8), Number(levels.split(', ')[i])]),
  )
  expect(listed.toReversed()).toEqual(
    RELEASES.map(({ build, level }) => [build.slice(0, 7), level]),
  )
})

test('the manual has at most nine pages and 12,000 words', () => {
  const [, part = ''] = /^# Manual\n([^]*?)^# /m.exec(read('docs/SUMMARY.md')) ?? []
  const pages = part.match(/(?<=\]\()[^)]+/g) ?? []
  const tokens = pages.flatMap((name) => read(`docs/${name}`).split(/\s+/))
  expect(pages).toContain('tour.md')
  expect(pages.length).toBeLessThanOrEqual(9)
  expect(tokens.filter((token) => /\w/.test(token)).length).toBeLessThanOrEqual(12_000)
})

test('docs/runbook.md has the commands that agents advise for nodes that are down, in order', () => {
  const page = read('docs/runbook.md')
  const sectionText = (code: string): string => {
    const [, section = ''] = page.split(`### ${code}\n`)
    return (section.split(/^##/m)[0] ?? '').replace(/\s+/g, ' ')
  }
  const small = bootstrapRing('n1', 'n2', 'n3', 'n4').record
  const record = { ...small, members: small.members.map((each) => ({ ...each, weight: 1000 })) }
  const [n3, n4] = ['n3', 'n4'].map(hostIdFor)
  const both = [n3 ?? '', n4 ?? '']
  const advisedSteps = {
    'node.down': listRecoverySteps(record, [n3 ?? '']),
    'ranges.unavailable': listRecoverySteps(record, both, 'majority'),
    // Skip the last step, which only points to this runbook section.
    'ring.frozen': listRecoverySteps(record, both, 'voters').filter((step) => step.do !== 'read'),
  }
  for (const [code, steps] of Object.entries(advisedSteps)) {
    const commands = steps.flatMap((step) => getStepCommand(step)?.join(' ') ?? [])
    const written = sectionText(code).match(/(?<=`)murmur [^`]*/g) ?? []
    expect(written.filter((each) => commands.includes(each))).toEqual(commands)
  }
})

test('deploy/prometheus has an alert for every finding, for unreachable agents and for failing requests', () => {
  const alerts = [...read('deploy/prometheus/rules.yaml').matchAll(/^ +- alert: (.+)$/gm)]
  const expected = [...Object.keys(FINDINGS), 'agents.silent', 'requests.failing']
  expect(alerts.map(([, code]) => code).sort()).toEqual(expected.sort())
})
